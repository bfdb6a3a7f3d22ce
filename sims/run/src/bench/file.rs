//! Reads the user's corosync.conf for `ringwright bench`, and derives the variants of the cluster
//! that are measured.
//!
//! A variant is the file with one program (ringwright fast or patient, or corosync) and one value
//! of `token`.

use std::collections::BTreeSet;
use std::fmt;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use ringwright_conf::lint::{ClusterConfigs, Finding, lint};
use ringwright_conf::term::{Failure, UNUSABLE, counted, finding, unusable};
use ringwright_conf::{Config, Severity, Transport, network};
use ringwright_step::convergence::{Scenario, TotemCluster, TotemError, default_conf};
use ringwright_step::{Implementation, Machine};
use ringwright_totem::ring::FailureDetection;
use serde::Serialize;

use super::release::{Release, VersionHints};
use super::table::seconds;

/// The most warnings that an answer shows, so that the answer still fits a screen.
const WARNINGS_MAX: usize = 5;
/// The lowest `token` that is recommended, in ms. It was corosync's default until 3.0. Below it,
/// lost packets matter more than stalls.
pub const TOKEN_MIN: u32 = 1000;
/// The most `token` and `consensus` together that Proxmox's guide accepts, because the watchdog of
/// Proxmox HA fires after 60 s.
pub const PROXMOX_TIMEOUTS_MAX: Duration = Duration::from_secs(45);

const NO_NODELIST: &str = "a simulation needs to know the nodes.\ncorosync 2 runs without a \
    `nodelist`; add one to a copy of the file, with each `ring0_addr`.";
/// The most errors of a file that are shown.
const ERRORS_MAX: usize = 6;

/// Keys of the section `totem`, with their values in ms.
pub type Timers = Vec<(&'static str, u128)>;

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

impl Program {
    /// Returns the name in charts.
    pub fn label(self) -> String {
        match self {
            Self::Corosync => "corosync (model)".into(),
            ours => format!("ringwright, {ours}"),
        }
    }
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
    pub corosync: Release,
    /// What the file says.
    pub config: Config,
    /// The variants with the file's own `token` come first. The very first is what ringwright does
    /// with the file, if it accepts it.
    pub variants: Vec<Variant>,
    /// A sentence for each variant that can't be measured.
    pub refusals: Vec<String>,
}

impl ConfFile {
    /// Reads the file at `path`, or else makes one for `nodes` nodes. `tokens` are the other values
    /// of `token` to measure.
    pub fn read(
        path: Option<&Path>,
        nodes: u32,
        tokens: &[u32],
        hints: VersionHints,
    ) -> Result<Self, Failure> {
        let (name, text) = match path {
            Some(path) => read_text(path).map(|(name, text)| (Some(name), text))?,
            // The network that is reserved for benchmarks.
            None => (None, default_conf(nodes, Ipv4Addr::new(198, 18, 0, 1))),
        };
        Self::parse(name, text, tokens, hints)
    }

    /// Like [`ConfFile::read`], for a file that is in memory.
    pub fn parse(
        name: Option<String>,
        text: String,
        tokens: &[u32],
        hints: VersionHints,
    ) -> Result<Self, Failure> {
        let shown = name.clone().unwrap_or_default();
        let parsed = ringwright_conf::parse(&shown, text.as_str());
        let mut file = Self {
            name,
            config: parsed.config.clone(),
            corosync: Release::choose(&text, &parsed.config, hints),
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
            // corosync 2 can find its nodes by multicast, so this isn't the file's fault.
            if file.config.nodes.is_empty()
                && file.config.cmap.get("totem.version").is_some()
                && !parsed
                    .diagnostics
                    .iter()
                    .any(|it| it.is_error() && it.code != "no-nodelist")
            {
                return Err(unusable(&shown, NO_NODELIST));
            }
            // The errors in the file say more than that no daemon starts.
            return Err(file
                .check_messages()
                .unwrap_or_else(|| unusable(&shown, &errors[0])));
        }
        if file.nodes() < 2 {
            let why = "the nodelist has one node, and this benchmark needs at least two";
            return Err(file
                .check_messages()
                .unwrap_or_else(|| unusable(&shown, why)));
        }
        if let Some(error) = errors.first() {
            // ringwright refuses what corosync 3.1.7 does, which is the parser's own version.
            let why = parsed.diagnostics.iter().find(|found| found.is_error());
            file.refusals.push(match why {
                Some(why) => format!("{error}: {} (line {}).", why.message, why.span.line),
                None => format!("{error}; `ringwright check` says why."),
            });
        }
        file.add_tokens(tokens);
        Ok(file)
    }

    /// Returns the programs that can run with this file, beginning with the mode that ringwright
    /// chooses by itself.
    fn programs(&self) -> Vec<Program> {
        let ours: &[Program] = match (
            self.config.patient_cause(),
            self.config.totem.timing.failure_detection(),
        ) {
            (Some(_), _) => &[Program::Patient],
            (None, FailureDetection::Fast) => &[Program::Fast],
            // With the default, the ring becomes patient as soon as Pacemaker or a similar client
            // runs, so both modes matter.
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
        let timers = token.map(|token| self.timers(token, self.coefficient()));
        let totem = self.cluster(program, &timers.unwrap_or_default())?;
        self.variants.push(Variant {
            program,
            token,
            totem,
        });
        Ok(())
    }

    /// Returns the cluster with one program, and with these timers instead of the file's.
    pub fn cluster(&self, program: Program, timers: &Timers) -> Result<TotemCluster, TotemError> {
        let text = timers.iter().fold(self.text.clone(), |text, (key, ms)| {
            TotemCluster::with_key(&text, key, ms)
        });
        self.cluster_of(program, &text)
    }

    /// Returns the cluster with one program, and with other values of keys in any section, such as
    /// `quorum.device.timeout`. As in corosync, a later line overrides an earlier line.
    pub(crate) fn cluster_with(
        &self,
        program: Program,
        keys: &[(String, u128)],
    ) -> Result<TotemCluster, TotemError> {
        let mut text = self.text.clone();
        for (path, value) in keys {
            let (sections, key) = path.rsplit_once('.').expect("a key has a section");
            let wrap = |inner: String, name| format!("\n{name} {{\n{inner}\n}}\n");
            text += &sections.rsplit('.').fold(format!("{key}: {value}"), wrap);
        }
        self.cluster_of(program, &text)
    }

    fn cluster_of(&self, program: Program, text: &str) -> Result<TotemCluster, TotemError> {
        match program {
            Program::Fast => TotemCluster::new(text, Implementation::Ringwright),
            Program::Patient => TotemCluster::new(
                &TotemCluster::with_key(text, "failure_detection", "patient"),
                Implementation::Ringwright,
            ),
            Program::Corosync => self.corosync.cluster(text, &self.config),
        }
    }

    /// Returns the file's `token` in ms, or else its default.
    pub fn token(&self) -> u32 {
        let written = self.config.totem.timing_keys.token.filter(|ms| *ms > 0);
        written.unwrap_or(self.corosync.token_default())
    }

    /// Returns the file's `token_coefficient` in ms, or else its default.
    pub fn coefficient(&self) -> u32 {
        let model = self.corosync.model();
        let keys = model.timing_keys(&self.config.totem.timing_keys);
        keys.token_coefficient
            .unwrap_or(self.corosync.coefficient_default())
    }

    /// Returns the token timeout of the file, which includes `token_coefficient`.
    pub fn token_timeout(&self) -> Duration {
        self.reference().totem.settings().timing.token()
    }

    /// Returns the keys to set for another `token` and `token_coefficient`. An explicit `consensus`
    /// keeps its ratio to the token timeout.
    pub fn timers(&self, token: u32, coefficient: u32) -> Timers {
        let before = self.token_timeout().as_millis();
        let after = u128::from(token) + u128::from(coefficient) * u128::from(self.nodes() - 2);
        let coefficient = (coefficient != self.coefficient())
            .then_some(("token_coefficient", coefficient.into()));
        let consensus = self.config.totem.timing_keys.consensus.filter(|it| *it > 0);
        let consensus =
            consensus.map(|ms| ("consensus", (u128::from(ms) * after).div_ceil(before)));
        [("token", token.into())]
            .into_iter()
            .chain(coefficient)
            .chain(consensus)
            .collect()
    }

    /// Returns `token` and `consensus` together with these timers; `None` if corosync refuses them.
    pub fn timeouts(&self, timers: &Timers) -> Option<Duration> {
        let cluster = self.cluster(Program::Corosync, timers).ok()?;
        let timing = &cluster.settings().timing;
        Some(timing.token() + timing.consensus())
    }

    /// Returns a warning if a lost node stops the ring for too long with these timers.
    pub fn watchdog_warning(&self, timers: &Timers) -> Option<String> {
        let timeouts = self
            .timeouts(timers)
            .filter(|sum| *sum > PROXMOX_TIMEOUTS_MAX)?;
        let added = f64::from(self.coefficient()) * f64::from(self.nodes() - 2) / 1000.0;
        // In a small cluster, the long timeout comes from `token` itself.
        let remedy = if added > self.token_timeout().as_secs_f64() / 2.0 {
            let added = seconds(added);
            format!(" Proxmox advises lowering `token_coefficient`, which adds {added} to `token`.")
        } else {
            String::new()
        };
        Some(format!(
            "Timeouts of {} in all are too long for a watchdog of 60 s, as Proxmox HA has.{remedy}",
            seconds(timeouts.as_secs_f64())
        ))
    }

    /// Returns the errors and warnings of `ringwright check`, the errors first.
    pub(crate) fn findings(&self) -> Vec<Finding> {
        let Some(name) = &self.name else {
            return Vec::new();
        };
        let cluster = ClusterConfigs::new([ringwright_conf::parse(name, self.text.as_str())]);
        let mut findings = lint(&cluster.for_version(self.corosync.version));
        findings.retain(|found| found.rule.severity != Severity::Info);
        findings
    }

    /// Returns the errors as `ringwright check` prints them; `None` if the file has none.
    pub(crate) fn check_messages(&self) -> Option<Failure> {
        let (name, mut errors) = (self.name.as_deref()?, self.findings());
        errors.retain(|found| found.rule.severity == Severity::Error);
        let messages = errors.iter().take(ERRORS_MAX).map(|found| {
            let span = found.place().span;
            finding(&format!("{name}:{}:{}", span.line, span.column), found, 100)
        });
        let messages = messages.collect::<Vec<_>>().join("\n");
        let head = format!("{name} has {}", counted(errors.len(), "error"));
        (!errors.is_empty()).then(|| Failure::with_status(UNUSABLE, format!("{head}\n{messages}")))
    }

    /// Returns the first warnings of `ringwright check` in one line; `None` if the file has none.
    pub(crate) fn warnings(&self) -> Option<String> {
        // A rule may find the same fault at each node, so only its first finding is shown.
        let (mut findings, mut rules) = (self.findings(), BTreeSet::new());
        // Each unknown key may be a typo that changes the answer.
        let is_typo = |found: &Finding| found.rule.name == "unknown-key";
        findings.retain(|found| is_typo(found) || rules.insert(found.rule.name));
        findings.sort_by_key(|found| (found.rule.severity, !is_typo(found)));
        let warnings = findings.iter().map(|found| match &found.help {
            Some(help) if is_typo(found) => format!("{} ({help})", found.message),
            _ => found.message.clone(),
        });
        let mut warnings: Vec<_> = warnings.take(WARNINGS_MAX).collect();
        if let more @ 1.. = findings.len() - warnings.len() {
            warnings.push(format!("and {more} more, which `ringwright check` lists"));
        }
        (!warnings.is_empty()).then(|| warnings.join("; "))
    }

    /// Returns a sentence that names the keys which the simulation ignores, if there are any.
    pub(crate) fn ignored_keys(&self) -> Option<String> {
        let ignored = self.config.unsimulated_keys();
        (!ignored.is_empty()).then(|| format!("The simulation ignores `{}`.", ignored.join("`, `")))
    }

    /// Returns the sentences that belong to every answer: the warnings of `ringwright check`, and
    /// the keys that the simulation ignores.
    pub fn notes(&self) -> impl Iterator<Item = String> {
        let warnings = self.warnings();
        let warnings = warnings.map(|text| format!("`ringwright check` warns: {text}."));
        warnings.into_iter().chain(self.ignored_keys())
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
            || self.corosync.model() != Implementation::Corosync3_1_7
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

    /// Returns the variant whose timers the answers quote: corosync with the file's own `token`, or
    /// ringwright if corosync refuses the file. corosync's version may have other defaults.
    pub(crate) fn reference(&self) -> &Variant {
        self.as_written().last().expect("a file has a variant")
    }

    /// Returns the number of nodes.
    pub fn nodes(&self) -> u32 {
        self.variants[0].totem.settings().nodes
    }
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
