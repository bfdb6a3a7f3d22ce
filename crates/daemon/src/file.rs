//! The corosync.conf of a running node, and the checks that a changed file must pass before it is
//! applied.
//!
//! A reload must never split the cluster or leave the node unable to restart. So a file is rejected
//! if, for example, it changes a node's address, or changes the key on this node alone. The module
//! `reload` decides when to reload.

use std::cell::RefCell;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use ringwright_conf::{Config, Diagnostic, InvalidConfig, Parsed, QUORUM_CONFLICT, Span};
use ringwright_node::unstable::knet::Credentials;
use ringwright_node::unstable::{Cmap, Stack};
use ringwright_runtime::from_conf::{self, ConfError, Settings};
use ringwright_runtime::{LinkStatus, Network, NodeHandle, RequestError, private_files};
use ringwright_totem::{NodeEntry, NodeId};
use tracing::{error, info};

use super::answers::links;
use super::log::{self, Levels};
use super::{blocking, conf};
use crate::control::report::{Links, Status};

/// The configuration in use, and the result of the last reload.
#[derive(Debug)]
pub(crate) struct ConfigFile {
    /// The path of the file.
    path: PathBuf,
    /// The id of the local node.
    me: NodeId,
    /// The configuration that is in effect, with names resolved.
    config: RefCell<Config>,
    /// The cmap keys of `config`. They are cached, because looking up the users in `uidgid` may be
    /// slow.
    keys: RefCell<Cmap>,
    /// Notices about the current file: why it is refused, or its warnings and the keys that need a
    /// restart.
    notices: RefCell<Option<String>>,
    /// The log filters, which a reload updates.
    levels: Levels,
    /// The key, cipher and hash in force; `None` for clear text.
    credentials: RefCell<Option<Credentials>>,
}

/// The result of checking the file.
enum CheckedFile {
    /// The node can use the file. The text has the warnings and the keys that need a restart, if
    /// there are any.
    Usable(Box<(Config, Settings)>, Option<String>),
    /// The file no longer lists this node.
    Removed(Box<Config>),
}

/// The result of a reload.
pub(crate) enum ReloadResult {
    /// The file is now in effect. The text has the warnings and the keys that need a restart, if
    /// there are any.
    Now(Option<String>),
    /// The file removes nodes that are still members of the ring. They must stop their resources
    /// first, so it only takes effect once they have left.
    Later(String),
    /// The file no longer lists this node.
    Removed(Box<Config>),
}

impl ConfigFile {
    pub(super) fn new(
        path: &Path,
        config: Config,
        me: NodeId,
        levels: Levels,
        credentials: Option<Credentials>,
    ) -> Self {
        Self {
            path: path.to_owned(),
            me,
            keys: RefCell::new(conf::keys(&config, me)),
            config: RefCell::new(config),
            notices: RefCell::new(None),
            levels,
            credentials: RefCell::new(credentials),
        }
    }

    /// Returns the status of the node before it runs.
    pub(crate) fn initial_status(&self) -> Status {
        let mut initial_status = conf::initial_status(&self.config.borrow(), self.me);
        initial_status.config = self.path.display().to_string();
        initial_status.notices.extend(self.notices.borrow().clone());
        initial_status
    }

    /// Returns the links to the other nodes, with their states.
    pub(crate) fn links(&self, states: &[LinkStatus]) -> Links {
        let config = self.config.borrow();
        Links {
            node: self.me.0,
            transport: config.totem.transport.to_string(),
            nodes: links::neighbours(&config, self.me, states),
        }
    }

    pub(crate) fn is_knet(&self) -> bool {
        self.config.borrow().totem.transport == ringwright_conf::Transport::Knet
    }

    /// Returns the keys of the configuration map that come from the file.
    pub(crate) fn keys(&self) -> Cmap {
        self.keys.borrow().clone()
    }

    /// Returns a node's addresses, in the order of its links.
    pub(crate) fn addresses(&self, node: NodeId) -> Vec<IpAddr> {
        let config = self.config.borrow();
        let node = config.nodes.iter().find(|other| other.id == Some(node));
        let Some(node) = node else {
            return Vec::new();
        };
        let links = node.ring_addrs.keys();
        let addresses = links.filter_map(|link| links::address(node, *link).parse().ok());
        let mut addresses: Vec<_> = addresses.collect();
        if addresses.is_empty() {
            addresses.extend(node.address);
        }
        addresses
    }

    /// Reopens the log file after it was renamed; returns false if that fails.
    pub(crate) async fn reopen_log(&self) -> bool {
        let reopened = self.levels.reopen().await;
        if let Err(failure) = &reopened {
            error!("cannot reopen the log file, the old one stays in use: {failure}");
        }
        reopened.is_ok()
    }

    /// Checks that the node could run with the file as it is on disk now. The error has the
    /// problems with their locations, and is also kept for `ringwright status`.
    pub(crate) async fn check(&self, handle: &NodeHandle) -> Result<(), String> {
        let why = match self.check_file(handle).await {
            Ok(CheckedFile::Usable(..)) => return Ok(()),
            Ok(CheckedFile::Removed(_)) => self.not_listed(),
            Err(why) => why,
        };
        self.notices.replace(Some(format!(
            "the changed configuration is not used: {why}"
        )));
        Err(why)
    }

    /// Returns the fingerprint of the key, cipher and hash in the current files; `None` if this
    /// node can't use them, or isn't listed.
    pub(crate) async fn key_fingerprint(&self, handle: &NodeHandle) -> Option<u32> {
        match self.check_file(handle).await {
            Ok(CheckedFile::Usable(found, _)) => Some(
                found
                    .1
                    .transport
                    .credentials()
                    .map_or(0, Credentials::fingerprint),
            ),
            Ok(CheckedFile::Removed(_)) | Err(_) => None,
        }
    }

    fn not_listed(&self) -> String {
        let (path, me) = (self.path.display(), self.me);
        format!(
            "{path}: node {me}, this one, is not in the nodelist: stop it, or reload on a node that is listed"
        )
    }

    /// Reads the file and applies it to the node. If the file is refused, nothing changes and the
    /// reason is logged.
    ///
    /// `all` is true if all members reload together, and false if only this node does, as on
    /// SIGHUP. Only a reload of all members may remove nodes or change the key.
    pub(crate) async fn apply(
        &self,
        handle: &NodeHandle,
        all: bool,
    ) -> Result<ReloadResult, String> {
        let applied = match self.try_apply(handle, all).await {
            Ok(ReloadResult::Removed(_)) if !all => Err(self.not_listed()),
            applied => applied,
        };
        let notices = match &applied {
            Ok(ReloadResult::Now(later)) => {
                info!("{} reloaded", self.path.display());
                if let Some(later) = later {
                    info!("{later}");
                }
                later.clone()
            }
            Ok(ReloadResult::Later(why)) => {
                info!("{why}");
                Some(why.clone())
            }
            Ok(ReloadResult::Removed(_)) => None,
            Err(why) => {
                error!("the changed configuration is not used, the old one stays in force: {why}");
                Some(format!("the changed configuration is not used: {why}"))
            }
        };
        self.notices.replace(notices);
        applied
    }

    async fn try_apply(&self, handle: &NodeHandle, all: bool) -> Result<ReloadResult, String> {
        let (config, settings, later) = match self.check_file(handle).await? {
            CheckedFile::Usable(found, later) => (found.0, found.1, later),
            CheckedFile::Removed(config) => return Ok(ReloadResult::Removed(config)),
        };
        let (me, new) = (self.me, config.clone());
        let keys = blocking::run(move || conf::keys(&new, me)).await;
        let missing = missing_members(handle, &settings.node).await.join(" ");
        // Waiting for the removed nodes is pointless if a member runs corosync, because that member
        // drops them at once.
        if !missing.is_empty() && all && runs_ringwright(handle).await {
            return Ok(ReloadResult::Later(format!(
                "{}: {missing}: no longer in the nodelist, but still in the ring: the file takes effect once they have left. If they \
                 don't, their own files still list them",
                config.file
            )));
        }
        if !missing.is_empty() && !all {
            return Err(format!(
                "{}: the nodelist lacks members of the ring: {missing}; every node needs the same, and `ringwright reload` makes all read it",
                config.file
            ));
        }
        if !all {
            self.check_key(handle, &config.file, &settings.transport)
                .await?;
        }
        let credentials = settings.transport.credentials().cloned();
        let reconfigured = handle
            .reconfigure(settings.node, settings.transport.into_knet())
            .await;
        reconfigured.map_err(|refused| refused.to_string())?;
        self.credentials.replace(credentials);
        self.levels.set(&config.logging);
        self.keys.replace(keys);
        self.config.replace(config);
        Ok(ReloadResult::Now(later))
    }

    /// Rejects a changed key while other members of the ring still use the old one: this node would
    /// be cut off.
    async fn check_key(
        &self,
        handle: &NodeHandle,
        file: &str,
        new: &Network,
    ) -> Result<(), String> {
        if self.credentials.borrow().as_ref() == new.credentials() {
            return Ok(());
        }
        let members = |node: &Stack| node.engine().ring().members().len();
        if handle.query(members).await.unwrap_or(0) < 2 {
            return Ok(());
        }
        Err(format!(
            "{file}: the key, crypto_cipher or crypto_hash has changed, which only `ringwright reload` can apply: all members change together"
        ))
    }

    /// Reads the file, merges it with the running configuration, and makes the checks that apply to
    /// every kind of reload.
    async fn check_file(&self, handle: &NodeHandle) -> Result<CheckedFile, String> {
        let name = self.path.display().to_string();
        let path = self.path.clone();
        let text = blocking::run(move || std::fs::read(path)).await;
        let text = text.map_err(|error| format!("{name}: {error}"))?;
        let new = ringwright_conf::parse(&name, text);
        let (warnings, conflicts) = (warnings(&new), conflicts(&new));
        let new = new
            .accepted_for_reload()
            .map_err(|refused| errors(&refused))?;
        let running = self.config.borrow().clone();
        let (mut config, later) = running.apply_reload(&new);
        if !later.is_empty() {
            check_restart(new, self.me, &later).await?;
        }
        let resolved = from_conf::resolve(&mut config).await;
        resolved.map_err(|refused| errors(&refused))?;
        let moved = running.check_addresses(&config);
        moved.map_err(|refused| errors(&refused))?;
        match settings(&config, self.me).await {
            Ok(settings) => {
                check_floating(handle, &settings.node).await?;
                let device = needs_device_restart(&name, &running.device_keys_changed(&config));
                let later = [warnings, needs_restart(&name, &later), device, conflicts];
                let later: Vec<_> = later.into_iter().flatten().collect();
                let later = (!later.is_empty()).then(|| later.join("\n"));
                Ok(CheckedFile::Usable(Box::new((config, settings)), later))
            }
            Err(ConfError::NotListed(_)) => self.on_unlisted(config, handle).await,
            Err(error) => Err(format!("{name}: {error}")),
        }
    }

    /// Handles a file whose nodelist lacks this node. That counts as a removal, unless it lists no
    /// member of this ring at all: then it is probably another cluster's file.
    async fn on_unlisted(
        &self,
        config: Config,
        handle: &NodeHandle,
    ) -> Result<CheckedFile, String> {
        let name = &config.file;
        let listed: Vec<_> = config.nodes.iter().filter_map(|node| node.id).collect();
        let is_removed = move |node: &Stack| {
            let members = node.engine().ring().members();
            members.len() < 2 || members.iter().any(|member| listed.contains(member))
        };
        match handle.query(is_removed).await {
            Ok(true) | Err(RequestError::NotStarted) => Ok(CheckedFile::Removed(Box::new(config))),
            Ok(false) => Err(format!(
                "{name}: no member of this ring is in the nodelist: it is another cluster's"
            )),
            Err(refused) => Err(refused.to_string()),
        }
    }
}

/// Returns the settings of node `me`, for which the key file is read.
async fn settings(config: &Config, me: NodeId) -> Result<Settings, ConfError> {
    let config = config.clone();
    blocking::run(move || from_conf::settings(&config, me)).await
}

/// Returns true if all members of the ring run ringwright's resource manager.
async fn runs_ringwright(handle: &NodeHandle) -> bool {
    let all_do = |node: &Stack| {
        let ring = node.engine().ring().members();
        node.manager()
            .is_some_and(|manager| manager.members() == ring)
    };
    handle.query(all_do).await.unwrap_or_default()
}

/// Returns the names of the ring's members that the new nodelist lacks. If this node dropped them
/// on its own, it would split off. It might then be quorate alone, start their resources, and have
/// them fenced.
async fn missing_members(handle: &NodeHandle, new: &ringwright_totem::Config) -> Vec<String> {
    let listed: Vec<_> = new.nodes().iter().map(|entry| entry.id).collect();
    let missing = move |node: &Stack| {
        let members = node.engine().ring().members().iter();
        let missing = members.filter(|id| node.engine().is_synchronised() && !listed.contains(id));
        let names = missing.map(|id| {
            node.entry(*id)
                .map_or_else(|| id.to_string(), NodeEntry::cib_name)
        });
        names.collect::<Vec<_>>()
    };
    // Before the node has started, it is in no ring.
    handle.query(missing).await.unwrap_or_default()
}

/// Rejects a nodelist that gives a node one of the cluster's floating addresses, because that
/// address may move to another machine.
async fn check_floating(handle: &NodeHandle, new: &ringwright_totem::Config) -> Result<(), String> {
    let new = new.clone();
    let taken = move |node: &Stack| node.manager().map(|manager| manager.conflicts(&new));
    // Before the node has started, it knows no resources.
    let taken = handle.query(taken).await.ok().flatten().unwrap_or_default();
    if taken.is_empty() {
        Ok(())
    } else {
        Err(taken.join("\n"))
    }
}

/// Returns the file's warnings, such as unknown keys. A start prints the same.
fn warnings(new: &Parsed) -> Option<String> {
    let warnings = new.diagnostics.iter().filter(|found| !found.is_error());
    let lines: Vec<_> = warnings
        .map(Diagnostic::to_string)
        .chain(new.config.ignored_keys())
        .collect();
    (!lines.is_empty()).then(|| lines.join("\n"))
}

/// Describes conflicting votequorum options, which a running node ignores but the next start
/// refuses.
fn conflicts(new: &Parsed) -> Option<String> {
    let conflicts = new
        .diagnostics
        .iter()
        .filter(|found| found.is_error() && found.code == QUORUM_CONFLICT);
    let lines: Vec<_> = conflicts.map(Diagnostic::to_string).collect();
    (!lines.is_empty()).then(|| next_start(&lines.join("\n")))
}

fn next_start(why: &str) -> String {
    format!("the next start would refuse it: {why}")
}

/// Rejects a file with which this node couldn't restart. `changed` are the keys that need a
/// restart.
async fn check_restart(
    mut config: Config,
    me: NodeId,
    changed: &[(&str, Span)],
) -> Result<(), String> {
    let resolved = from_conf::resolve(&mut config).await;
    resolved.map_err(|refused| next_start(&errors(&refused)))?;
    let settings = match settings(&config, me).await {
        Ok(settings) => settings,
        Err(ConfError::NotListed(_)) => return Ok(()),
        Err(error) => return Err(next_start(&format!("{}: {error}", config.file))),
    };
    let is_changed = |key: &str| changed.iter().any(|(changed, _)| *changed == key);
    if is_changed("system.state_dir") {
        blocking::run(move || private_files::open_directory(&settings.state_dir))
            .await
            .map_err(|error| next_start(&error.to_string()))?;
    }
    if is_changed("logging.logfile") || is_changed("logging.to_logfile") {
        let opened = blocking::run(move || log::open(&config.logging).map(drop)).await;
        opened.map_err(|failure| next_start(&failure.to_string()))?;
    }
    Ok(())
}

/// Returns the errors in a file, one per line.
fn errors(refused: &InvalidConfig) -> String {
    let errors = refused.diagnostics.iter().filter(|found| found.is_error());
    let lines: Vec<_> = errors.map(Diagnostic::to_string).collect();
    lines.join("\n")
}

/// Lists the changed keys of the quorum device on one line.
fn needs_device_restart(name: &str, keys: &[&str]) -> Option<String> {
    (!keys.is_empty()).then(|| {
        format!(
            "{name}: warning: restart corosync-qdevice on every node, because it reads these keys only at its start: {}",
            keys.join(", ")
        )
    })
}

/// Lists all keys that need a restart on one line.
fn needs_restart(name: &str, later: &[(&str, Span)]) -> Option<String> {
    let keys = later.iter();
    let keys: Vec<_> = keys
        .map(|(key, place)| format!("{key} (line {})", place.line))
        .collect();
    (!keys.is_empty()).then(|| {
        format!(
            "{name}: takes effect at the next start: {}",
            keys.join(", ")
        )
    })
}
