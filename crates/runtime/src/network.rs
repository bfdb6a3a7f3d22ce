//! [`Network`], the choice between corosync's transports.

use std::net::IpAddr;

use ringwright_node::unstable::knet::Credentials;
use tokio::sync::watch;

use crate::{KnetTransport, Udp};

/// One of corosync's transports.
#[derive(Clone, Debug)]
pub enum Network<T = Udp> {
    /// `udpu` or `udp`, or another [`Transport`](crate::Transport) for the ring's bare frames.
    Udp(T),
    /// `knet`.
    Knet(Box<KnetTransport>),
}

impl Network {
    /// Monitors this node's addresses, on tokio's current runtime: `watch` reports for an address
    /// whether it is on this machine. Returns a channel for [`Launch::start`](crate::Launch::start)
    /// that reports whether any of them is.
    pub fn monitor_addresses(
        &mut self,
        watch: impl Fn(IpAddr) -> watch::Receiver<bool> + Send + Sync + 'static,
    ) -> watch::Receiver<bool> {
        match self {
            Self::Udp(udp) => match udp.nodes.iter().find(|(id, _)| *id == udp.me) {
                Some((_, address)) => watch(*address),
                // Binding reports the missing address.
                None => watch::channel(true).1,
            },
            Self::Knet(knet) => knet.monitor_addresses(watch),
        }
    }

    /// Returns the argument of [`NodeHandle::reconfigure`](crate::NodeHandle::reconfigure). `udpu`
    /// and `udp` need none, because the node's configuration has all their settings.
    #[must_use]
    pub fn into_knet(self) -> Option<Box<KnetTransport>> {
        match self {
            Self::Udp(_) => None,
            Self::Knet(knet) => Some(knet),
        }
    }

    /// Returns the key, cipher and hash; `None` for clear text.
    #[must_use]
    pub fn credentials(&self) -> Option<&Credentials> {
        match self {
            Self::Udp(_) => None,
            Self::Knet(knet) => knet.links.credentials.as_ref(),
        }
    }
}
