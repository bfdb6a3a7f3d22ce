//! The ring's counters wrap around: the sequence numbers of messages and tokens, the serial number
//! of the sender lease, and the ring sequence.
//!
//! A busy ring reaches 2³² within hours, and a simulation never would. So these rings count from
//! just below it. knet's packet numbers have tests of their own, and the ids of fragments wrap in
//! any message of more than 255 packets.

use std::collections::BTreeSet;
use std::time::Duration;

use ringwright_sims::schedule::Schedule;
use ringwright_sims::script::{Store, text};
use ringwright_sims::{RecordKind, Rng, ScriptedCluster, Settings, Step, World, check, run};
use ringwright_totem::ring::{self, RING_SEQ_MAX};
use ringwright_totem::wire::{Frame, Header, Join};
use ringwright_totem::{Event, NodeId};

/// Shows that an origin really takes each counter in the token through 0.
#[apply(on_both_engines!)]
fn the_counters_in_the_token_wrap() {
    let mut settings = Settings::new(2, 7);
    settings.timing = settings.timing.with_seq_origin(u32::MAX - 60);
    let mut world = Step::new(&settings);
    let apply = |world: &mut Step, script: &str| {
        for (_, command) in text::parse(script).expect("a valid script") {
            world.apply(&command);
        }
    };
    apply(
        &mut world,
        "0s start 1; 0s start 2; 0s join 1:1 g; 0s join 2:1 g",
    );
    let mut seen = BTreeSet::new();
    for round in 0..100 {
        let end = world.now() + Duration::from_millis(200);
        while let Some(flight) = world.intercept(end) {
            if let Ok(Frame::Token(token)) = Frame::decode(&flight.bytes) {
                let serial = token.sender_lease.expect("a lease").serial;
                let counters = [token.seq, token.aru, token.token_seq, serial];
                seen.extend(
                    counters
                        .map(|value| value < 1 << 31)
                        .into_iter()
                        .enumerate(),
                );
            }
            world.release(flight, Duration::ZERO);
        }
        apply(&mut world, &format!("0s send {}:1 g 10", round % 2 + 1));
    }
    let end = world.now() + Duration::from_secs(1);
    run::run_until(&mut world, end);
    assert_eq!(seen.len(), 8, "each counter before and after: {seen:?}");
    assert_eq!(check::safety(world.history(), &settings), Ok(()));
    assert_eq!(check::settled::check(&world, &settings), Ok(()));
}

/// Every ring of a random schedule passes 2³² or 2³¹, some of them in recovery. Apart from the
/// checkers, the run must deliver the same messages at the same times as a run that counts from 0.
#[test]
fn no_fault_tells_a_wrapping_ring_from_another() {
    for seed in crate::seeds::selected(24) {
        let mut plan = Schedule::Random.draw(seed, None);
        // Machines with knet take their timing from a file, which can't set an origin.
        if plan.settings.setup.is_some() {
            continue;
        }
        let mut rng = Rng::new(seed);
        let distance = *rng.pick(&[8, 40, 400]);
        let limit = *rng.pick(&[u32::MAX, u32::MAX, u32::MAX / 2]);
        let origin = limit - u32::try_from(rng.below(distance)).expect("a small number");
        let [usual, wrapping] = [0, origin].map(|origin| {
            plan.settings.timing = plan.settings.timing.clone().with_seq_origin(origin);
            let mut world = Step::new(&plan.settings);
            if let Err(violation) = run::run(&mut world, &plan) {
                panic!("RINGWRIGHT_SEED={seed}, from {origin:#x}: {violation}");
            }
            let mut records = world.history().records.clone();
            records.retain(|record| matches!(record.kind, RecordKind::Delivered { .. }));
            records
        });
        assert!(
            usual == wrapping,
            "RINGWRIGHT_SEED={seed}, from {origin:#x}"
        );
    }
}

/// The members renumber one after another while messages are under way.
#[apply(on_both_engines!)]
fn messages_stay_in_order_while_the_ring_sequence_restarts() {
    for restarted in 1..=3 {
        let mut c = ScriptedCluster::new(3);
        c.until_one_ring();
        c.crash(3).until_ring_of(&[1, 2]);
        let join = Join {
            header: Header::new(NodeId(3)),
            system_from: NodeId(3),
            ring_seq: RING_SEQ_MAX - 20_000,
            proc_list: [1, 2, 3].map(NodeId).to_vec(),
            failed_list: Vec::new(),
            observations: None,
        };
        for _ in 0..100 {
            c.inject(1, join.encode()).inject(2, join.encode());
            c.pass(Duration::from_millis(20));
        }
        c.start(3, Store::Kept).until_settled();
        assert!(c.node(1).ring_id().seq > RING_SEQ_MAX - 20_000);
        // Each restart uses up 256 numbers.
        for _ in 0..80 {
            for node in 1..=3 {
                c.multicast(node, 3000);
            }
            c.pass(Duration::from_micros(300)).crash(restarted);
            c.start(restarted, Store::Kept).until_settled();
        }
        let renumbers = |event: &Event| matches!(event, Event::Ring(ring::Event::Renumbered(_)));
        assert!(c.emitted(restarted % 3 + 1, renumbers));
        assert!(c.node(1).ring_id().seq < 1 << 33);
    }
}
