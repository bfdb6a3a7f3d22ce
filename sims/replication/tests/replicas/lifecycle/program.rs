//! The releases of the program whose life the search simulates, and the record of what its clients
//! were told.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::rc::Rc;
use std::time::Duration;

use ringwright::NodeId;
use ringwright::replication::{
    OldSnapshot, OpenError, ReadError, Replica, ReplicatedNode, StateMachine,
};
use ringwright::{BuildError, Ended, Node};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

/// The path to which each host writes its backups, and from which it restores.
pub(super) const BACKUP: &str = "/backup";
/// The id of a peer that operators add and remove, and that never runs.
const GHOST: u32 = 9;
/// How often the program looks for the operator's orders.
const POLL: Duration = Duration::from_millis(50);

/// A release of the program.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Release {
    /// Has version 0 of the state.
    #[default]
    First,
    /// Has the same version, but panics on some commands that the other releases apply.
    Broken,
    /// Has version 1, whose new field depends on where the state was migrated.
    Second,
}

/// A list of numbers.
#[derive(Default, Serialize, Deserialize)]
struct Book<const VERSION: u32, const PANICS: bool> {
    /// The numbers in the order of their commands.
    numbers: Vec<u64>,
    /// The number of commands since the migration; always 0 in version 0.
    counted: u32,
}

impl<const VERSION: u32, const PANICS: bool> StateMachine for Book<VERSION, PANICS> {
    /// A number, and padding that fills disks.
    type Command = (u64, String);
    type Reply = usize;

    const VERSION: u32 = VERSION;

    fn apply(&mut self, (number, _): Self::Command) -> usize {
        if PANICS && number % 5 == 0 {
            // Unlike `panic!`, this prints nothing.
            std::panic::resume_unwind(Box::new("a bug of this release"));
        }
        self.counted += VERSION;
        self.numbers.push(number);
        self.numbers.len()
    }

    fn migrate(earlier: OldSnapshot<'_>) -> io::Result<Self> {
        if earlier.version() < VERSION {
            earlier.read()
        } else {
            Err(earlier.unknown())
        }
    }
}

/// The operator's orders for one host, and what the host has last seen.
#[derive(Debug, Default)]
pub(super) struct Host {
    /// The release for the next start.
    pub(super) release: Release,
    /// True if the program doesn't declare its replica at the next start.
    pub(super) is_undeclared: bool,
    /// The number of the directory for the next start.
    pub(super) volume: u32,
    /// The number of the directory to go on with if the present directory turns out to be retired.
    pub(super) spare_volume: Option<u32>,
    /// An order to add the ghost peer (true) or to remove it, until a call has succeeded.
    pub(super) ghost_order: Option<bool>,
    /// True if the node's last `Members::peers` had the ghost peer.
    pub(super) has_ghost: bool,
    /// True until the program has begun a backup.
    pub(super) wants_backup: bool,
    /// The result of the last linearizable read: the length of the list, and the count since the
    /// migration.
    pub(super) read: Option<(usize, u32)>,
    /// The longest list that a local read has shown.
    pub(super) peeked: usize,
    /// The node's last `Peers::voters`.
    pub(super) voters: BTreeSet<u32>,
    /// The last error of a start or a call.
    pub(super) error: String,
}

impl Host {
    /// Returns the directory for the next start.
    pub(super) fn directory(&self) -> String {
        format!("/data-{}", self.volume)
    }
}

/// What the operator and the programs on all hosts share.
#[derive(Debug, Default)]
pub(super) struct Shared {
    /// The hosts by their node ids.
    pub(super) hosts: BTreeMap<u32, Host>,
    /// The list of peers for the next start.
    pub(super) peers: BTreeSet<u32>,
    /// True from a start with empty disks until the cluster is founded.
    pub(super) wants_founding: bool,
    /// The peer that is to be removed.
    pub(super) leaving: Option<u32>,
    /// True once the cluster has been restored. The setting then stays in place.
    pub(super) restores: bool,
    /// True while the clients write nothing.
    pub(super) is_quiet: bool,
    /// The number of bytes of padding in each command.
    pub(super) padding: usize,
    /// The last number that was sent.
    pub(super) last_number: u64,
    /// Each acknowledged number, by its position in the list.
    pub(super) acknowledged: BTreeMap<usize, u64>,
    /// The numbers that were acknowledged in the present step of the simulation.
    pub(super) just_acknowledged: Vec<u64>,
    /// The last number of the list at each index that a read has returned. A restore doesn't clear
    /// this table.
    pub(super) indexed: BTreeMap<u64, Option<u64>>,
    /// The host of the last backup, and the highest position that was acknowledged before that
    /// backup began.
    pub(super) backup: Option<(u32, usize)>,
    /// The violations so far.
    pub(super) mistakes: BTreeSet<&'static str>,
}

impl Shared {
    pub(super) fn host(&mut self, id: u32) -> &mut Host {
        self.hosts.entry(id).or_default()
    }

    /// Returns the highest position that was acknowledged.
    pub(super) fn highest(&self) -> usize {
        self.acknowledged.keys().last().copied().unwrap_or(0)
    }

    pub(super) fn expect(&mut self, holds: bool, mistake: &'static str) {
        self.mistakes.extend((!holds).then_some(mistake));
    }
}

/// The program on one host.
pub(super) struct Program {
    /// The node's id.
    pub(super) me: u32,
    /// The orders and the observations.
    pub(super) shared: Rc<RefCell<Shared>>,
}

impl Program {
    fn host<T>(&self, access: impl FnOnce(&mut Host) -> T) -> T {
        access(self.shared.borrow_mut().host(self.me))
    }

    /// Returns the value of a result, or records its error.
    fn checked<T>(&self, result: Result<T, impl ToString>) -> Option<T> {
        result
            .map_err(|error| self.host(|it| it.error = error.to_string()))
            .ok()
    }

    /// Runs like a service that is started again after an error.
    pub(super) async fn run(self) -> turmoil::Result {
        loop {
            let mut peers = self.shared.borrow().peers.clone();
            peers.insert(self.me);
            let builder = Node::builder(self.me)
                .replication()
                .key([7; 32])
                .bootstrap_on_request();
            let started = builder
                .store(self.host(|host| host.directory()))
                .peers(peers.into_iter().map(|id| (id, super::name(id))))
                .start()
                .await;
            let ended = match started {
                Ok(node) => tokio::select! {
                    biased;
                    ended = node.ended() => Some(ended),
                    () = self.change_peers(&node) => None,
                    () = self.change_ghost(&node) => None,
                    ended = self.run_release(&node) => ended,
                },
                Err(BuildError::Ended(_, ended)) => Some(ended),
                Err(error) => self.checked(Err(error)),
            };
            if ended == Some(Ended::Retired) {
                self.host(|host| host.volume = host.spare_volume.take().unwrap_or(host.volume));
            }
            sleep(POLL * 10).await;
        }
    }

    /// Tells the cluster of the operator's changes to the list of peers.
    async fn change_peers(&self, node: &ReplicatedNode) {
        let members = node.watch_peers();
        loop {
            sleep(POLL).await;
            let (known, leaving) = (members.borrow().clone(), self.shared.borrow().leaving);
            self.host(|host| {
                (host.voters, host.has_ghost) = (
                    known.voters.iter().map(|id| id.0).collect(),
                    known.addresses.contains_key(&NodeId(GHOST)),
                );
            });
            let newest = *self.shared.borrow().peers.last().unwrap();
            if self.shared.borrow().wants_founding && self.me == newest {
                self.checked(node.bootstrap().await);
                self.shared.borrow_mut().wants_founding = false;
            } else if known.has_majority && !known.addresses.contains_key(&NodeId(newest)) {
                let _ = timeout(POLL * 10, node.add_peer(newest, super::name(newest))).await;
            } else if let Some(old) = leaving
                && let Ok(Ok(())) = timeout(POLL * 40, node.remove_peer(old)).await
            {
                self.shared.borrow_mut().leaving.take_if(|it| *it == old);
            }
        }
    }

    /// Carries out the orders about the ghost peer. The call is dropped as soon as its order is
    /// gone.
    async fn change_ghost(&self, node: &ReplicatedNode) {
        let order = || self.host(|host| host.ghost_order);
        let until = async |is_over: &dyn Fn() -> bool| {
            while !is_over() {
                sleep(POLL).await;
            }
        };
        loop {
            until(&|| order().is_some()).await;
            let adds = order();
            let is_withdrawn = || order() != adds;
            let result = tokio::select! {
                biased;
                () = until(&is_withdrawn) => continue,
                result = node.add_peer(GHOST, super::name(GHOST)), if adds == Some(true) => result,
                result = node.remove_peer(GHOST), if adds == Some(false) => result,
            };
            if self.checked(result).is_some() {
                self.host(|host| host.ghost_order.take_if(|order| Some(*order) == adds));
            }
            sleep(POLL).await;
        }
    }

    /// Runs the release's work. Returns why its replica has ended, if the replica says so.
    async fn run_release(&self, node: &ReplicatedNode) -> Option<Ended> {
        match self.host(|host| (host.is_undeclared, host.release)) {
            (true, _) => std::future::pending().await,
            (_, Release::First) => self.use_book::<0, false>(node).await,
            (_, Release::Broken) => self.use_book::<0, true>(node).await,
            (_, Release::Second) => self.use_book::<1, false>(node).await,
        }
    }

    /// Declares the replica, and uses it until it ends.
    async fn use_book<const V: u32, const P: bool>(&self, node: &ReplicatedNode) -> Option<Ended> {
        let mut opening = node.replica("book", Book::<V, P>::default());
        if self.shared.borrow().restores {
            opening = opening.restore(BACKUP);
        }
        let book = match opening.await {
            Err(OpenError::Ended(_, ended)) => return Some(ended),
            opened => self.checked(opened)?,
        };
        tokio::select! {
            biased;
            ended = self.read_local(&book) => Some(ended),
            () = self.write(&book) => None,
            () = self.read(&book) => None,
            () = self.back_up(&book) => None,
        }
    }

    /// Checks local reads until the replica ends, and returns the reason.
    async fn read_local<const V: u32, const P: bool>(&self, book: &Replica<Book<V, P>>) -> Ended {
        loop {
            match timeout(POLL, book.read_local(|it| it.numbers.len())).await {
                Ok(Ok(len)) => {
                    let before = self.host(|it| std::mem::replace(&mut it.peeked, len));
                    self.shared
                        .borrow_mut()
                        .expect(len >= before, "a local read goes back");
                }
                Ok(Err(ReadError::Ended(ended))) => return ended,
                _ => {}
            }
            sleep(POLL).await;
        }
    }

    async fn write<const V: u32, const P: bool>(&self, book: &Replica<Book<V, P>>) {
        loop {
            sleep(POLL * (2 + self.me)).await;
            let (number, padding) = match &mut *self.shared.borrow_mut() {
                Shared { is_quiet: true, .. } => continue,
                shared => {
                    shared.last_number += 1;
                    (shared.last_number, "x".repeat(shared.padding))
                }
            };
            if let Some(position) = self.checked(book.apply((number, padding)).await) {
                let mut shared = self.shared.borrow_mut();
                shared.just_acknowledged.push(number);
                let is_free = shared.acknowledged.insert(position, number).is_none();
                shared.expect(is_free, "an acknowledged command is lost");
            }
        }
    }

    async fn read<const V: u32, const P: bool>(&self, book: &Replica<Book<V, P>>) {
        loop {
            sleep(POLL * 5).await;
            let highest = self.shared.borrow().highest();
            let read = book
                .read_indexed(|it| (it.numbers.clone(), it.counted))
                .await;
            let Some((index, (numbers, counted))) = self.checked(read) else {
                continue;
            };
            let shared = &mut *self.shared.borrow_mut();
            let has_all = shared
                .acknowledged
                .range(..=highest)
                .all(|(position, number)| numbers.get(position - 1) == Some(number));
            shared.expect(has_all, "an acknowledged command is lost");
            let last = numbers.last().copied();
            let is_same = *shared.indexed.entry(index).or_insert(last) == last;
            shared.expect(is_same, "an index has two meanings");
            shared.host(self.me).read = Some((numbers.len(), counted));
        }
    }

    async fn back_up<const V: u32, const P: bool>(&self, book: &Replica<Book<V, P>>) {
        loop {
            let highest = self.shared.borrow().highest();
            if self.host(|it| std::mem::take(&mut it.wants_backup))
                && let Some(index) = self.checked(book.backup(BACKUP).await)
            {
                let mut shared = self.shared.borrow_mut();
                shared.expect(
                    index >= highest as u64,
                    "a backup lacks acknowledged commands",
                );
                shared.backup = Some((self.me, highest));
            }
            sleep(POLL).await;
        }
    }
}
