//! Reads the user's corosync.conf for `ringwright bench`, and derives the variants of the cluster that are measured.
//!
//! A variant is the file with one program (ringwright fast or patient, or corosync) and one value of `token`.

use std::collections::BTreeSet;
use std::fmt;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use ringwright_conf::term::{Failure, unusable};
use ringwright_conf::{Config, Transport, network};
use ringwright_step::convergence::{Scenario, TotemCluster, TotemError, default_conf};
use ringwright_step::{Implementation, Machine};
use ringwright_totem::ring::FailureDetection;
use serde::Serialize;

/// corosync 3.1's default `token`, in ms.
const TOKEN_DEFAULT: u32 = 3000;

/// A daemon in one mode of failure detection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Program {
    /// ringwright with fast failure detection.
    Fast,
    /// ringwright with corosync's timeouts.
    Patient,
    /// The model of corosync.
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
pub struct Variant {
    /// The daemon and its mode.
    pub program: Program,
    /// The value that replaces the file's `token`, in ms.
    pub token: Option<u32>,
    /// The simulated cluster.
    pub totem: TotemCluster,
}

/// A corosync.conf, and the clusters that are measured for it.
#[derive(Debug)]
pub struct ConfFile {
    /// The name of the file; `None` for corosync's defaults.
    pub name: Option<String>,
    /// The content of the file.
    text: String,
    /// The version of corosync that the file is for.
    pub corosync: Implementation,
    /// What the file says.
    pub config: Config,
    /// The variants with the file's own `token` come first. The very first is what ringwright does with the file, if it accepts it.
    pub variants: Vec<Variant>,
    /// A sentence for each variant that can't be measured.
    pub refusals: Vec<String>,
}

impl ConfFile {
    /// Reads the file at `path`, or else makes one for `nodes` nodes. `tokens` are the other values of `token` to measure.
    pub fn read(path: Option<&Path>, nodes: u32, tokens: &[u32]) -> Result<Self, Failure> {
        let (name, text) = match path {
            Some(path) => read_text(path).map(|(name, text)| (Some(name), text))?,
            // The network that is reserved for benchmarks.
            None => (None, default_conf(nodes, Ipv4Addr::new(198, 18, 0, 1))),
        };
        Self::parse(name, text, tokens)
    }

    /// Like [`ConfFile::read`], for a file that is in memory.
    pub fn parse(name: Option<String>, text: String, tokens: &[u32]) -> Result<Self, Failure> {
        let shown = name.clone().unwrap_or_default();
        let parsed = ringwright_conf::parse(&shown, text.as_str());
        for notice in parsed.config.simulation_notices() {
            anstream::eprintln!("{notice}");
        }
        let mut file = Self {
            name,
            config: parsed.config.clone(),
            corosync: version_for(&text),
            text,
            variants: Vec::new(),
            refusals: Vec::new(),
        };
        let errors: Vec<_> = file
            .programs()
            .into_iter()
            .filter_map(|it| file.add(it, None).err())
            .collect();
        if file.variants.is_empty() {
            // The first error in the file says more than that no daemon starts.
            let cause = parsed.diagnostics.iter().find(|it| it.is_error());
            return Err(match cause {
                Some(cause) => Failure::with_status(ringwright_conf::term::UNUSABLE, cause),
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
        file.add_tokens(tokens);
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

    fn add_tokens(&mut self, tokens: &[u32]) {
        let mut programs: Vec<_> = self.as_written().map(|it| it.program).collect();
        // Setting `token` makes ringwright patient, unless the file insists on `fast`.
        if programs.contains(&Program::Patient) {
            programs.retain(|program| *program != Program::Fast);
        }
        for &token in tokens {
            let failed = programs
                .iter()
                .filter(|it| self.add(**it, Some(token)).is_err());
            if failed.count() > 0 {
                let why = format!(
                    "`token: {token}` is left out, because it doesn't fit the file's other timers."
                );
                self.refusals.push(why);
            }
        }
    }

    fn add(&mut self, program: Program, token: Option<u32>) -> Result<(), TotemError> {
        let totem = self.cluster(program, token)?;
        self.variants.push(Variant {
            program,
            token,
            totem,
        });
        Ok(())
    }

    /// Returns the cluster with one program, and with the [timers](Self::timers) for `token` if that is given.
    pub fn cluster(
        &self,
        program: Program,
        token: Option<u32>,
    ) -> Result<TotemCluster, TotemError> {
        let timers = token.into_iter().flat_map(|it| self.timers(it));
        let text = timers.fold(self.text.clone(), |text, (key, ms)| {
            TotemCluster::with_key(&text, key, ms)
        });
        match program {
            Program::Fast => TotemCluster::new(&text, Implementation::Ringwright),
            Program::Patient => TotemCluster::new(
                &TotemCluster::with_key(&text, "failure_detection", "patient"),
                Implementation::Ringwright,
            ),
            Program::Corosync => TotemCluster::new(&text, self.corosync),
        }
    }

    /// Returns the file's `token` in ms, or else its default.
    pub fn token(&self) -> u32 {
        let keys = self.corosync.timing_keys(&self.config.totem.timing_keys);
        keys.token.filter(|it| *it > 0).unwrap_or(TOKEN_DEFAULT)
    }

    /// Returns the token timeout of the file, which includes `token_coefficient`.
    pub fn token_timeout(&self) -> Duration {
        self.as_written()
            .last()
            .expect("a file has a variant")
            .totem
            .settings()
            .timing
            .token()
    }

    /// Returns the keys to set for another `token`, with their values in ms. An explicit `consensus` keeps its ratio to the token timeout.
    pub fn timers(&self, token: u32) -> Vec<(&'static str, u128)> {
        let before = self.token_timeout().as_millis();
        let after = (before + u128::from(token)).saturating_sub(self.token().into());
        let consensus = self.config.totem.timing_keys.consensus.filter(|it| *it > 0);
        let consensus =
            consensus.map(|ms| ("consensus", (u128::from(ms) * after).div_ceil(before)));
        [("token", token.into())]
            .into_iter()
            .chain(consensus)
            .collect()
    }

    /// Returns the number of links, or of corosync 2's rings.
    pub fn links(&self) -> usize {
        self.config
            .nodes
            .iter()
            .map(|node| node.ring_addrs.len())
            .max()
            .unwrap_or(1)
    }

    /// Says why a fault can't be simulated with this file; `None` if it can.
    pub fn obstacle(&self, scenario: Scenario) -> Option<String> {
        let shares_network = |machine: &Machine| {
            let networks: BTreeSet<_> = machine
                .addresses
                .iter()
                .filter_map(|it| network(*it))
                .collect();
            networks.len() < machine.addresses.len()
        };
        let mut machines = self.variants[0]
            .totem
            .settings()
            .setup
            .iter()
            .flat_map(|it| it.machines.values());
        if scenario.nodes_min() > self.nodes() as usize {
            Some(format!("it needs {} nodes", scenario.nodes_min()))
        } else if scenario != Scenario::LinkFailure || self.links() < 2 {
            None
        } else if self.config.totem.transport != Transport::Knet
            || self.corosync != Implementation::Corosync3_1_7
        {
            Some("the model of corosync 2 has no redundant rings".into())
        } else {
            machines.any(shares_network).then(|| {
                "the simulator only tells links apart if each has its own /24 or /64".into()
            })
        }
    }

    /// Returns the variants with the file's own `token`.
    pub fn as_written(&self) -> impl Iterator<Item = &Variant> {
        self.variants.iter().filter(|it| it.token.is_none())
    }

    /// Returns the number of nodes.
    pub fn nodes(&self) -> u32 {
        self.variants[0].totem.settings().nodes
    }
}

/// Returns the newest version of corosync that starts with a file.
fn version_for(text: &str) -> Implementation {
    let versions = [Implementation::Corosync3_1_7, Implementation::Corosync2_4_3];
    versions
        .into_iter()
        .find(|it| TotemCluster::new(text, *it).is_ok())
        .unwrap_or(versions[0])
}

/// Returns the name and the content of a file, or of standard input for `-`.
fn read_text(path: &Path) -> Result<(String, String), Failure> {
    match &ringwright_conf::term::read(&[path.into()])?[..] {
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
