//! Checks the guarantees of leadership and replication from the outside, using only what the
//! applications observe.
//!
//! Each replica's state is a list. Each command appends a unique number and returns its position,
//! so the positions order all commands. A history is then linearizable (Herlihy and Wing,
//! "Linearizability", 1990) if all replicas have the same numbers at the same positions, no command
//! gets a position before that of a command that was answered earlier, and no read misses such a
//! position.

use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_node::unstable::coordination::ReplicaId;

/// A guarantee that applications can rely on. An *item* is a leadership or a shard, and a *term* is
/// one period of owning it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Property {
    /// At no time do two applications validly own the same item.
    OneOwner,
    /// Each term of an item has a higher fencing token than the previous term, and no command of an
    /// earlier term is applied after a command of a later term.
    RisingTokens,
    /// Replicas agree, and every later command and read comes after each command that was
    /// acknowledged.
    NoWriteLost,
}

/// A leadership or a shard, by its fence's name.
type Item = Vec<u8>;

/// What is known of one replica's list.
#[derive(Clone, Debug, Default, Hash)]
struct Ledger {
    /// The longest list that any replica has had.
    list: Vec<u64>,
    /// The highest position that any application has been told of, in a reply or a read.
    known: u64,
    /// The highest fencing token among the commands in `list`.
    token: u64,
}

/// The items that one process owns, and its lease on them.
#[derive(Clone, Debug, Default, Hash)]
struct Owner {
    /// The owned items, by fencing token.
    items: VecMap<u64, Item>,
    /// The end of the process's lease, in true time.
    until: Duration,
}

/// Observes all applications of a cluster, and remembers the first violated [`Property`].
#[derive(Clone, Debug, Default, Hash)]
pub struct Judge {
    /// The lists, by replica.
    ledgers: VecMap<ReplicaId, Ledger>,
    /// The processes that run, by the numbers of their machines.
    owners: VecMap<u32, Owner>,
    /// The latest fencing token of each item.
    tokens: VecMap<Item, u64>,
    /// The token under which each command was issued, by the command's number from 1; 0 for a
    /// command without a fence.
    commands: Vec<u64>,
    /// The first property that was broken, and how.
    pub violation: Option<(Property, String)>,
    /// The number of terms that were won.
    pub terms: u64,
    /// The number of commands that were acknowledged.
    pub writes: u64,
    /// The number of replicas that have stopped because their disks were retired.
    pub retirements: u64,
}

impl Judge {
    fn fail(&mut self, property: Property, how: String) {
        self.violation.get_or_insert((property, how));
    }

    /// Returns the number of a new command that is issued under this fencing token. The token 0
    /// means that it has none.
    pub(super) fn new_command(&mut self, token: u64) -> u64 {
        self.commands.push(token);
        self.commands.len() as u64
    }

    /// Returns the highest position of a replica that any program was told of.
    pub(super) fn highest_known(&self, replica: ReplicaId) -> u64 {
        self.ledgers.get(&replica).map_or(0, |it| it.known)
    }

    /// Checks a machine's copy of a replica's list against all other copies. The entries from index
    /// `from` on are new.
    pub(super) fn on_list(&mut self, machine: u32, replica: ReplicaId, list: &[u64], from: usize) {
        for (at, &number) in list.iter().enumerate().skip(from) {
            let ledger = self.ledgers.entry(replica).or_default();
            if let Some(&other) = ledger.list.get(at) {
                if other != number {
                    let how = format!(
                        "machine {machine} has command {number} at position {}, in place of {other}",
                        at + 1
                    );
                    return self.fail(Property::NoWriteLost, how);
                }
                continue;
            }
            if ledger.list.contains(&number) {
                return self.fail(
                    Property::NoWriteLost,
                    format!("command {number} is applied twice"),
                );
            }
            ledger.list.push(number);
            let index = usize::try_from(number - 1).expect("commands are few");
            let (token, highest) = (self.commands.get(index).copied().unwrap_or(0), ledger.token);
            ledger.token = token.max(highest);
            if token != 0 && token < highest {
                return self.fail(
                    Property::RisingTokens,
                    format!("a command with token {token} follows one with {highest}"),
                );
            }
        }
    }

    /// Checks a reply or a read that shows `position` commands. It must show at least `least`,
    /// given what was acknowledged before the call began.
    pub(super) fn on_position(
        &mut self,
        machine: u32,
        replica: ReplicaId,
        position: u64,
        least: u64,
    ) {
        let ledger = self.ledgers.entry(replica).or_default();
        ledger.known = ledger.known.max(position);
        if position < least {
            self.fail(
                Property::NoWriteLost,
                format!(
                    "machine {machine} is told of position {position}, and not of {least} or more"
                ),
            );
        }
    }

    /// Records the violation that a replica has committed entries that the others lack.
    pub(super) fn on_divergence(&mut self, machine: u32) {
        self.fail(
            Property::NoWriteLost,
            format!("machine {machine} has committed entries that the others have lost"),
        );
    }

    /// Records that a machine has won an item, and checks that the fencing token has risen and that
    /// nobody else owns the item.
    pub(super) fn on_won(&mut self, now: Duration, machine: u32, item: Item, token: u64) {
        self.terms += 1;
        if let Some(last) = self
            .tokens
            .insert(item.clone(), token)
            .filter(|last| *last >= token)
        {
            self.fail(
                Property::RisingTokens,
                format!("machine {machine} wins token {token} after {last}"),
            );
        }
        self.owners
            .entry(machine)
            .or_default()
            .items
            .insert(token, item);
        self.check_owners(now, machine);
    }

    /// Records that a machine has lost the item with this fencing token.
    pub(super) fn on_lost(&mut self, machine: u32, token: u64) {
        self.owners.entry(machine).or_default().items.remove(&token);
    }

    /// Records that a machine's lease now ends at `until`, in true time.
    pub(super) fn on_lease(&mut self, now: Duration, machine: u32, until: Duration) {
        self.owners.entry(machine).or_default().until = until;
        self.check_owners(now, machine);
    }

    /// Records that a machine's process has ended, and owns nothing any more.
    pub fn on_end(&mut self, machine: u32) {
        self.owners.remove(&machine);
    }

    /// Checks that no other machine validly owns any of this machine's items. It is enough to call
    /// this when an item is won or a lease is extended, because only then can two terms begin to
    /// overlap.
    fn check_owners(&mut self, now: Duration, machine: u32) {
        let own = &self.owners[&machine];
        let shares_item = |other: &Owner| {
            other
                .items
                .values()
                .any(|item| own.items.values().any(|it| it == item))
        };
        let mut others = self
            .owners
            .iter()
            .filter(|(number, it)| **number != machine && it.until > now);
        if let Some((other, _)) = others.find(|(_, it)| own.until > now && shares_item(it)) {
            self.fail(
                Property::OneOwner,
                format!("machines {machine} and {other} own an item together at {now:?}"),
            );
        }
    }

    /// Returns the machine that validly owns an item of this group now, and its fencing token.
    pub fn owner(&self, now: Duration, group: &str) -> Option<(u32, u64)> {
        let mut valid = self.owners.iter().filter(|(_, it)| it.until > now);
        valid.find_map(|(machine, owner)| {
            let (token, _) = owner
                .items
                .iter()
                .find(|(_, item)| item.starts_with(group.as_bytes()))?;
            Some((*machine, *token))
        })
    }
}
