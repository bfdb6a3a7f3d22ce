//! Reads corosync.conf at startup, and finds this host's entry in its nodelist.
//!
//! If the host isn't listed, doesn't have its address yet, or can't resolve a name, the daemon
//! waits here instead of exiting. This module also derives the cmap keys from the file. Reloading
//! is in the module `file`.

use std::net::{IpAddr, ToSocketAddrs};
use std::path::Path;
use std::time::{Duration, SystemTime};

use nix::unistd::{Group, User};
use ringwright_conf::term::{Failure, diagnostic, source};
use ringwright_conf::{Config, InvalidConfig, QUORUM_CONFLICT};
use ringwright_node::unstable::Cmap;
use ringwright_runtime::from_conf::{self, Settings};
use ringwright_runtime::linux::Interfaces;
use ringwright_totem::NodeId;
use ringwright_totem::cmap::Value as CmapValue;
use ringwright_totem::quorum::Votequorum;
use tokio::signal::unix::Signal;
use tokio::sync::watch;
use tokio::time::sleep;
use tracing::{error, info, warn};

use super::{log, status};
use crate::control::daemon::Options;
use crate::control::report::Status;

/// The settings of this host's node.
pub(super) struct LocalNode {
    /// The settings with which the node is started.
    pub(super) settings: Settings,
    /// The configuration in use, with names resolved.
    pub(super) config: Config,
}

/// Logs the keys that corosync would act on, and this daemon doesn't.
pub(super) fn warn_of_ignored(config: &Config) {
    for line in config.ignored_keys() {
        warn!("{line}");
    }
}

/// Reads a file and prints its diagnostics; fails if there are errors.
pub(super) fn read(path: &Path) -> Result<Config, Failure> {
    let name = path.display().to_string();
    let text = std::fs::read(path)
        .map_err(|error| Failure::with_status(status::CONFIG, format!("{name}: {error}")))?;
    let parsed = ringwright_conf::parse(&name, text.clone());
    let source = source(&text);
    for found in &parsed.diagnostics {
        log::print(&diagnostic(&source, found));
    }
    // corosync has a separate exit status for conflicting votequorum options.
    let is_quorum_only = parsed
        .diagnostics
        .iter()
        .filter(|d| d.is_error())
        .all(|d| d.code == QUORUM_CONFLICT);
    let status = if is_quorum_only {
        status::QUORUM
    } else {
        status::CONFIG
    };
    parsed.accepted().map_err(|_| {
        Failure::with_status(status, format!("{name} is refused: see the errors above"))
    })
}

/// How often a daemon whose node can't start yet checks the file, and looks up missing names.
pub(super) const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Why the node can't start yet.
enum Obstacle {
    /// Names in the nodelist don't resolve, as the text says. At boot, a name server may be late.
    Unresolved(String),
    /// No entry of the nodelist matches this host.
    NotListed,
    /// The file can't be used, for this reason.
    Refused(String),
}

/// Finds this host in the nodelist as corosync does, unless the command line names the node.
///
/// This waits until all names resolve and an entry matches, and reads the file again on SIGHUP or
/// when it is modified. An unusable file only ends the daemon if it is the `first` that the daemon
/// has read; otherwise the error is logged.
pub(super) async fn find(
    options: &Options,
    mut config: Config,
    mut interfaces: watch::Receiver<Interfaces>,
    hangups: &mut Signal,
    mut first: bool,
) -> Result<LocalNode, Failure> {
    let path = options.config.display();
    let mut warned = String::new();
    // Unless this is the first file, read it again at once: it may have changed while the previous
    // node was leaving its ring.
    let mut seen = modified(&options.config).filter(|_| first);
    loop {
        let addresses = interfaces.borrow_and_update().usable_addresses();
        let obstacle = match local_node(options, config.clone(), &addresses).await {
            Ok(found) => return Ok(found),
            Err(obstacle) => obstacle,
        };
        let is_unresolved = matches!(obstacle, Obstacle::Unresolved(_));
        let warning = match obstacle {
            Obstacle::Refused(why) if first => {
                return Err(Failure::with_status(status::CONFIG, why));
            }
            Obstacle::Refused(why) => {
                error!("{why}");
                format!("waiting until {path} is changed")
            }
            Obstacle::Unresolved(names) => format!("{names}\nwaiting until these names resolve"),
            Obstacle::NotListed => format!(
                "no node of the nodelist is this host, by its name or one of its addresses: waiting for an address, or until \
                 {path} lists it; --name or --nodeid says which node it is"
            ),
        };
        if warning != warned {
            warning.lines().for_each(|line| warn!("{line}"));
            warned = warning;
        }
        tokio::select! {
            changed = interfaces.changed() => changed.map_err(|_| Failure::with_status(
                status::CONFIG,
                "this host is not in the nodelist, and the kernel has stopped reporting address changes",
            ))?,
            () = sleep(POLL_INTERVAL), if is_unresolved => {}
            () = async {
                tokio::select! {
                    _ = hangups.recv() => {}
                    () = wait_until_modified(&options.config, seen) => {}
                }
            } => {
                seen = modified(&options.config);
                match read(&options.config) {
                    Ok(new) => {
                        info!("{path} reloaded");
                        (config, first) = (new, false);
                    }
                    Err(failure) => error!("{failure}"),
                }
            }
        }
    }
}

fn modified(path: &Path) -> Option<SystemTime> {
    std::fs::metadata(path)
        .and_then(|file| file.modified())
        .ok()
}

/// Waits until a file's modification time differs from `read`.
async fn wait_until_modified(path: &Path, read: Option<SystemTime>) {
    while modified(path) == read {
        sleep(POLL_INTERVAL).await;
    }
}

/// Resolves the names in `config`, and returns the settings for this host's node.
async fn local_node(
    options: &Options,
    mut config: Config,
    addresses: &[IpAddr],
) -> Result<LocalNode, Obstacle> {
    if let Err(InvalidConfig { diagnostics }) = from_conf::resolve(&mut config).await {
        let lines: Vec<_> = diagnostics.iter().map(ToString::to_string).collect();
        // Other errors, such as a missing node id, may only follow from a missing address.
        let is_unresolved = diagnostics
            .iter()
            .any(|found| found.code == "unresolved-address");
        let obstacle = if is_unresolved {
            Obstacle::Unresolved
        } else {
            Obstacle::Refused
        };
        return Err(obstacle(lines.join("\n")));
    }
    let refused = |why: String| Obstacle::Refused(format!("{}: {why}", options.config.display()));
    let Some(node) = local_entry(options, &config, addresses) else {
        return Err(match (&options.name, options.nodeid) {
            (Some(name), _) => refused(format!("the nodelist has no node called {name}")),
            (None, Some(id)) => refused(format!("the nodelist has no node {id}")),
            (None, None) => Obstacle::NotListed,
        });
    };
    let me = node.id;
    let me = me.ok_or_else(|| refused(format!("node {} has no id", node.label())))?;
    let settings = from_conf::settings(&config, me).map_err(|error| refused(error.to_string()))?;
    Ok(LocalNode { settings, config })
}

/// Returns this host's entry: the one named by `--name` or `--nodeid`, or else the one that matches
/// its host name or addresses.
fn local_entry<'a>(
    options: &Options,
    config: &'a Config,
    addresses: &[IpAddr],
) -> Option<&'a ringwright_conf::Node> {
    if let Some(name) = &options.name {
        return config
            .nodes
            .iter()
            .find(|node| node.name.as_ref() == Some(name));
    }
    if let Some(id) = options.nodeid {
        return config.nodes.iter().find(|node| node.id == Some(NodeId(id)));
    }
    let hostname = crate::linux::hostname().unwrap_or_default();
    let resolve = |name: &str| {
        let found = (name, 0).to_socket_addrs().into_iter().flatten();
        found.map(|address| address.ip()).collect()
    };
    let found = config.local_node(&hostname, addresses, resolve);
    found.or_else(|| by_other_link(config, addresses))
}

/// Finds this host by an address of another link, since the first link's address may appear later.
fn by_other_link<'a>(
    config: &'a Config,
    addresses: &[IpAddr],
) -> Option<&'a ringwright_conf::Node> {
    let is_here = |text: &String| text.parse().is_ok_and(|ip| addresses.contains(&ip));
    let mut nodes = config.nodes.iter();
    nodes.find(|node| node.ring_addrs.values().any(is_here))
}

/// Returns the status of node `me` before it runs.
pub(super) fn initial_status(config: &Config, me: NodeId) -> Status {
    let node = config.nodes.iter().find(|node| node.id == Some(me));
    let address = node.and_then(|node| node.address);
    Status {
        node: me.0,
        name: node.map(ringwright_conf::Node::label).unwrap_or_default(),
        address: address.map_or_else(String::new, |address| address.to_string()),
        version: env!("CARGO_PKG_VERSION").into(),
        phase: "waiting".into(),
        quorate: config.quorum.provider.is_none(),
        notices: notices(config, me),
        ..Status::default()
    }
}

/// Returns votequorum's notices about its options, with their place in the file.
fn notices(config: &Config, me: NodeId) -> Vec<String> {
    if config.quorum.provider.is_none() {
        return Vec::new();
    }
    // Errors are reported when the node starts.
    let Ok((_, notices)) = Votequorum::new(me, &config.quorum_options()) else {
        return Vec::new();
    };
    let placed = notices.iter().map(|notice| match notice.keys().first() {
        Some(key) => {
            let place = config.span_of(key);
            format!("{}:{}:{}: {notice}", config.file, place.line, place.column)
        }
        None => notice.to_string(),
    });
    placed.collect()
}

/// Returns the cmap keys of corosync.conf, and the keys that the daemon adds for the local node.
/// Looking up users may wait for a directory service.
pub(super) fn keys(config: &Config, me: NodeId) -> Cmap {
    let own = config.nodes.iter().find(|node| node.id == Some(me));
    let position = own.map_or(0, |node| node.position);
    let position = u32::try_from(position).unwrap_or(u32::MAX);
    let block = u32::from(config.totem.block_unlisted_ips);
    let retransmits = config.totem.timing_keys.token_retransmits_before_loss_const;
    let retransmits = retransmits.filter(|&n| n != 0).unwrap_or(4);
    let added = [
        ("nodelist.local_node_pos", position),
        ("runtime.config.totem.block_unlisted_ips", block),
        (
            "runtime.config.totem.token_retransmits_before_loss_const",
            retransmits,
        ),
    ];
    let added = added.map(|(path, number)| (path.to_owned(), CmapValue::U32(number)));
    let file = config.cmap.iter();
    let file = file.map(|(path, entry)| (with_id(path), entry.value.clone()));
    file.chain(added).chain(knet_keys(config)).collect()
}

/// Returns knet's keys of `runtime.config.totem`. corosync 3.1.7 has them with every transport.
fn knet_keys(config: &Config) -> impl Iterator<Item = (String, CmapValue)> {
    let defaults = [
        ("knet_compression_level", CmapValue::I32(0)),
        ("knet_compression_model", CmapValue::Str("none".to_owned())),
        ("knet_compression_threshold", CmapValue::U32(0)),
        ("knet_mtu", CmapValue::U32(0)),
        ("knet_pmtud_interval", CmapValue::U32(30)),
    ];
    let common = defaults.map(|(key, default)| {
        let written = config.cmap.get(&format!("totem.{key}"));
        let written = written.map(|entry| entry.value.clone());
        let written = written.filter(|value| *value != CmapValue::U32(0));
        (key.to_owned(), written.unwrap_or(default))
    });
    let mut links = config.links();
    if links.is_empty() {
        links.push(config.link(0));
    }
    let timers = links.into_iter().flat_map(|link| {
        let timers = [
            ("interval", link.ping_interval),
            ("timeout", link.ping_timeout),
        ];
        timers.map(|(name, time)| {
            let millis = u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
            let key = format!("interface.{}.knet_ping_{name}", link.number);
            (key, CmapValue::U32(millis))
        })
    });
    let keys = common.into_iter().chain(timers);
    keys.map(|(key, value)| (format!("runtime.config.totem.{key}"), value))
}

/// Replaces the name of a user or group by its id, as corosync does: `uidgid.config.uid.root`
/// becomes `uidgid.config.uid.0`.
fn with_id(path: &str) -> String {
    let Some((kind, name)) = path
        .strip_prefix("uidgid.config.")
        .and_then(|rest| rest.split_once('.'))
    else {
        return path.to_owned();
    };
    if name.parse::<u32>().is_ok() {
        return path.to_owned();
    }
    let id = if kind == "uid" {
        User::from_name(name).map(|user| user.map(|user| user.uid.as_raw()))
    } else {
        Group::from_name(name).map(|group| group.map(|group| group.gid.as_raw()))
    };
    if let Ok(Some(id)) = id {
        return format!("uidgid.config.{kind}.{id}");
    }
    warn!("uidgid: \"{name}\" doesn't exist on this host and can't connect");
    path.to_owned()
}

#[cfg(test)]
mod tests {
    use super::with_id;

    #[test]
    fn names_of_users_and_groups_become_ids() {
        let ids = [
            ("uidgid.config.uid.root", "uidgid.config.uid.0"),
            ("uidgid.config.gid.root", "uidgid.config.gid.0"),
            ("uidgid.config.uid.17", "uidgid.config.uid.17"),
            ("uidgid.config.uid.no.such", "uidgid.config.uid.no.such"),
            ("totem.root", "totem.root"),
        ];
        for (path, key) in ids {
            assert_eq!(with_id(path), key);
        }
    }
}
