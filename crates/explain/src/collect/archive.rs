//! Writes the archive: a gzipped tar file with a directory for each node.
//!
//! Each log and output begins with a line that names its node, because cloned machines and
//! containers log under the same host name. The outputs of commands follow their prompts, as in a
//! terminal.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;

use crate::collect::cib;
use crate::collect::script::{Kind, Script, TIMED_OUT};
use crate::collect::secrets::{self, Secrets};
use crate::collect::shell::Transcript;

/// An archive that is being filled. It stays in memory until it is complete, so that Ctrl-C leaves
/// no file behind.
pub(crate) struct Archive {
    /// The path of its file.
    path: PathBuf,
    /// Its compressed content.
    tar: tar::Builder<GzEncoder<Vec<u8>>>,
    /// The directory in the archive that contains the nodes' directories.
    directory: String,
    /// The different digests of keys so far. The archive only has each key's position in this list.
    digests: Vec<String>,
    /// The values that no file may have.
    secrets: Secrets,
}

impl Archive {
    /// Begins an archive. Fails if its file can't be created, so that the user doesn't wait in
    /// vain.
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        new_file(path)?;
        fs::remove_file(path)?;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let stem = name.split('.').next().filter(|it| !it.is_empty());
        Ok(Self {
            tar: tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default())),
            path: path.to_owned(),
            directory: stem.unwrap_or("ringwright").to_owned(),
            digests: Vec::new(),
            secrets: Secrets::default(),
        })
    }

    /// Notes the secrets in a node's configuration. Call this for all nodes first, because any node
    /// may have logged these secrets.
    pub(crate) fn learn_secrets(&mut self, transcript: &Transcript, script: &Script) {
        for output in &transcript.outputs {
            match script.commands[output.index].kind {
                Kind::Cib | Kind::StoredCib => cib::learn_secrets(&output.text, &mut self.secrets),
                Kind::CibSecrets => output.text.lines().for_each(|it| self.secrets.add(it)),
                Kind::Config => {
                    for (name, value) in output.text.lines().filter_map(|it| it.split_once(':')) {
                        self.secrets.add_setting(name.trim(), value.trim());
                    }
                }
                _ => {}
            }
        }
    }

    /// Adds the files of one node.
    pub(crate) fn add(
        &mut self,
        node: &str,
        transcript: &Transcript,
        script: &Script,
    ) -> io::Result<()> {
        let (mut files, mut cib) = (BTreeMap::<&str, String>::new(), None);
        let host = files.entry("host.txt").or_default();
        for gap in transcript.gaps(script) {
            let _ = writeln!(host, "# {gap}");
        }
        for output in &transcript.outputs {
            let command = &script.commands[output.index];
            // A part of a rule set or of a list of members would mislead, whereas a part of a log
            // is useful.
            let whole = if TIMED_OUT.contains(&output.status) {
                "# no answer in time\n"
            } else {
                &output.text
            };
            let after_prompt = |text: &str| format!("{node}# {}\n{text}\n", command.title);
            let (name, text) = match command.kind {
                Kind::Host | Kind::User => ("host.txt", after_prompt(whole)),
                Kind::Tool => ("tools.txt", after_prompt(whole)),
                Kind::KeyDigest if output.status == 0 => (
                    "host.txt",
                    after_prompt(&format!(
                        "This node has key number {}\n",
                        self.key_number(&output.text)
                    )),
                ),
                Kind::Log(name) => (name, output.text.clone()),
                Kind::Journal(name) => (
                    name,
                    output
                        .text
                        .lines()
                        .rev()
                        .flat_map(|line| [line, "\n"])
                        .collect(),
                ),
                // If Pacemaker runs on ringwright's daemon, its CIB comes last, and is the CIB in
                // use.
                Kind::Cib => {
                    cib = cib::without_parameters(&output.text, &self.secrets).or(cib);
                    continue;
                }
                Kind::Config | Kind::KeyDigest | Kind::StoredCib | Kind::CibSecrets => continue,
            };
            if !text.trim().is_empty() {
                files.entry(name).or_default().push_str(&text);
            }
        }
        if let Some(text) = transcript.config(script) {
            let text = secrets::removed_from_config(&self.secrets.replace_values(text));
            self.add_file(node, "corosync.conf", &text)?;
        }
        for (name, text) in files {
            let text = self.secrets.remove_from(&text);
            let text = format!("# ringwright collect: node {node}\n{text}");
            self.add_file(node, name, &text)?;
        }
        cib.map_or(Ok(()), |text| self.add_file(node, "cib.xml", &text))
    }

    /// Returns the number of a key, from 1. Nodes with the same key get the same number.
    fn key_number(&mut self, digest: &str) -> usize {
        let position = self
            .digests
            .iter()
            .position(|it| it == digest)
            .unwrap_or_else(|| {
                self.digests.push(digest.to_owned());
                self.digests.len() - 1
            });
        position + 1
    }

    fn add_file(&mut self, node: &str, name: &str, text: &str) -> io::Result<()> {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(jiff::Timestamp::now().as_second().unsigned_abs());
        self.tar.append_data(
            &mut header,
            format!("{}/{node}/{name}", self.directory),
            text.as_bytes(),
        )
    }

    /// Writes the file.
    pub(crate) fn finish(self) -> io::Result<()> {
        new_file(&self.path)?.write_all(&self.tar.into_inner()?.finish()?)
    }
}

/// Creates a file that only its owner can read. It never replaces a file, or follows a link that
/// somebody has left in a shared directory.
fn new_file(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.write(true).create_new(true).open(path)
}
