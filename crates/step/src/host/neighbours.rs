//! A machine's neighbour (ARP) table, which maps each address to the host that answered for it.
//!
//! It matters when two hosts have the same address: the sender keeps using the host that answered
//! first.

use std::net::IpAddr;
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_totem::{Instant, NodeId};

/// The host that answers for an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    /// A machine of the cluster.
    Machine(NodeId),
    /// A machine outside the cluster, without a listening socket.
    Outside,
}

/// Time for which Linux keeps sending to an owner that doesn't answer before it resolves the
/// address again: `delay_first_probe_time`, 5 s, and three probes a second apart.
const ENTRY_TIMEOUT: Duration = Duration::from_secs(8);

/// The neighbour table of one machine.
#[derive(Clone, Debug, Default)]
pub(super) struct Neighbours(VecMap<IpAddr, Entry>);

/// What a machine knows about one address.
#[derive(Clone, Copy, Debug)]
struct Entry {
    /// The host that answered for the address.
    owner: Owner,
    /// Since when the owner hasn't answered; `None` while it does.
    silent: Option<Instant>,
}

impl Neighbours {
    pub(super) fn forget(&mut self) {
        self.0.clear();
    }

    pub(super) fn learn(&mut self, address: IpAddr, owner: Owner) {
        let silent = None;
        self.0.insert(address, Entry { owner, silent });
    }

    /// Returns the machine that owns an address, if it answered when it was last used.
    pub(super) fn answering_owner(&self, address: IpAddr) -> Option<NodeId> {
        match self.0.get(&address)? {
            Entry {
                owner: Owner::Machine(node),
                silent: None,
            } => Some(*node),
            _ => None,
        }
    }

    /// Returns the known owner, unless it has timed out.
    pub(super) fn known_owner(
        &mut self,
        now: Instant,
        address: IpAddr,
        answers: impl FnOnce(Owner) -> bool,
    ) -> Option<Owner> {
        let entry = self.0.get_mut(&address)?;
        if answers(entry.owner) {
            entry.silent = None;
        } else {
            let since = *entry.silent.get_or_insert(now);
            if now.since(since) >= ENTRY_TIMEOUT {
                self.0.remove(&address);
                return None;
            }
        }
        Some(entry.owner)
    }
}
