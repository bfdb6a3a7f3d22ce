//! Reads the user's corosync.conf for `bench convergence`, and derives the variants of the cluster that are measured.
//!
//! A variant is the file with one program (ringwright fast or patient, or corosync) and one value of `token`.

use std::fmt;
use std::net::Ipv4Addr;
use std::path::Path;

use ringwright_config::Config;
use ringwright_sims::Implementation;
use ringwright_sims::convergence::{TotemCluster, TotemError, default_conf};
use ringwright_stack::ring::FailureDetection;
use ringwright_term::{Failure, unusable};
use serde::Serialize;

/// A daemon in one mode of failure detection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Program {
    /// ringwright with fast failure detection.
    Fast,
    /// ringwright with corosync's timeouts.
    Patient,
    /// The model of corosync 3.1.7.
    Corosync,
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Fast => "fast",
            Self::Patient => "patient",
            Self::Corosync => "corosync",
        })
    }
}

/// The cluster with one program, and perhaps another `token`.
#[derive(Debug)]
pub(super) struct Variant {
    /// The daemon and its mode.
    pub(super) program: Program,
    /// The value that replaces the file's `token`, in ms.
    pub(super) token: Option<u32>,
    /// The simulated cluster.
    pub(super) totem: TotemCluster,
}

/// A corosync.conf, and the clusters that are measured for it.
#[derive(Debug)]
pub(super) struct ConfFile {
    /// The name of the file; `None` for corosync's defaults.
    pub(super) name: Option<String>,
    /// What the file says.
    pub(super) config: Config,
    /// The variants with the file's own `token` come first. The very first is what ringwright does with the file, if it accepts it.
    pub(super) variants: Vec<Variant>,
    /// A sentence for each variant that can't be measured.
    pub(super) refusals: Vec<String>,
}

impl ConfFile {
    /// Reads the file at `path`, or else makes one for `nodes` nodes. `tokens` are the other values of `token` to measure.
    pub(super) fn read(path: Option<&Path>, nodes: u32, tokens: &[u32]) -> Result<Self, Failure> {
        let (name, text) = match path {
            Some(path) => read_text(path).map(|(name, text)| (Some(name), text))?,
            // The network that is reserved for benchmarks.
            None => (None, default_conf(nodes, Ipv4Addr::new(198, 18, 0, 1))),
        };
        let shown = name.clone().unwrap_or_default();
        let parsed = ringwright_config::parse(&shown, text.as_str());
        let mut file = Self {
            name,
            config: parsed.config.clone(),
            variants: Vec::new(),
            refusals: Vec::new(),
        };
        let errors: Vec<_> = file
            .programs()
            .into_iter()
            .filter_map(|it| file.add(&text, it, None).err())
            .collect();
        if file.variants.is_empty() {
            // The first error in the file says more than that no daemon starts.
            let cause = parsed.diagnostics.iter().find(|it| it.is_error());
            return Err(match cause {
                Some(cause) => Failure::with_status(ringwright_term::UNUSABLE, cause),
                None => unusable(&shown, &errors[0]),
            });
        }
        if file.nodes() < 2 {
            return Err(unusable(
                &shown,
                "the nodelist has one node, and this benchmark needs at least two",
            ));
        }
        file.refusals.extend(
            errors
                .first()
                .map(|error| format!("{error}; `ringwright check` says why.")),
        );
        file.add_tokens(&text, tokens);
        Ok(file)
    }

    /// Returns the programs that can run with this file, beginning with the mode that ringwright chooses by itself.
    fn programs(&self) -> Vec<Program> {
        let ours: &[Program] = match (
            self.config.patient_cause(),
            self.config.totem.timing.failure_detection(),
        ) {
            (Some(_), _) => &[Program::Patient],
            (None, FailureDetection::Fast) => &[Program::Fast],
            // With the default, the ring becomes patient as soon as Pacemaker or a similar client runs, so both modes matter.
            (None, _) => &[Program::Fast, Program::Patient],
        };
        [ours, &[Program::Corosync]].concat()
    }

    fn add_tokens(&mut self, text: &str, tokens: &[u32]) {
        let mut programs: Vec<_> = self.as_written().map(|it| it.program).collect();
        // Setting `token` makes ringwright patient, unless the file insists on `fast`.
        if programs.contains(&Program::Patient) {
            programs.retain(|program| *program != Program::Fast);
        }
        for &token in tokens {
            let text = TotemCluster::with_key(text, "token", token);
            let failed = programs
                .iter()
                .filter(|it| self.add(&text, **it, Some(token)).is_err());
            if failed.count() > 0 {
                let why = format!(
                    "`token: {token}` is left out, because it doesn't fit the file's other timers."
                );
                self.refusals.push(why);
            }
        }
    }

    fn add(&mut self, text: &str, program: Program, token: Option<u32>) -> Result<(), TotemError> {
        let totem = match program {
            Program::Fast => TotemCluster::new(text, Implementation::Ringwright),
            Program::Patient => {
                let text = TotemCluster::with_key(text, "failure_detection", "patient");
                TotemCluster::new(&text, Implementation::Ringwright)
            }
            Program::Corosync => TotemCluster::new(text, Implementation::Corosync3_1_7),
        }?;
        self.variants.push(Variant {
            program,
            token,
            totem,
        });
        Ok(())
    }

    /// Returns the variants with the file's own `token`.
    pub(super) fn as_written(&self) -> impl Iterator<Item = &Variant> {
        self.variants.iter().filter(|it| it.token.is_none())
    }

    /// Returns the number of nodes.
    pub(super) fn nodes(&self) -> u32 {
        self.variants[0].totem.settings().nodes
    }
}

/// Returns the name and the content of a file, or of standard input for `-`.
fn read_text(path: &Path) -> Result<(String, String), Failure> {
    match &ringwright_term::read(&[path.into()])?[..] {
        [file] => Ok((
            file.name.clone(),
            String::from_utf8_lossy(&file.bytes).into_owned(),
        )),
        _ => Err(unusable(
            &path.display().to_string(),
            "it has several files; name one corosync.conf",
        )),
    }
}
