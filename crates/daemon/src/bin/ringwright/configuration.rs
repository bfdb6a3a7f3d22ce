//! Reads and changes the resource configuration (the CIB), either in the running cluster or, with
//! `-f`, in a file. All commands that edit it go through this module.
//!
//! A change to the cluster is a compare-and-swap: the command fetches the configuration, edits it,
//! and asks the daemon to replace it if its version is still the same. If somebody else has changed
//! it meanwhile, the edit is repeated on the new version.

use std::cell::RefCell;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use ringwright_conf::term::Failure;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::{Request, resources};
use ringwright_node::unstable::manager::{CIB_MAX, ChangeError, STALE};
use ringwright_scheduler::cib::agent::Agent;
use ringwright_scheduler::cib::edit::EditResult;
use ringwright_scheduler::cib::{Cib, Status, check};

use crate::describe::describe;
use crate::place::input;

/// Maximum number of retries after concurrent changes.
const ATTEMPTS: u32 = 20;

/// Where the resource configuration is: in the running cluster, or in a file.
#[derive(Debug, Args)]
pub(crate) struct Configuration {
    // How to reach the daemon.
    #[command(flatten)]
    control: Control,
    /// Use this file instead of the cluster's configuration, like `pcs -f`
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
}

impl Configuration {
    /// The configuration of this daemon's cluster.
    pub(crate) fn new(control: Control) -> Self {
        Self {
            control,
            file: None,
        }
    }

    /// Takes `-f FILE` out of `words`, and uses that file. Commands whose words may begin with a
    /// hyphen need this, because clap then leaves a trailing `-f FILE` among the words.
    pub(crate) fn take_file(&mut self, words: &mut Vec<String>) {
        let flag_index = words
            .iter()
            .position(|word| word == "-f" || word == "--file");
        if let Some(place) = flag_index.filter(|place| place + 1 < words.len()) {
            words.remove(place);
            self.file = Some(words.remove(place).into());
        }
    }

    /// Returns the configuration, including its status.
    pub(crate) fn read(&self) -> Result<Cib, Failure> {
        match &self.file {
            Some(path) => input::cib(path).map(|(_, cib)| cib),
            None => parse_cib(&self.fetch()?),
        }
    }

    /// Returns the configuration as the scheduler gets it, for predicting the effect of a change.
    ///
    /// [`Configuration::read`] won't do for that. It lacks the time for rules, and without a fence
    /// device the scheduler would start nothing from it.
    pub(crate) fn read_for_scheduler(&self) -> Result<Cib, Failure> {
        if self.file.is_some() {
            return self.read();
        }
        input::fetch_scheduler_input(&self.control, self.control.resources()?.now)
    }

    /// Changes the configuration, and warns of settings without effect that the change has
    /// introduced. `edit` may be called several times; if it fails, nothing changes.
    pub(crate) fn change<T>(&self, edit: impl Fn(&mut Cib) -> EditResult<T>) -> Result<T, Failure> {
        let warnings = RefCell::new(Vec::new());
        let edit = |cib: &mut Cib| {
            let before = ineffective_warnings(cib);
            let answer = edit(cib)?;
            warnings.replace(
                ineffective_warnings(cib)
                    .into_iter()
                    .filter(|it| !before.contains(it))
                    .collect(),
            );
            Ok(answer)
        };
        let answer = match &self.file {
            Some(path) => change_file(path, edit),
            None => self.change_cluster(edit),
        }?;
        for warning in warnings.take() {
            anstream::eprintln!("warning: {warning}");
        }
        Ok(answer)
    }

    /// Applies `edit` to the cluster's configuration, and repeats it if another change came first.
    fn change_cluster<T>(&self, edit: impl Fn(&mut Cib) -> EditResult<T>) -> Result<T, Failure> {
        let mut current = self.fetch()?;
        for _ in 0..ATTEMPTS {
            let before = parse_cib(&current)?;
            let mut cib = before.clone();
            let answer = edit(&mut cib)?;
            if cib == before {
                return Ok(answer);
            }
            let Err(refused) = self.replace(cib, Some(current.base)) else {
                return Ok(answer);
            };
            // Only a concurrent change is worth another attempt.
            if !refused.to_string().starts_with(STALE) {
                return Err(refused);
            }
            current = self.fetch()?;
        }
        Err(Failure::new(format!(
            "nothing was changed: gave up after {ATTEMPTS} concurrent changes"
        )))
    }

    /// Replaces the cluster's configuration, and returns the new version. With `base`
    /// (`admin_epoch` and `epoch`), the daemon refuses unless the configuration still has that
    /// version.
    pub(crate) fn replace(
        &self,
        mut cib: Cib,
        base: Option<(u64, u64)>,
    ) -> Result<String, Failure> {
        record_change(&mut cib);
        // The nodes maintain the status themselves.
        cib.status = Status::default();
        cib.unknown.retain(|unknown| unknown.node.is_empty());
        let xml = to_checked_xml(&cib)?;
        if xml.len() > CIB_MAX {
            return Err(Failure::new(ChangeError::TooLong { len: xml.len() }));
        }
        let change = resources::Change::Replace { xml, base };
        self.control.ask(&Request::Change(change))
    }

    /// Returns the connection to the daemon, for requests that a file can't answer. Fails if
    /// `-f FILE` was given.
    pub(crate) fn require_cluster(&self) -> Result<&Control, Failure> {
        match &self.file {
            None => Ok(&self.control),
            Some(_) => Err(Failure::new("this needs a running cluster, not a file")),
        }
    }

    /// Asks the daemon for the configuration and its version.
    fn fetch(&self) -> Result<resources::Cib, Failure> {
        self.control.ask(&Request::Cib)
    }
}

/// A configuration to change, and how long to wait until the change is applied.
#[derive(Debug, Args)]
pub(crate) struct Target {
    // Where the configuration is: in the running cluster, or in a file.
    #[command(flatten)]
    pub(crate) configuration: Configuration,
    /// Wait until the cluster has applied the change, at most this long; 1 h without a number
    #[arg(
        long,
        value_name = "SECONDS",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "3600"
    )]
    pub(crate) wait: Option<u64>,
}

impl Target {
    /// Changes the configuration like [`Configuration::change`]. Fails if an action fails while it
    /// waits.
    pub(crate) fn change<T>(&self, edit: impl Fn(&mut Cib) -> EditResult<T>) -> Result<T, Failure> {
        let Some(seconds) = self.wait else {
            return self.configuration.change(edit);
        };
        let cluster = self.configuration.require_cluster()?;
        let before = cluster.resources()?.failures;
        let answer = self.configuration.change(edit)?;
        let after = cluster.wait_idle(Duration::from_secs(seconds))?.failures;
        match after.into_iter().find(|failure| !before.contains(failure)) {
            None => Ok(answer),
            Some(resources::Failure {
                resource,
                operation,
                node,
                reason,
                ..
            }) => {
                let reason = match reason.as_str() {
                    "" => "see `ringwright status`",
                    reason => reason,
                };
                Err(Failure::new(format!(
                    "{resource}: {operation} failed on {node}: {reason}"
                )))
            }
        }
    }
}

/// Returns a warning for each setting that has no effect, and for each clone that lacks
/// notifications which its agent needs.
fn ineffective_warnings(cib: &Cib) -> Vec<String> {
    // An agent with the action `notify` is assumed to need it, except Pacemaker's own agents, which
    // only have the action for tests.
    let needs = |agent: &Agent| {
        let described = || {
            describe(agent, true)
                .ok()
                .flatten()
                .filter(|_| agent.provider != "pacemaker")
        };
        agent.needs_notifications() || described().is_some_and(|it| it.action("notify").is_some())
    };
    [
        check::without_effect(cib),
        check::missing_notifications(cib, needs),
    ]
    .concat()
}

/// Returns the document as XML, after checking that the XML can be parsed again.
fn to_checked_xml(cib: &Cib) -> Result<String, Failure> {
    let xml = cib.to_xml();
    match Cib::parse("the changed configuration", &xml) {
        Ok(_) => Ok(xml),
        Err(error) => Err(Failure::new(format!("{error}: nothing was changed"))),
    }
}

/// Records the time, user and host of the change, like Pacemaker.
fn record_change(cib: &mut Cib) {
    let time = jiff::ZonedDateTime::now().strftime("%a %b %e %H:%M:%S %Y");
    cib.attrs.set("cib-last-written", &time.to_string());
    cib.attrs.set("update-client", "ringwright");
    let facts = [
        ("update-user", std::env::var("USER").ok()),
        ("update-origin", ringwright_daemon::linux::hostname().ok()),
    ];
    for (name, fact) in facts {
        match fact {
            Some(fact) => cib.attrs.set(name, &fact),
            None => cib.attrs.remove(name),
        }
    }
}

/// Parses the daemon's configuration.
pub(crate) fn parse_cib(current: &resources::Cib) -> Result<Cib, Failure> {
    let parsed = Cib::parse("cib.xml", &current.xml);
    parsed.map(|parsed| parsed.cib).map_err(Failure::new)
}

/// Applies `edit` to a file. If anything has changed, raises the file's version and replaces the
/// file atomically.
fn change_file<T>(path: &Path, edit: impl Fn(&mut Cib) -> EditResult<T>) -> Result<T, Failure> {
    let (_, before) = input::cib(path)?;
    let mut cib = before.clone();
    let answer = edit(&mut cib)?;
    if cib != before {
        let epoch = cib.attrs.get("epoch").and_then(|epoch| epoch.parse().ok());
        let epoch: u64 = epoch.unwrap_or(0) + 1;
        cib.attrs.set("epoch", &epoch.to_string());
        cib.attrs.set("num_updates", "0");
        let xml = to_checked_xml(&cib)?;
        let directory = path
            .parent()
            .filter(|parent| !parent.as_os_str().is_empty());
        let mut file = tempfile::NamedTempFile::new_in(directory.unwrap_or(Path::new(".")))?;
        file.write_all(xml.as_bytes())?;
        file.as_file()
            .set_permissions(fs::metadata(path)?.permissions())?;
        file.persist(path)
            .map_err(|error| Failure::new(format!("{}: {error}", path.display())))?;
    }
    Ok(answer)
}
