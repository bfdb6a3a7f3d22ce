//! The UDP sockets of this node's knet links, one for each link.
//!
//! A socket is bound while its address is on the machine, and replaced if it fails. `LinkSockets`
//! reads from and writes to these sockets.

use std::collections::BTreeMap;
use std::future::pending;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use ringwright_node::unstable::knet::LINKS_MAX;
use tokio::time::Instant;
use tracing::{info, warn};

use super::addresses::AddressStates;
use crate::udp::echo::Echo;
use crate::udp::port::Port;
use crate::{Counters, watch};

/// The time before a failed socket is replaced. It is short, so that the peers don't notice.
const RETRY_FIRST: Duration = Duration::from_millis(100);
/// The time between two attempts to bind a socket.
const RETRY: Duration = Duration::from_secs(1);

/// This node's end of one link.
#[derive(Debug, Default)]
pub(super) struct LinkEnd {
    /// The link's socket; `None` while its address is absent or binding fails.
    pub(super) port: Option<Port>,
    /// Pings other hosts from this link's address.
    pub(super) echo: Echo,
    /// This node's configured address on the link, whether or not it is present.
    pub(super) address: Option<SocketAddr>,
    /// True if a failure to bind was logged, so that further failures aren't.
    is_failed: bool,
}

impl LinkEnd {
    /// Waits for a datagram, an error report or an answer to a ping.
    async fn ready(&self) {
        tokio::select! {
            biased;
            () = port_ready(self.port.as_ref()) => {}
            () = self.echo.ready() => {}
        }
    }
}

async fn port_ready(port: Option<&Port>) {
    match port {
        // An error is ignored here, because the next receive returns it again.
        Some(port) => port.ready().await.unwrap_or_default(),
        None => pending().await,
    }
}

/// The sockets of all links. Each is closed while its address is absent.
#[derive(Debug)]
pub(super) struct Ports {
    /// This node's end of each link, by link number.
    pub(super) ends: [LinkEnd; LINKS_MAX],
    /// Reports whether each link's address is present.
    states: watch::Receiver<AddressStates>,
    /// The states of the addresses at the last update.
    seen: AddressStates,
    /// The socket that the program has given for link 0. That socket keeps its port, so it is also
    /// used again after a failure.
    given: Option<UdpSocket>,
    retry: Option<Instant>,
    /// The counters of closed sockets.
    counters: Counters,
}

impl Ports {
    /// Binds a socket for each address that is present. Fails if none can be bound. Link 0 uses the
    /// socket `given`, unless it is `None`.
    pub(super) fn bind(
        own: &BTreeMap<u8, SocketAddr>,
        mut states: watch::Receiver<AddressStates>,
        given: Option<&UdpSocket>,
    ) -> io::Result<Self> {
        let seen = *states.borrow_and_update();
        let mut ports = Self {
            ends: Default::default(),
            states,
            seen,
            given: given.map(UdpSocket::try_clone).transpose()?,
            retry: None,
            counters: Counters::default(),
        };
        let mut failed = Vec::new();
        for (&link, &address) in own {
            ports.ends[usize::from(link)].address = Some(address);
            if let Err(error) = ports.try_open(link) {
                failed.push((link, error));
            }
        }
        // One working link is enough for the node to start. The other links are retried in the
        // background.
        if ports.ends.iter().all(|end| end.port.is_none()) {
            let first = failed.into_iter().next();
            return Err(first.map_or_else(
                || io::ErrorKind::AddrNotAvailable.into(),
                |(_, error)| error,
            ));
        }
        for (link, error) in failed {
            ports.retry_later(link, &error);
        }
        Ok(ports)
    }

    /// Rebinds the socket of a link if its address is present. Retries later on failure.
    fn open(&mut self, link: u8) {
        if let Err(error) = self.try_open(link) {
            self.retry_later(link, &error);
        }
    }

    fn retry_later(&mut self, link: u8, error: &io::Error) {
        let end = &mut self.ends[usize::from(link)];
        if !std::mem::replace(&mut end.is_failed, true) {
            warn!("cannot bind link {link}: {error}; retrying");
        }
        self.retry = Some(Instant::now() + RETRY);
    }

    fn try_open(&mut self, link: u8) -> io::Result<()> {
        let index = usize::from(link);
        self.close(link);
        let end = &mut self.ends[index];
        let Some(address) = end.address.filter(|_| self.seen[index].is_present) else {
            return Ok(());
        };
        end.port = Some(match self.given.as_ref().filter(|_| link == 0) {
            Some(socket) => Port::adopt_unfragmented(socket)?,
            None => Port::bind_unfragmented(address)?,
        });
        end.is_failed = false;
        info!("link {link} is bound to {address}");
        Ok(())
    }

    fn close(&mut self, link: u8) {
        let end = &mut self.ends[usize::from(link)];
        // The ICMP socket is bound to the link's address too, so it is closed with the link's
        // socket.
        end.echo = Echo::default();
        if let Some(port) = end.port.take() {
            self.counters += port.counters;
        }
    }

    /// Closes a failed socket, and binds a new one soon.
    pub(super) fn fail(&mut self, link: u8, error: &io::Error) {
        warn!("the socket of link {link} failed: {error}; binding a new one");
        self.close(link);
        self.retry = Some(Instant::now() + RETRY_FIRST);
    }

    /// Changes this node's addresses. Sockets whose address stays are kept. Returns the links whose
    /// address changed.
    pub(super) fn set_addresses(&mut self, own: &BTreeMap<u8, SocketAddr>) -> Vec<u8> {
        let mut lost = Vec::new();
        for link in links() {
            let address = own.get(&link).copied();
            let end = &mut self.ends[usize::from(link)];
            if end.address != address {
                end.address = address;
                lost.push(link);
                self.open(link);
            }
        }
        lost
    }

    /// Binds and closes sockets as addresses appear and disappear. Returns the links whose address
    /// changed.
    pub(super) fn update(&mut self) -> Vec<u8> {
        let mut lost = Vec::new();
        let before = self.seen;
        // An error means that the sender is gone, so the states won't change any more.
        if self.states.has_changed().unwrap_or(false) {
            self.seen = *self.states.borrow_and_update();
        }
        let is_due = self.retry.is_some_and(|at| at <= Instant::now());
        if is_due {
            self.retry = None;
        }
        for link in links() {
            let index = usize::from(link);
            let (was, is) = (before[index], self.seen[index]);
            let end = &self.ends[index];
            if was != is {
                if end.port.is_some() && !is.is_present {
                    warn!("link {link} has lost its address, or its carrier");
                }
                lost.push(link);
            }
            if was != is || is_due && end.port.is_none() {
                self.open(link);
            }
        }
        lost
    }

    /// Waits until a socket is ready, an address changes, or binding is to be retried.
    pub(super) async fn ready(&mut self) {
        // Most nodes have one link, and polling the others would cost time in each turn.
        let [e0, e1, e2, e3, e4, e5, e6, e7] = &self.ends;
        tokio::select! {
            biased;
            () = e0.ready(), if e0.address.is_some() => {}
            () = e1.ready(), if e1.address.is_some() => {}
            () = e2.ready(), if e2.address.is_some() => {}
            () = e3.ready(), if e3.address.is_some() => {}
            () = e4.ready(), if e4.address.is_some() => {}
            () = e5.ready(), if e5.address.is_some() => {}
            () = e6.ready(), if e6.address.is_some() => {}
            () = e7.ready(), if e7.address.is_some() => {}
            () = changed(&mut self.states) => {}
            () = sleep_until(self.retry) => {}
        }
    }

    pub(super) fn counters(&self) -> Counters {
        let mut counters = self.counters;
        for port in self.ends.iter().filter_map(|end| end.port.as_ref()) {
            counters += port.counters;
        }
        counters
    }
}

async fn sleep_until(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => tokio::time::sleep_until(deadline).await,
        None => pending().await,
    }
}

/// Waits until the state of an address changes.
async fn changed(states: &mut watch::Receiver<AddressStates>) {
    if states.changed().await.is_err() {
        pending::<()>().await;
    }
    // The value is marked as unseen again, because `Ports::update` still has to read it.
    states.mark_changed();
}

/// Returns the numbers of all possible links.
pub(super) fn links() -> std::ops::Range<u8> {
    0..u8::try_from(LINKS_MAX).expect("LINKS_MAX is 8")
}
