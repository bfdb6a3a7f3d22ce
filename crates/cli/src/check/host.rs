//! This machine: its name, its addresses, and name resolution.

use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::path::Path;

use ringwright_config::KeySource;
use ringwright_config::lint::{Cluster, Host, KeyFile};
use ringwright_term::key_file;

/// Queries the kernel.
pub(super) fn this(cluster: &Cluster) -> io::Result<Host> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let interfaces = runtime.block_on(ringwright_linux::follow())?;
    let addresses = interfaces.borrow().usable_addresses();
    Ok(Host {
        name: ringwright_linux::hostname()?,
        addresses,
        missing_dirs: cluster
            .log_dirs()
            .filter(|folder| !Path::new(folder).is_dir())
            .map(str::to_owned)
            .collect(),
    })
}

/// Returns the key file of each configuration on this machine.
pub(super) fn keys(cluster: &Cluster) -> Vec<Option<KeyFile>> {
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
