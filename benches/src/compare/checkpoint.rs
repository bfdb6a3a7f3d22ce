//! Saves each run as soon as it has ended, so that a comparison that was interrupted or killed can
//! go on later.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use ringwright_sims::Digest;
use ringwright_sims::convergence::Measurement;

use super::plan::{Job, Run};

/// A file with a line of JSON for each run of an unfinished comparison.
pub(super) struct Checkpoint {
    /// Where the file is.
    path: PathBuf,
    /// The file, for appending.
    file: Mutex<File>,
    /// The results of earlier attempts.
    earlier: BTreeMap<Job, Measurement>,
}

impl Checkpoint {
    /// Opens the file of the comparison whose jobs have this digest. Another build of this program
    /// gets another file.
    pub(super) fn open(directory: &Path, mut digest: Digest) -> io::Result<Self> {
        digest.bytes(format!("{:?}", std::env::current_exe()?.metadata()?.modified()?).as_bytes());
        let path = directory.join(format!("unfinished-{digest}.jsonl"));
        let file = Mutex::new(File::options().create(true).append(true).open(&path)?);
        // A kill may have torn a line. That run is repeated.
        let runs = |text: String| {
            text.lines()
                .filter_map(|line| serde_json::from_str(line).ok())
                .map(|run: Run| (run.job, run.measurement))
                .collect()
        };
        let earlier: BTreeMap<_, _> = runs(fs::read_to_string(&path)?);
        if !earlier.is_empty() {
            eprintln!(
                "going on after {} runs of an earlier attempt",
                earlier.len()
            );
        }
        Ok(Self {
            path,
            file,
            earlier,
        })
    }

    /// Returns a job's earlier result, or else measures the job unless `stop` is set.
    pub(super) fn run(
        &self,
        job: &Job,
        stop: &AtomicBool,
        measure: impl FnOnce() -> Option<Measurement>,
    ) -> Option<Run> {
        let known = self.earlier.get(job).copied();
        let measurement = known.or_else(|| (!stop.load(Ordering::Relaxed)).then(measure)?)?;
        let run = Run {
            job: job.clone(),
            measurement,
        };
        if known.is_none() {
            let line = format!("\n{}", serde_json::json!(run));
            if let Err(error) = self
                .file
                .lock()
                .expect("writing doesn't panic")
                .write_all(line.as_bytes())
            {
                eprintln!("{}: {error}", self.path.display());
            }
        }
        Some(run)
    }

    /// Removes the file, once all results have been written elsewhere.
    pub(super) fn remove(self) -> io::Result<()> {
        drop(self.file);
        fs::remove_file(self.path)
    }
}
