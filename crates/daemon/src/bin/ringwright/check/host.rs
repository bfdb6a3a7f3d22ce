//! Collects facts about this machine for `ringwright check --local`: its name, its addresses, its
//! key files, and what names resolve to.
//!
//! The rules do no IO themselves, so they get these facts as input.

use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::path::Path;

use ringwright_conf::KeySource;
use ringwright_conf::lint::{ClusterConfigs, KeyFile, LocalHost};
use ringwright_conf::term::key_file;

/// Returns this machine's name and addresses, and which of the configured log directories it lacks.
pub(super) fn local_host(cluster: &ClusterConfigs) -> io::Result<LocalHost> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let interfaces = runtime.block_on(ringwright_runtime::linux::follow())?;
    let addresses = interfaces.borrow().usable_addresses();
    Ok(LocalHost {
        name: ringwright_daemon::linux::hostname()?,
        addresses,
        missing_dirs: cluster
            .log_dirs()
            .filter(|folder| !Path::new(folder).is_dir())
            .map(str::to_owned)
            .collect(),
    })
}

/// Returns the key file of each configuration on this machine.
pub(super) fn keys(cluster: &ClusterConfigs) -> Vec<Option<KeyFile>> {
    let sources = cluster.files().iter().map(|file| file.config.key_source());
    let keys = sources.map(|source| match source {
        KeySource::File(path) => key_file(&path),
        KeySource::Text(_) => None,
    });
    keys.collect()
}

/// Queries the system's resolver: /etc/hosts and the configured sources.
pub(super) fn addresses_of(name: &str) -> Vec<IpAddr> {
    let Ok(found) = (name, 0).to_socket_addrs() else {
        return Vec::new();
    };
    found.map(|address| address.ip()).collect()
}
