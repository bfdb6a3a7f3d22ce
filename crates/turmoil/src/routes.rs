//! Which host answers for each floating address, and which connections go to such an address.
//!
//! turmoil gives each host one address, and a client has no simulated machine. So
//! the table belongs to the simulation's thread, and the sockets translate the addresses.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ringwright_faults::Rng;

/// The way of a connection to a floating address.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Route {
    /// The floating address.
    pub(crate) address: IpAddr,
    /// The own address of the host that has accepted the connection.
    pub(crate) holder: IpAddr,
}

/// Where the packets of a [`Route`] go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reach {
    /// To the host that has the connection.
    Peer,
    /// No host has the address.
    Nobody,
    /// To another host, which answers with a reset.
    NextHolder,
}

/// The floating addresses of one simulation.
#[derive(Debug, Default)]
struct Table {
    /// The holders of each address, each with the end of its lease in simulated time. The last
    /// holder has announced the address last, so it gets the packets if several leases are valid.
    holders: BTreeMap<IpAddr, Vec<(IpAddr, Duration)>>,
    /// The connections to floating addresses by the client's socket; `None` after a reset.
    connections: BTreeMap<SocketAddr, Option<Route>>,
    /// The seed of the next connection.
    seed: u64,
}

impl Table {
    fn holder(&self, address: IpAddr, now: Duration) -> Option<IpAddr> {
        let mut holders = self.holders.get(&address)?.iter();
        Some(holders.rfind(|(_, until)| now < *until)?.0)
    }

    fn reach(&self, route: Route, now: Duration) -> Reach {
        match self.holder(route.address, now) {
            Some(holder) if holder == route.holder => Reach::Peer,
            Some(_) => Reach::NextHolder,
            None => Reach::Nobody,
        }
    }
}

thread_local! {
    /// The table of this thread's latest simulation.
    static TABLE: RefCell<Table> = RefCell::default();
}

fn now() -> Duration {
    turmoil::sim_elapsed().unwrap_or_default()
}

/// Begins a new simulation on this thread.
pub(crate) fn reset(seed: u64) {
    TABLE.set(Table {
        seed,
        ..Table::default()
    });
}

/// Returns the source of a new connection's choices.
pub(crate) fn new_rng() -> Rng {
    TABLE.with_borrow_mut(|table| {
        table.seed = Rng::new(table.seed).bits();
        Rng::new(!table.seed)
    })
}

/// Lets `host` answer for a floating address for so long from now.
pub(crate) fn hold(address: IpAddr, host: IpAddr, time: Duration) {
    let now = now();
    TABLE.with_borrow_mut(|table| {
        let holders = table.holders.entry(address).or_default();
        holders.retain(|(holder, until)| *holder != host || now < *until);
        match holders.iter_mut().find(|(holder, _)| *holder == host) {
            Some((_, until)) => *until = now + time,
            None if time.is_zero() => {}
            None => holders.push((host, now + time)),
        }
    });
}

/// Removes the addresses of a host that has lost power.
pub(crate) fn release_all(host: IpAddr) {
    TABLE.with_borrow_mut(|table| {
        for holders in table.holders.values_mut() {
            holders.retain(|(holder, _)| *holder != host);
        }
    });
}

/// Returns true if a node has declared this floating address.
pub(crate) fn is_floating(address: IpAddr) -> bool {
    TABLE.with_borrow(|table| table.holders.contains_key(&address))
}

/// Returns true if `host` has this floating address, even beside another host.
pub(crate) fn holds(host: IpAddr, address: IpAddr) -> bool {
    TABLE.with_borrow(|table| {
        let mut holders = table.holders.get(&address).into_iter().flatten();
        holders.any(|(holder, until)| *holder == host && now() < *until)
    })
}

/// Returns the own address of the host that gets the packets for a floating address.
pub(crate) fn holder(address: IpAddr) -> Option<IpAddr> {
    TABLE.with_borrow(|table| table.holder(address, now()))
}

/// Notes that `client` has opened a connection; `route` is `None` for a host's own address.
pub(crate) fn open(client: SocketAddr, route: Option<Route>) {
    TABLE.with_borrow_mut(|table| match route {
        Some(_) => table.connections.insert(client, route),
        // The port may have had another connection before.
        None => table.connections.remove(&client),
    });
}

/// Returns where the packets of a client's connection go now; `None` if it has been reset.
pub(crate) fn reach(client: SocketAddr) -> Option<Reach> {
    TABLE.with_borrow(|table| {
        let route = (*table.connections.get(&client)?)?;
        Some(table.reach(route, now()))
    })
}

/// Returns where a segment from this socket goes if it is transmitted at `now`. If it goes to the
/// next holder, its connection is reset.
pub(crate) fn transmit(from: SocketAddr, now: Duration) -> Reach {
    TABLE.with_borrow_mut(|table| {
        let reach = match table.connections.get(&from) {
            None => Reach::Peer,
            Some(None) => Reach::NextHolder,
            Some(Some(route)) => table.reach(*route, now),
        };
        if reach == Reach::NextHolder {
            table.connections.insert(from, None);
        }
        reach
    })
}
