//! The general search for embedded nodes: a program with a leader and a replica, under every kind of fault.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use ringwright::{Node, State};
use ringwright_sims::{FaultKind, Roster, Search, Trial};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

/// The longest time without progress on a healthy host, and the time that a new cluster may take.
const STANDSTILL_MAX: Duration = Duration::from_secs(12);
const START_MAX: Duration = Duration::from_secs(8);

/// A counter, and a load that makes its snapshots take their time.
#[derive(Serialize, Deserialize)]
struct Ledger {
    count: u64,
    load: String,
}

impl State for Ledger {
    type Command = ();
    type Reply = u64;

    fn apply(&mut self, (): ()) -> u64 {
        self.count += 1;
        self.count
    }
}

#[derive(Debug, Default, PartialEq)]
struct Notes {
    /// Each acknowledged command: its number, its host, and the time from its call to its reply.
    issued: Vec<(u64, String, Range<Duration>)>,
    /// The moments at which a host has found that it leads.
    led: Vec<(Duration, String)>,
}

fn now() -> Duration {
    turmoil::sim_elapsed().unwrap()
}

#[derive(Clone)]
struct Program {
    name: String,
    roster: Roster,
    load: usize,
    notes: Rc<RefCell<Notes>>,
}

impl Program {
    /// Runs like a service that is started again a second after an error.
    async fn serve(self) -> turmoil::Result {
        loop {
            let id = |name: &str| name[1..].parse::<u32>().unwrap();
            let names = self.roster.names();
            let peers = names.iter().map(|it| (id(it), turmoil::lookup(&**it)));
            let builder = Node::builder(id(&self.name)).peers(peers).store("/data");
            if let Ok(node) = builder.start().await {
                tokio::select! {
                    biased;
                    () = self.count(&node) => {}
                    () = self.lead(&node) => {}
                }
                node.leave().await;
            }
            sleep(Duration::from_secs(1)).await;
        }
    }

    async fn count(&self, node: &Node) {
        let (count, load) = (0, "x".repeat(self.load));
        let Ok(ledger) = node
            .replica("ledger", Ledger { count, load })
            .store("/data")
            .await
        else {
            return;
        };
        loop {
            let called = now();
            if let Ok(number) = ledger.apply(()).await {
                let entry = (number, self.name.clone(), called..now());
                self.notes.borrow_mut().issued.push(entry);
            }
            sleep(Duration::from_millis(300)).await;
        }
    }

    async fn lead(&self, node: &Node) {
        // The candidacy is refused if the quorum is lost meanwhile.
        let candidacy = loop {
            match node.lead("indexer").await {
                Ok(candidacy) => break candidacy,
                Err(_) => sleep(Duration::from_millis(100)).await,
            }
        };
        loop {
            if candidacy.is_leader() {
                self.notes.borrow_mut().led.push((now(), self.name.clone()));
            }
            // All hosts look at the same moments.
            sleep(Duration::from_millis(
                (20 - now().subsec_millis() % 20).into(),
            ))
            .await;
        }
    }
}

/// Returns the beginning of the first standstill in these times, which ascend.
fn standstill(times: impl Iterator<Item = Duration>, time: Range<Duration>) -> Option<Duration> {
    let mut last = time.start;
    for at in times.filter(|at| time.contains(at)).chain([time.end]) {
        if at > last + STANDSTILL_MAX {
            return Some(last);
        }
        last = at;
    }
    None
}

impl Notes {
    /// A counter is linearizable if its numbers differ, and none is lower than one that was returned before its call.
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
        let mut pairs = self.led.array_windows();
        match pairs.find(|[one, other]| one.0 == other.0) {
            Some([(at, one), (_, other)]) => Err(format!("{one} and {other} lead at {at:?}")),
            None => Ok(()),
        }
    }

    /// These hosts serve during this time, and one of all leads.
    fn check_service(&self, hosts: &[String], time: &Range<Duration>) -> Result<(), String> {
        for host in hosts {
            let own = self.issued.iter().filter(|(_, by, _)| by == host);
            if let Some(at) = standstill(own.map(|(.., time)| time.end), time.clone()) {
                return Err(format!(
                    "{host} is healthy, but issues nothing after {at:?}"
                ));
            }
        }
        match standstill(self.led.iter().map(|(at, _)| *at), time.clone()) {
            Some(at) if !hosts.is_empty() => Err(format!("nobody leads after {at:?}")),
            _ => Ok(()),
        }
    }
}

fn trial(trial: &mut Trial) -> turmoil::Result<Notes> {
    let (mut sim, notes) = (trial.builder().build(), Rc::<RefCell<Notes>>::default());
    let hosts = if trial.seed() % 4 == 1 { 5 } else { 3 };
    let names: Vec<String> = (1..=hosts).map(|id| format!("n{id}")).collect();
    for name in &names {
        let program = Program {
            name: name.clone(),
            roster: trial.roster(),
            load: if trial.seed() % 16 == 2 { 4 << 20 } else { 0 },
            notes: notes.clone(),
        };
        trial.host(&mut sim, name, move || program.clone().serve());
    }
    trial.run(&mut sim)?;
    let calm = sim.elapsed();
    notes.borrow().check_safety()?;
    notes
        .borrow()
        .check_service(trial.spared(), &(START_MAX..calm))?;
    // Most runs have recovered by now.
    let has_recovered = |host: &String| {
        let notes = notes.borrow();
        let mut own = notes.issued.iter().filter(|(_, by, _)| by == host);
        own.any(|(.., time)| time.end + Duration::from_secs(5) > calm)
            && notes
                .led
                .last()
                .is_some_and(|(at, _)| *at + Duration::from_secs(1) > calm)
    };
    while let Some(host) = names.iter().find(|it| !has_recovered(it)) {
        if sim.elapsed() > calm + STANDSTILL_MAX {
            return Err(format!("{host} issues nothing after the faults, or nobody leads").into());
        }
        sim.step()?;
    }
    notes.borrow().check_safety()?;
    Ok(notes.take())
}

fn seeds(usually: u64) -> Range<u64> {
    let count = std::env::var("RINGWRIGHT_SCHEDULES").ok();
    0..count.map_or(usually, |count| count.parse().unwrap())
}

#[test]
fn a_program_keeps_its_promises_under_the_usual_faults() {
    Search::new(seeds(2)).run(|it| trial(it).map(drop));
}

/// The kinds of faults that ringwright doesn't survive yet. `docs/TESTING.md` says what happens.
const KNOWN_FAILURES: &[FaultKind] = &[
    FaultKind::FlippedBit,
    FaultKind::LostEnd,
    FaultKind::OldBackup,
    FaultKind::ForeignDisk,
    FaultKind::SecondProcess,
    FaultKind::Resize,
];

/// Fails for a kind that is mended too, so that it is taken off the list.
#[test]
#[ignore = "takes an hour"]
fn long_each_kind_of_fault_is_survived_or_known() {
    for kind in [FaultKind::DAMAGE, FaultKind::OPERATORS].concat() {
        let kinds = [kind, FaultKind::Crash, FaultKind::Blackout, FaultKind::Cut];
        let search = Search::new(seeds(2000)).faults(&kinds);
        match (
            search.find(|it| trial(it).map(drop)),
            KNOWN_FAILURES.contains(&kind),
        ) {
            (Some(failure), true) => println!("{kind:?}: {failure}"),
            (Some(failure), false) => panic!("{failure}"),
            (None, is_known) => assert!(!is_known, "{kind:?} is survived now"),
        }
    }
}
