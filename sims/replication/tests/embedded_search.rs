//! The general search for embedded nodes: a program with a leader, shards and a replica, under
//! every kind of fault.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use ringwright::Node;
use ringwright::NodeId;
use ringwright::replication::{OpenError, Replica, ReplicatedNode};
use ringwright_turmoil::{FaultKind, Roster, Search, Trial, shutdown_signal};
use tokio::time::{sleep, timeout};
use turmoil::Sim;

use crate::ledger::{Audit, Command, Ledger, now};

/// The longest time without progress on a healthy host, if the network and the disks are fast.
const STANDSTILL_MAX: Duration = Duration::from_secs(12);
/// The token rotations that are added to that limit, enough for two new rings and terms.
const ROTATIONS: u32 = 40;
/// The disk syncs that are added to that limit.
const SYNCS: u32 = 20;

/// What the applications have observed, for the checks.
#[derive(Debug, Default)]
struct Observations {
    /// Each acknowledged command: its number, its host, and the time from its call to its reply.
    issued: Vec<(u64, String, Range<Duration>)>,
    /// The moments at which a host has found that it leads.
    led: Vec<(Duration, String)>,
    /// For the leadership (`None`) and each shard: its latest fencing token, its host, and when
    /// that host last found its lease valid.
    terms: BTreeMap<Option<u8>, (u64, String, Duration)>,
    /// The first violation that was found.
    mistake: Option<String>,
    /// The number of processes that were started.
    processes: u64,
    /// True once the operator has founded the cluster.
    is_founded: bool,
    /// The hosts whose replicas have had their votes, each with the last number of voters.
    voting: BTreeMap<String, usize>,
    /// What the applications have observed of retries, changes and the agreed time.
    audit: Rc<RefCell<Audit>>,
}

fn id(name: &str) -> u32 {
    name[1..].parse().unwrap()
}

#[derive(Clone)]
struct Program {
    name: String,
    roster: Roster,
    load: usize,
    /// True if the cluster has grown from node 1, whose list still has no other node.
    has_lone_founder: bool,
    /// True if the program gives up calls after a while, and node 1 drops its candidacies
    /// permanently.
    drops_futures: bool,
    notes: Rc<RefCell<Observations>>,
}

impl Program {
    /// Runs like a service that is started again a second after an error.
    async fn serve(self) -> turmoil::Result {
        loop {
            let mut names = self.roster.names();
            if self.has_lone_founder && self.name == "n1" {
                names.truncate(1);
            }
            let peers = names.iter().map(|it| (id(it), it));
            let builder = Node::builder(id(&self.name))
                .replication()
                .peers(peers)
                .key([7; 32])
                .store("/data");
            if let Ok(node) = builder.start().await {
                tokio::select! {
                    biased;
                    () = shutdown_signal() => {
                        node.shutdown().await;
                        return Ok(());
                    }
                    () = self.use_ledger(&node) => {}
                    _ = self.own(&node) => {}
                    _ = self.operate(&node) => {}
                }
                node.shutdown().await;
            }
            sleep(Duration::from_secs(1)).await;
        }
    }

    async fn use_ledger(&self, node: &ReplicatedNode) {
        // The backup only exists after the first command, and the setting stays in place from then
        // on. The history is short, so that readers fall behind.
        let open = || node.replica("ledger", Ledger::new(self.load)).history(2000);
        let opening = open();
        let has_backup = self
            .notes
            .borrow()
            .issued
            .iter()
            .any(|(_, by, _)| *by == self.name);
        let opening = if has_backup {
            opening.restore("/backup")
        } else {
            opening
        };
        let ledger = match opening.await {
            Ok(ledger) => ledger,
            // A fault may damage the backup too, which is an error of the operator's.
            Err(OpenError::Store(..)) if has_backup => {
                let Ok(ledger) = open().await else {
                    return;
                };
                ledger
            }
            Err(_) => return,
        };
        let audit = self.notes.borrow().audit.clone();
        tokio::join!(
            biased;
            self.count(&ledger, !has_backup && self.load == 0),
            Audit::repeat_requests(&audit, &ledger),
            Audit::follow_changes(&audit, &ledger),
        );
    }

    async fn count(&self, ledger: &Replica<Ledger>, mut needs_backup: bool) {
        for turn in 0.. {
            let called = now();
            let is_dropped = self.drops_futures && turn % 3 == 1;
            let patience = if is_dropped {
                Duration::from_millis(turn % 7)
            } else {
                Duration::from_hours(1)
            };
            if let Ok(Ok(number)) = timeout(patience, ledger.apply(Command::Count(called))).await {
                let entry = (number, self.name.clone(), called..now());
                self.notes.borrow_mut().issued.push(entry);
                if let Some(status) = ledger.status().await.ok().filter(|it| it.has_vote) {
                    self.notes
                        .borrow_mut()
                        .voting
                        .insert(self.name.clone(), status.voters.len());
                }
                if std::mem::take(&mut needs_backup) {
                    let ledger = ledger.clone();
                    ringwright::spawn(async move { ledger.backup("/backup").await });
                }
            }
            sleep(Duration::from_millis(300)).await;
        }
    }

    /// Does what an operator does after changing the list of hosts: tells the cluster.
    async fn operate(&self, node: &ReplicatedNode) -> turmoil::Result {
        let members = node.watch_peers();
        let is_founder = self.has_lone_founder && self.name == "n1";
        if is_founder && !std::mem::replace(&mut self.notes.borrow_mut().is_founded, true) {
            node.bootstrap().await?;
        }
        loop {
            sleep(Duration::from_secs(1)).await;
            let (names, known) = (self.roster.names(), members.borrow().clone());
            let new = names
                .iter()
                .find(|it| !known.addresses.contains_key(&NodeId(id(it))));
            let old = known
                .addresses
                .keys()
                .find(|peer| names.iter().all(|it| id(it) != peer.0));
            let is_quorate = node.watch_members().borrow().is_quorate;
            // It tries again after an error.
            let _ = match (new, old) {
                (Some(name), _) if is_quorate => node.add_peer(id(name), name).await,
                (_, Some(peer)) if is_quorate => node.remove_peer(*peer).await,
                _ => Ok(()),
            };
        }
    }

    async fn own(&self, node: &ReplicatedNode) -> turmoil::Result {
        if self.drops_futures && self.name == "n1" {
            drop(timeout(Duration::ZERO, node.campaign("indexer")).await);
            drop(timeout(Duration::ZERO, node.shards("shards", 0..4)).await);
            node.ended().await;
        }
        let (candidacy, shards) = (
            node.campaign("indexer").await?,
            node.shards("shards", 0..4).await?,
        );
        // Two machines may have the same name.
        self.notes.borrow_mut().processes += 1;
        let process = format!("process {} on {}", self.notes.borrow().processes, self.name);
        loop {
            if let Some(term) = candidacy.guard() {
                let mut notes = self.notes.borrow_mut();
                notes.led.push((now(), self.name.clone()));
                notes.on_term(None, term.token(), &process);
            }
            for (shard, term) in shards.owned() {
                self.notes
                    .borrow_mut()
                    .on_term(Some(shard), term.token(), &process);
            }
            // All hosts check their leases at the same instants, so that an overlap is seen.
            sleep(Duration::from_millis(
                (20 - now().subsec_millis() % 20).into(),
            ))
            .await;
        }
    }
}

/// Returns the beginning of the first standstill in these times, which ascend.
fn standstill(
    times: impl Iterator<Item = Duration>,
    time: Range<Duration>,
    limit: Duration,
) -> Option<Duration> {
    let mut last = time.start;
    for at in times.filter(|at| time.contains(at)).chain([time.end]) {
        if at > last + limit {
            return Some(last);
        }
        last = at;
    }
    None
}

impl Observations {
    /// A counter is linearizable if its numbers differ, and none is lower than one that was
    /// returned before its call.
    fn check_safety(&self) -> Result<(), String> {
        let mut by_number = BTreeMap::new();
        for (number, host, time) in &self.issued {
            if let Some((other, _)) = by_number.insert(*number, (host, time)) {
                return Err(format!(
                    "{other} and {host} have both issued number {number}"
                ));
            }
            let mut higher = by_number.range(*number..);
            if let Some((higher, _)) = higher.find(|(_, (_, it))| it.end < time.start) {
                return Err(format!("{host} has issued number {number} after {higher}"));
            }
        }
        self.audit.borrow().check()?;
        self.mistake.clone().map_or(Ok(()), Err)
    }

    /// Records that a host has found its lease on an item valid. Each term of an item must begin
    /// after the previous one has ended, and have a higher token.
    fn on_term(&mut self, item: Option<u8>, token: u64, host: &str) {
        if let Some((last, other, at)) = self.terms.insert(item, (token, host.into(), now()))
            && (token < last || other != host && (token == last || at == now()))
        {
            let mistake = format!(
                "{host} has {item:?} with token {token} at {:?}, and {other} with {last} at {at:?}",
                now()
            );
            self.mistake.get_or_insert(mistake);
        }
    }

    /// Checks that each of these hosts makes progress throughout this time, and that some host
    /// leads.
    fn check_service(
        &self,
        hosts: &[String],
        time: &Range<Duration>,
        limit: Duration,
    ) -> Result<(), String> {
        for host in hosts {
            let own = self.issued.iter().filter(|(_, by, _)| by == host);
            if let Some(at) = standstill(own.map(|(.., time)| time.end), time.clone(), limit) {
                return Err(format!(
                    "{host} is healthy, but issues nothing after {at:?}"
                ));
            }
        }
        match standstill(self.led.iter().map(|(at, _)| *at), time.clone(), limit) {
            Some(at) if !hosts.is_empty() => Err(format!("nobody leads after {at:?}")),
            _ => Ok(()),
        }
    }
}

fn trial(trial: &mut Trial) -> turmoil::Result {
    let (mut sim, notes) = (
        trial.builder().build(),
        Rc::<RefCell<Observations>>::default(),
    );
    let hosts = if trial.seed() % 4 == 1 { 5 } else { 3 };
    let names: Vec<String> = (1..=hosts).map(|id| format!("n{id}")).collect();
    let is_large = trial.seed() % 16 == 2 && trial.latency() < Duration::from_millis(10);
    let limit = STANDSTILL_MAX + trial.latency() * hosts * ROTATIONS + trial.sync_time() * SYNCS;
    for name in &names {
        let program = Program {
            name: name.clone(),
            roster: trial.roster(),
            load: if is_large { 4 << 20 } else { 0 },
            has_lone_founder: trial.seed() % 8 == 4,
            drops_futures: trial.seed() % 8 == 3,
            notes: notes.clone(),
        };
        trial.host(&mut sim, name, move || program.clone().serve());
    }
    // The first start needs all hosts.
    until_all_serve(&mut sim, &notes, &names, limit)?;
    // A cluster that grows from one node needs a while until all vote.
    until_all_vote(&mut sim, &notes, hosts, limit * hosts)?;
    let start = sim.elapsed();
    trial.run(&mut sim)?;
    notes.borrow().check_safety()?;
    notes
        .borrow()
        .check_service(trial.spared(), &(start..sim.elapsed()), limit)?;
    // A host with the disk of another cluster is ignored, until an operator deletes its files.
    let has_foreign_disk = |host: &String| {
        trial
            .faults()
            .iter()
            .any(|it| it.kind == FaultKind::ForeignDisk && it.hosts[0] == *host)
    };
    // While the cluster has shrunk, such hosts may be half of its voters. The rest then have to
    // wait.
    let kept = &names[..=names.len() / 2];
    let shrinks = trial.faults().iter().any(|it| it.kind == FaultKind::Resize);
    if shrinks && kept.iter().filter(|it| has_foreign_disk(it)).count() * 2 >= kept.len() {
        return Ok(());
    }
    let others: Vec<_> = names
        .into_iter()
        .filter(|it| !has_foreign_disk(it))
        .collect();
    until_all_serve(&mut sim, &notes, &others, limit)?;
    let audit = notes.borrow().audit.clone();
    until_woken(&mut sim, &audit, limit)?;
    Ok(notes.borrow().check_safety()?)
}

/// Runs until the ledger's timer has gone off once more.
fn until_woken(sim: &mut Sim<'_>, audit: &RefCell<Audit>, limit: Duration) -> turmoil::Result {
    let (start, wakeups) = (sim.elapsed(), audit.borrow().wakeups);
    while audit.borrow().wakeups == wakeups {
        if sim.elapsed() > start + limit {
            return Err(format!("the ledger isn't woken after {start:?}").into());
        }
        sim.step()?;
    }
    Ok(())
}

/// Runs until the replicas of this many hosts all vote.
fn until_all_vote(
    sim: &mut Sim<'_>,
    notes: &RefCell<Observations>,
    hosts: u32,
    limit: Duration,
) -> turmoil::Result {
    let (end, hosts) = (sim.elapsed() + limit, hosts as usize);
    while notes
        .borrow()
        .voting
        .values()
        .filter(|it| **it == hosts)
        .count()
        < hosts
    {
        if sim.elapsed() > end {
            return Err(format!("not all hosts vote at {end:?}").into());
        }
        sim.step()?;
    }
    Ok(())
}

/// Runs until each of these hosts has issued another number, and one leads.
fn until_all_serve(
    sim: &mut Sim<'_>,
    notes: &RefCell<Observations>,
    hosts: &[String],
    limit: Duration,
) -> turmoil::Result {
    let (start, issued, led) = (
        sim.elapsed(),
        notes.borrow().issued.len(),
        notes.borrow().led.len(),
    );
    let serves = |host: &String| {
        let notes = notes.borrow();
        notes.led.len() > led && notes.issued[issued..].iter().any(|(_, by, _)| by == host)
    };
    while let Some(host) = hosts.iter().find(|it| !serves(it)) {
        if sim.elapsed() > start + limit {
            return Err(format!("{host} issues nothing after {start:?}, or nobody leads").into());
        }
        sim.step()?;
    }
    Ok(())
}

#[test]
fn a_program_keeps_its_promises_under_all_faults() {
    let kinds = [
        FaultKind::USUAL,
        FaultKind::DAMAGE,
        FaultKind::OPERATORS,
        FaultKind::REPLACEMENTS,
    ]
    .concat();
    let search = Search::new(crate::seeds::selected(5)).faults(&kinds);
    let summary = search.try_run(trial).unwrap();
    println!("{summary}");
    assert_eq!(summary.difference, None);
}
