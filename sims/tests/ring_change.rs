//! An exhaustive check of the membership protocol: every placement of one or two faults among the
//! datagrams of one change of the ring, on three real nodes that keep sending messages.
//!
//! A run is deterministic, so a placement is a list of datagram numbers, each with a [`Fault`].
//! After its faults, each run must satisfy all safety properties, and end in one ring that delivers
//! every node's next message everywhere. `docs/internals/testing.md` states the bounds.

use std::collections::BTreeSet;
use std::panic::catch_unwind;
use std::time::Duration;

use ringwright_sims::host::PacketInFlight;
use ringwright_sims::script::{Link, ScriptCommand, Store};
use ringwright_sims::{RecordKind, Settings, Step, World, check, panic_text, run};
use ringwright_totem::wire::{Frame, Header, MergeDetect};
use ringwright_totem::{Event, Instant, NodeId, RingId};

/// A late datagram arrives after a fast ring has given up on its sender.
const LATE: Duration = Duration::from_millis(400);
/// The time after the start of the change at which broken paths are repaired.
const REPAIR: Duration = Duration::from_secs(2);
/// The time after the repair within which the nodes must have recovered.
const RECOVERY_MAX: Duration = Duration::from_secs(30);
/// The messages that are sent once the change has begun: microseconds after its start, sender and
/// length. The long messages take three packets.
const TRAFFIC: [(u64, u32, usize); 4] = [
    (200, 1, 3000),
    (1000, 2, 12),
    (2000, 1, 12),
    (4000, 3, 3000),
];

/// The change of the ring that the faults disturb.
#[derive(Clone, Copy, Debug)]
enum Change {
    /// A false alarm makes the three members form their ring again, and recover each other's
    /// messages.
    FalseAlarm,
    /// Node 1 starts, joins the ring of the other two, and becomes the representative.
    Join,
}

/// What happens at the moment at which a datagram would arrive.
#[derive(Clone, Copy, Debug)]
enum Fault {
    /// The datagram is lost.
    Lost,
    /// The datagram arrives [`LATE`].
    Late,
    /// The datagram is lost, and so are all others on its one-way path until the [`REPAIR`].
    Cut,
    /// The datagram arrives, but its sender is killed and starts again at once.
    Restart(Store),
}

const FAULTS: [Fault; 5] = [
    Fault::Lost,
    Fault::Late,
    Fault::Cut,
    Fault::Restart(Store::Kept),
    Fault::Restart(Store::Lost),
];

/// One run, from the start of the nodes.
struct Run<'a> {
    world: Step,
    settings: Settings,
    /// The faults, each with the number of its datagram. The change begins with datagram 0.
    faults: &'a [(usize, Fault)],
    /// The number of datagrams since the change began.
    datagrams: usize,
    /// The ring before the change.
    old_ring: RingId,
    /// The number of datagrams until all three nodes were synchronised in a new ring.
    length: Option<usize>,
}

impl<'a> Run<'a> {
    /// Forms the ring that `change` starts from.
    fn new(change: Change, faults: &'a [(usize, Fault)]) -> Self {
        let settings = Settings::new(3, 7);
        let mut run = Self {
            world: Step::new(&settings),
            settings,
            faults,
            datagrams: 0,
            old_ring: RingId::default(),
            length: None,
        };
        let first = match change {
            Change::FalseAlarm => 1,
            Change::Join => 2,
        };
        (first..=3).for_each(|node| run.start(NodeId(node), Store::Lost));
        run.pass(Duration::from_millis(150));
        assert_eq!(check::settled::check(&run.world, &run.settings), Ok(()));
        run.old_ring = run.ring();
        run
    }

    fn ring(&self) -> RingId {
        self.world.node(NodeId(3)).expect("node 3 runs").ring_id()
    }

    fn pass(&mut self, time: Duration) {
        let end = self.world.now() + time;
        run::run_until(&mut self.world, end);
    }

    fn start(&mut self, node: NodeId, store: Store) {
        let (pid, group) = (1, "all".into());
        self.world.apply(&ScriptCommand::Start { node, store });
        self.world.apply(&ScriptCommand::Join { node, pid, group });
    }

    fn send(&mut self, node: u32, len: usize) {
        self.world.apply(&ScriptCommand::Send {
            node: NodeId(node),
            pid: 1,
            group: "all".into(),
            len,
        });
    }

    /// Begins the change while messages of the old ring are under way, so that a fault can leave
    /// recovery something to do.
    fn begin(&mut self, change: Change) {
        for (node, len) in [(2, 3000), (3, 12), (3, 3000)] {
            self.send(node, len);
        }
        let limit = self.world.now() + REPAIR;
        loop {
            let flight = self.world.intercept(limit).expect("a message is sent");
            if matches!(Frame::decode(&flight.bytes), Ok(Frame::Mcast(_))) {
                // The message arrives next, as a datagram of the change.
                self.world.release(flight, Duration::from_nanos(1));
                break;
            }
            self.world.release(flight, Duration::ZERO);
        }
        match change {
            Change::Join => self.start(NodeId(1), Store::Lost),
            Change::FalseAlarm => {
                let frame = MergeDetect {
                    header: Header::new(NodeId(2)),
                    system_from: NodeId(2),
                    ring_id: RingId::new(NodeId(2), 1),
                };
                let (to, bytes) = (NodeId(3), frame.encode());
                self.world.apply(&ScriptCommand::Inject { to, bytes });
            }
        }
    }

    /// Runs until `end`, counts the datagrams, and injects the faults that are due.
    fn disturb_until(&mut self, end: Instant) {
        while let Some(flight) = self.world.intercept(end) {
            let due = self.faults.iter().find(|(at, _)| *at == self.datagrams);
            self.datagrams += 1;
            match due {
                Some((_, fault)) => self.inject(*fault, flight),
                None => self.world.release(flight, Duration::ZERO),
            }
            let is_over = |node| {
                let node = self.world.node(node).expect("all nodes run");
                node.ring_id() != self.old_ring && node.engine().is_synchronised()
            };
            if self.length.is_none()
                && (1..=3).map(NodeId).all(is_over)
                && check::settled::in_one_ring(&self.world, &self.settings).is_ok()
            {
                self.length = Some(self.datagrams);
            }
        }
    }

    fn inject(&mut self, fault: Fault, flight: PacketInFlight) {
        let (from, to) = (flight.from, flight.to);
        match fault {
            Fault::Lost => {}
            Fault::Late => self.world.release(flight, LATE),
            Fault::Cut => self.world.apply(&ScriptCommand::Link {
                from: vec![from],
                to: vec![to],
                link: Link {
                    cut: true,
                    ..Link::default()
                },
            }),
            Fault::Restart(store) => {
                self.world.release(flight, Duration::ZERO);
                self.world.apply(&ScriptCommand::Crash(from));
                self.start(from, store);
            }
        }
    }

    /// Runs until the nodes are in one ring, and have delivered their own messages.
    fn settle(&mut self, limit: Instant) -> Result<(), check::Violation> {
        loop {
            self.pass(Duration::from_millis(100));
            let settled = check::settled::check(&self.world, &self.settings);
            if settled.is_ok() || self.world.now() > limit {
                return settled;
            }
        }
    }

    /// Runs the change with its faults and the recovery from them, and checks the history.
    fn judge(&mut self, change: Change) -> Result<(), String> {
        self.begin(change);
        let start = self.world.now();
        for (micros, node, len) in TRAFFIC {
            self.disturb_until(start + Duration::from_micros(micros));
            self.send(node, len);
        }
        self.disturb_until(start + REPAIR);
        self.world.apply(&ScriptCommand::Heal);
        let limit = start + REPAIR + RECOVERY_MAX;
        let settled = self.settle(limit);
        let before = self.world.history().sent.len();
        (1..=3).for_each(|node| self.send(node, 12));
        let settled = settled.and_then(|()| self.settle(limit));
        // A safety violation comes first, because it may be why the nodes haven't settled.
        let history = self.world.history();
        let verdict = check::safety(history, &self.settings).and(settled);
        verdict.map_err(|violation| violation.to_string())?;
        let last = history.records.iter().filter(|record| {
            matches!(record.kind, RecordKind::Delivered { message: Some(id), .. } if id.0 as usize >= before)
        });
        match last.count() {
            9 => Ok(()),
            count => Err(format!("the last messages had {count} of 9 deliveries")),
        }
    }

    /// Returns the members of each ring that a node has installed, in order.
    fn rings(&self) -> Vec<(NodeId, Vec<NodeId>)> {
        let records = self.world.history().records.iter();
        let rings = records.filter_map(|record| match &record.kind {
            RecordKind::Event(Event::Regular(ring)) => {
                Some((record.incarnation.node, ring.members.clone()))
            }
            _ => None,
        });
        rings.collect()
    }
}

/// A search through the placements of faults, and what it has found so far.
struct Search {
    change: Change,
    /// The number of datagrams of the change without faults.
    undisturbed: usize,
    runs: usize,
    /// The different sequences of installed rings.
    outcomes: BTreeSet<Vec<(NodeId, Vec<NodeId>)>>,
    failures: Vec<String>,
}

impl Search {
    /// Runs `faults`, and every placement of up to `more` later faults.
    fn visit(&mut self, faults: &[(usize, Fault)], more: usize) {
        let change = self.change;
        let result = catch_unwind(|| {
            let mut run = Run::new(change, faults);
            let verdict = run.judge(change);
            verdict.map(|()| (run.length.unwrap_or(run.datagrams), run.rings()))
        });
        self.runs += 1;
        let (length, rings) = match result.unwrap_or_else(|panic| Err(panic_text(&*panic).into())) {
            Ok(passed) => passed,
            Err(why) => return self.failures.push(format!("{faults:?}: {why}")),
        };
        self.outcomes.insert(rings);
        if faults.is_empty() {
            self.undisturbed = length;
        }
        if more == 0 {
            return;
        }
        // A fault prolongs the change, and a cut may keep it from ending. The next fault comes
        // before the end, and within the length of an undisturbed change.
        let first = faults.last().map_or(0, |(at, _)| at + 1);
        for at in first..length.min(first + self.undisturbed) {
            for fault in FAULTS {
                self.visit(&[faults, &[(at, fault)]].concat(), more - 1);
            }
        }
    }
}

/// Tries every placement of up to `count` faults.
fn check_placements(change: Change, count: usize) {
    let mut search = Search {
        change,
        undisturbed: 0,
        runs: 0,
        outcomes: BTreeSet::new(),
        failures: Vec::new(),
    };
    search.visit(&[], count);
    let (outcomes, failures) = (&search.outcomes, &search.failures);
    println!(
        "{change:?}: {} datagrams, {} runs, {} different sequences of rings, {} failures",
        search.undisturbed,
        search.runs,
        outcomes.len(),
        failures.len()
    );
    assert!(
        failures.is_empty(),
        "{:#?}",
        &failures[..failures.len().min(10)]
    );
    // The check must not pass because its faults have no effect.
    assert!(outcomes.len() >= 10, "{outcomes:?}");
}

#[test]
fn every_placement_of_one_fault_is_survived() {
    check_placements(Change::FalseAlarm, 1);
    check_placements(Change::Join, 1);
}

#[test]
#[ignore = "takes minutes"]
fn two_faults_after_a_false_alarm() {
    check_placements(Change::FalseAlarm, 2);
}

#[test]
#[ignore = "takes minutes"]
fn two_faults_during_a_join() {
    check_placements(Change::Join, 2);
}
