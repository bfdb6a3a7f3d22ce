//! Tests that a majority is enough: a slow or paused node hardly delays the healthy nodes, and the
//! sequencer's role moves away from it. All times are simulated.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use ringwright::NodeId;
use ringwright::replication::{ReplicaBuilder, Waiting};
use tokio::time::{Instant, sleep};

use super::{HostReplica, Lab, List, name};

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// The times that a node's commands have taken, each with the read that follows it.
type Times = Rc<RefCell<Vec<Duration>>>;

impl Lab {
    /// Lets a node issue a command and a read, again and again.
    fn keep_calling(&mut self, on: &HostReplica<List>) -> Times {
        let (times, replica) = (Times::default(), on.1.clone());
        let noted = times.clone();
        self.begin(on.0, async move |_| {
            loop {
                let begun = Instant::now();
                // A sick node's calls may time out. That shows in their times.
                let _ = replica.apply(String::new()).await;
                let _ = replica.read(|_| ()).await;
                noted.borrow_mut().push(begun.elapsed());
                sleep(ms(50)).await;
            }
        });
        times
    }

    fn sequencer(&mut self, on: &HostReplica<List>) -> Option<u32> {
        self.call(on, async |it| it.status().await)
            .unwrap()
            .sequencer
            .map(u32::from)
    }

    /// Pauses and resumes a node in turn, for about `length` milliseconds.
    fn limp(&mut self, id: u32, (still, running): (u64, u64), length: u64) {
        for _ in 0..length.div_ceil(still + running) {
            self.hosts.pause(&name(id));
            self.pass(ms(still));
            self.hosts.resume(&name(id));
            self.pass(ms(running));
        }
    }

    /// Sets the one-way latency between a node and all others.
    fn move_away(&mut self, id: u32, latency: Duration) {
        for other in self.work.keys().filter(|other| **other != id) {
            self.sim.set_link_latency(name(id), name(*other), latency);
        }
    }
}

fn longest(times: &Times) -> Duration {
    times.take().into_iter().max().unwrap()
}

#[test]
fn a_follower_that_limps_costs_the_others_a_read_lease_at_most() {
    for rhythm in [(90, 10), (980, 20), (2900, 100), (12_000, 3000)] {
        let mut lab = Lab::new(3, 1);
        let lists = [1, 2, 3].map(|id| {
            lab.open_with(id, List::default(), ReplicaBuilder::read_leases)
                .unwrap()
        });
        lab.add(&lists[0], "first").unwrap();
        let times = [0, 1, 2].map(|at| lab.keep_calling(&lists[at]));
        lab.pass(ms(6000));
        let healthy = times[1].take().len();
        lab.limp(3, rhythm, 6000);
        assert!(times[1].borrow().len() * 10 >= healthy * 9, "{rhythm:?}");
        assert!(longest(&times[1]) < ms(50), "{rhythm:?}");
        assert_eq!(lab.sequencer(&lists[1]), Some(1));
    }
}

#[test]
fn a_sequencer_that_limps_is_replaced_once() {
    for rhythm in [(90, 10), (300, 700), (4000, 1000)] {
        let mut lab = Lab::new(3, 1);
        let lists = lab.lists::<3>();
        lab.add(&lists[0], "first").unwrap();
        assert_eq!(lab.sequencer(&lists[1]), Some(1));
        let times = [0, 1, 2].map(|at| lab.keep_calling(&lists[at]));
        lab.limp(1, rhythm, 500);
        assert!(longest(&times[2]) < ms(250), "{rhythm:?}");
        let successor = lab.sequencer(&lists[1]);
        lab.limp(1, rhythm, 8000);
        assert!(longest(&times[2]) < ms(50), "{rhythm:?}");
        assert_eq!(lab.sequencer(&lists[1]), successor);
    }
}

#[test]
fn writes_go_on_while_the_sequencer_is_paused_and_another_host_is_far() {
    let mut lab = Lab::new(5, 1);
    let lists = lab.lists::<5>();
    lab.add(&lists[0], "first").unwrap();
    assert_eq!(lab.sequencer(&lists[2]), Some(1));
    lab.hosts.pause(&name(1));
    lab.move_away(2, ms(20));
    let (end, mut replies) = (lab.sim.elapsed() + ms(5000), Vec::new());
    while lab.sim.elapsed() < end {
        let replica = lists[2].1.clone();
        replies.push(lab.begin(3, async move |_| replica.apply(String::new()).await));
        lab.pass(ms(5));
    }
    let answered = replies.iter_mut().filter_map(|it| it.try_recv().ok());
    let written = answered.collect::<Result<Vec<_>, _>>().unwrap().len();
    assert!(
        written > 800 && written + 5 >= replies.len(),
        "{written} of {}",
        replies.len()
    );
}

#[test]
fn by_default_a_node_that_was_just_cut_off_answers_no_read() {
    for uses_leases in [false, true] {
        let mut lab = Lab::new(3, 1);
        let choose =
            move |it: ReplicaBuilder<List>| if uses_leases { it.read_leases() } else { it };
        let lists = [1, 2, 3].map(|id| lab.open_with(id, List::default(), choose).unwrap());
        lab.add(&lists[0], "first").unwrap();
        lab.call(&lists[0], async |it| it.read(|_| ()).await)
            .unwrap();
        for other in [2, 3] {
            lab.sim.partition(name(1), name(other));
        }
        let read = lab.call(&lists[0], async |it| it.read(|_| ()).await);
        assert_eq!(read.is_ok(), uses_leases);
    }
}

#[test]
fn a_repeated_command_takes_one_round_trip_on_any_distant_node() {
    // If only the writer is far away, the sequencer stays where it is.
    for (distant, sequencer) in [(1..=5, 5), (5..=5, 1)] {
        let mut lab = Lab::new(5, 1);
        for id in distant {
            lab.move_away(id, ms(40));
        }
        let lists = lab.lists::<5>();
        lab.add(&lists[0], "first").unwrap();
        lab.pass(ms(3000));
        let round_trips = [(); 5].map(|()| {
            let begun = lab.sim.elapsed();
            lab.add(&lists[4], "again").unwrap();
            lab.sim.elapsed().saturating_sub(begun).as_millis() / 80
        });
        assert_eq!(round_trips[2..], [1; 3]);
        // Two writers don't take the role from each other.
        for at in [1, 4] {
            lab.keep_calling(&lists[at]);
        }
        for _ in 0..20 {
            lab.pass(ms(250));
            assert_eq!(lab.sequencer(&lists[2]), Some(sequencer));
        }
    }
}

#[test]
fn a_sequencer_that_moves_away_is_replaced() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    lab.add(&lists[0], "first").unwrap();
    let times = [0, 1].map(|at| lab.keep_calling(&lists[at]));
    lab.move_away(1, ms(20));
    lab.pass(ms(500));
    times[1].take();
    lab.pass(ms(5000));
    assert!(longest(&times[1]) < ms(20));
}

#[test]
fn a_lone_command_finds_a_sequencer_that_is_paused_or_far() {
    for is_paused in [true, false] {
        let mut lab = Lab::new(3, 1);
        let lists = lab.lists::<3>();
        lab.add(&lists[0], "first").unwrap();
        lab.pass(ms(5000));
        if is_paused {
            lab.hosts.pause(&name(1));
        } else {
            lab.move_away(1, ms(20));
        }
        let begun = lab.sim.elapsed();
        for at in [1, 2] {
            let replica = lists[at].1.clone();
            lab.begin(lists[at].0, async move |_| {
                replica.apply("lone".into()).await
            });
        }
        lab.until(|lab| lab.sequencer(&lists[1]).is_some_and(|id| id != 1));
        let took = lab.sim.elapsed().saturating_sub(begun);
        assert!(took < ms(if is_paused { 150 } else { 300 }), "{took:?}");
    }
}

#[test]
fn the_tenth_sequencer_that_dies_is_replaced_as_fast_as_the_first() {
    let mut lab = Lab::new(3, 1);
    let mut lists = lab.lists::<3>();
    for _ in 0..10 {
        lab.add(&lists[2], "before").unwrap();
        let id = lab.sequencer(&lists[2]).unwrap();
        let (at, begun) = (id as usize - 1, lab.sim.elapsed());
        lab.sim.crash(name(id));
        lab.add(&lists[(at + 1) % 3], "after").unwrap();
        assert!(
            lab.sim.elapsed() < begun + ms(500),
            "{begun:?} to {:?}",
            lab.sim.elapsed()
        );
        lab.reboot(id);
        lists[at] = lab.open(id, List::default());
        lab.add(&lists[at], "back").unwrap();
        // The limit only holds once the ring has lost the sequencer, which a ring that is still
        // forming takes longer to do.
        lab.until(|lab| lists.iter().all(|it| lab.status(it).members.len() == 3));
    }
}

#[test]
fn a_large_command_is_not_sent_anew_whenever_the_sequencer_stalls() {
    let mut lab = Lab::new(3, 1);
    lab.move_away(3, ms(10));
    let lists = lab.lists::<3>();
    lab.add(&lists[2], "first").unwrap();
    let replica = lists[2].1.clone();
    let reply = lab.begin(3, async move |_| replica.apply("x".repeat(4 << 20)).await);
    lab.limp(1, (150, 50), 1000);
    assert_eq!(lab.finish(reply), Ok(2));
    assert_eq!(lab.sequencer(&lists[2]), Some(1));
}

#[test]
fn a_node_that_is_cut_off_suspects_no_disk() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    lab.add(&lists[2], "first").unwrap();
    for other in [1, 2] {
        lab.sim.partition(name(3), name(other));
    }
    let replica = lists[2].1.clone();
    lab.begin(3, async move |_| replica.apply("lost".into()).await);
    lab.pass(ms(300));
    let status = lab.call(&lists[2], async |it| it.status().await).unwrap();
    let waiting = Waiting::from(status);
    assert_eq!(
        (waiting.nodes, waiting.reachable.len()),
        ([1, 2].map(NodeId).into(), 0)
    );
}

#[test]
fn a_node_without_a_vote_delays_nothing() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    lab.add(&lists[1], "a").unwrap();
    lab.remove_peer(2, 1).unwrap();
    let times = [0, 1].map(|at| lab.keep_calling(&lists[at]));
    lab.pass(ms(1000));
    assert_ne!(lab.sequencer(&lists[1]), Some(1));
    let usual = longest(&times[1]);
    lab.pass(ms(1000));
    let usual = usual.min(longest(&times[1]));
    lab.limp(1, (90, 10), 3000);
    assert!(longest(&times[1]) <= usual);
}

#[test]
fn a_paused_leader_is_followed_before_the_ring_has_excluded_it() {
    // Node 1 is also the sequencer of the registry.
    for paused in [1, 3] {
        let mut lab = Lab::new(3, 1);
        let first = lab.lead(paused);
        lab.until(|lab| lab.leads(paused, &first));
        let second = lab.lead(2);
        lab.pass(ms(1000));
        lab.hosts.pause(&name(paused));
        lab.pass(ms(750));
        assert!(lab.leads(2, &second), "after node {paused}");
        lab.hosts.resume(&name(paused));
        lab.until_quorate(paused, 3);
        assert!(lab.leads(2, &second) && !lab.leads(paused, &first));
    }
}

#[test]
fn a_leadership_changes_hands_while_a_third_node_is_paused() {
    let mut lab = Lab::new(3, 1);
    let first = lab.lead(1);
    lab.until(|lab| lab.leads(1, &first));
    let second = lab.lead(2);
    lab.pass(ms(1000));
    lab.hosts.pause(&name(3));
    lab.on(1, async |_| drop(first));
    lab.pass(ms(50));
    assert!(lab.leads(2, &second));
}

#[test]
fn a_node_that_is_behind_fetches_faster_than_commands_arrive() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    lab.add(&lists[0], "first").unwrap();
    lab.move_away(3, ms(100));
    lab.sim.crash(name(3));
    // 150 KB a second are three times as much as parts of the usual size and their pauses carry
    // over this distance.
    let writer = lists[0].1.clone();
    lab.begin(1, async move |_| {
        loop {
            writer.apply("x".repeat(15_000)).await.unwrap();
            sleep(ms(100)).await;
        }
    });
    lab.pass(ms(10_000));
    lab.reboot(3);
    let third = lab.open(3, List::default());
    lab.pass(ms(12_000));
    assert!(
        lab.call(&third, async |it| it.status().await)
            .unwrap()
            .serves
    );
}
