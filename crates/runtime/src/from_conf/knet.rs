//! Builds the [`KnetTransport`] from a corosync.conf with `transport: knet`: the links, their
//! timers, and the key.

use std::fs::File;
use std::io::{self, Read};
use std::net::IpAddr;
use std::path::Path;

use ringwright_conf::{Config, Crypto, KeySource};
use ringwright_node::unstable::LinkSettings;
use ringwright_node::unstable::knet::{self, Credentials, Key, Suite};
use ringwright_totem::NodeId;
use zeroize::Zeroizing;

use super::{ConfError, links_of};
use crate::{KnetTransport, Network, files};

/// Returns the transport of node `me`, and its address on the first link.
pub(super) fn links(config: &Config, me: NodeId) -> Result<(Network, IpAddr), ConfError> {
    // `resolve` has replaced the names on all other links by addresses. The addresses for the names
    // on link 0 are in the node entries.
    let resolved = |name: &str| {
        let mut nodes = config.nodes.iter();
        let node = nodes.find(|node| node.ring0_addr() == Some(name));
        node.and_then(|node| node.address).into_iter().collect()
    };
    let found = config.knet(resolved).map_err(|error| unusable(&error))?;
    let found = found.ok_or(ConfError::NotListed(me))?;
    let (links, own) = links_of(&found, me, config.totem.timing.token());
    let address = own.values().next().ok_or(ConfError::NotListed(me))?.ip();
    let credentials = found.crypto.as_ref().map(credentials).transpose()?;
    let knet = KnetTransport::new(LinkSettings::new(links, credentials), own)
        .map_err(|error| unusable(&error))?;
    Ok((Network::Knet(Box::new(knet)), address))
}

fn unusable(error: &impl ToString) -> ConfError {
    ConfError::Links(error.to_string())
}

/// Reads the key, and combines it with the cipher and the hash.
fn credentials(crypto: &Crypto) -> Result<Credentials, ConfError> {
    let cipher = crypto
        .cipher
        .as_str()
        .parse()
        .map_err(|error| unusable(&error))?;
    let hash = crypto
        .hash
        .as_str()
        .parse()
        .map_err(|error| unusable(&error))?;
    let key = match &crypto.key {
        KeySource::File(path) => read(path),
        KeySource::Text(Ok(key)) => Key::new(key.as_bytes()).map_err(|error| error.to_string()),
        KeySource::Text(Err(error)) => Err(format!("totem.key: {error}")),
    };
    Ok(Credentials {
        suite: Suite::new(cipher, hash).map_err(|error| unusable(&error))?,
        key: key.map_err(ConfError::Links)?,
    })
}

/// Reads a key file: only its first 4096 bytes are used, as in corosync.
fn read(path: &Path) -> Result<Key, String> {
    let failed = |error: &dyn ToString| {
        let (path, error) = (path.display(), error.to_string());
        format!(
            "the cluster's key {path}: {error}; copy the file from another node, or create one for all nodes with \
             `ringwright keygen`"
        )
    };
    let contents = || -> io::Result<Zeroizing<Vec<u8>>> {
        if let Some(mut bytes) = files::simulated_key(path) {
            bytes.truncate(knet::crypto::KEY_LEN_MAX);
            return Ok(Zeroizing::new(bytes));
        }
        let mut bytes = Zeroizing::new(Vec::with_capacity(knet::crypto::KEY_LEN_MAX));
        let max = u64::try_from(knet::crypto::KEY_LEN_MAX).unwrap_or(u64::MAX);
        File::open(path)?.take(max).read_to_end(&mut bytes)?;
        Ok(bytes)
    };
    let bytes = contents().map_err(|error| failed(&error))?;
    Key::new(&bytes).map_err(|error| failed(&error))
}
