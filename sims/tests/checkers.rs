//! Checkers find violations in real histories that were damaged on purpose.

use std::time::Duration;

use ringwright_sims::check::{self, Violation};
use ringwright_sims::script::Store;
use ringwright_sims::{History, RecordKind, ScriptedCluster, Settings, World};

/// Returns the history of a run with messages from all nodes and a crash, without violations.
fn sound() -> (History, Settings) {
    let settings = Settings::new(3, 7);
    let mut c = ScriptedCluster::not_started(settings.clone());
    c.start(1, Store::Lost).start(2, Store::Lost);
    c.until_ring_of(&[1, 2]);
    // The processes of nodes 1 and 2 are in their group for the whole lifetime of the ring of
    // three.
    c.pass(Duration::from_secs(1)).start(3, Store::Lost);
    c.until_one_ring();
    c.pass(Duration::from_secs(1));
    for node in [1, 2, 3, 1, 2, 3] {
        c.multicast(node, 200);
    }
    c.until_settled();
    c.pass(Duration::from_secs(1)).crash(3);
    c.until_ring_of(&[1, 2]);
    (c.world().history().clone(), settings)
}

/// Returns the indices of node 1's deliveries.
fn deliveries(history: &History) -> Vec<usize> {
    let records = history.records.iter().enumerate();
    records
        .filter(|(_, record)| {
            record.incarnation.node.0 == 1 && matches!(record.kind, RecordKind::Delivered { .. })
        })
        .map(|(place, _)| place)
        .collect()
}

fn verdict(damage: impl Fn(&mut History)) -> Result<(), Violation> {
    let (mut history, settings) = sound();
    damage(&mut history);
    check::safety(&history, &settings)
}

fn property(damage: impl Fn(&mut History)) -> &'static str {
    verdict(damage).expect_err("damage is found").property
}

#[apply(on_both_engines!)]
fn a_sound_history_passes() {
    assert_eq!(verdict(|_| {}), Ok(()));
}

#[apply(on_both_engines!)]
fn two_deliveries_swapped_at_one_node() {
    let swap = |history: &mut History| {
        let places = deliveries(history);
        let (one, other) = (places[1], places[2]);
        let kind = history.records[one].kind.clone();
        history.records[one].kind = history.records[other].kind.clone();
        history.records[other].kind = kind;
    };
    assert_eq!(property(swap), "agreed_order");
}

#[apply(on_both_engines!)]
fn a_delivery_left_out_at_one_node() {
    let leave_out = |history: &mut History| {
        let place = deliveries(history)[2];
        history.records.remove(place);
    };
    assert_eq!(property(leave_out), "virtual_synchrony");
}

#[apply(on_both_engines!)]
fn a_delivery_left_out_at_a_node_that_crashes() {
    let leave_out = |history: &mut History| {
        // The first message of a sender leaves no gap among that sender's messages.
        let records = history.records.iter().enumerate();
        let mut senders = records.filter_map(|(place, record)| match record.kind {
            RecordKind::Delivered { from, .. } if record.incarnation.node.0 == 3 => {
                Some((place, from))
            }
            _ => None,
        });
        let (_, first) = senders.next().expect("node 3 has delivered");
        let (place, _) = senders
            .find(|(_, from)| *from != first)
            .expect("another sender");
        history.records.remove(place);
    };
    assert_eq!(property(leave_out), "prefix");
}

#[apply(on_both_engines!)]
fn a_delivery_repeated_at_one_node() {
    let repeat = |history: &mut History| {
        let place = deliveries(history)[2];
        let again = history.records[place].clone();
        history.records.insert(place + 1, again);
    };
    assert_eq!(property(repeat), "at_most_once");
}

#[apply(on_both_engines!)]
fn a_delivery_moved_to_the_next_ring() {
    let put_off = |history: &mut History| {
        let place = deliveries(history)[5];
        let late = history.records.remove(place);
        history.records.push(late);
    };
    assert!(verdict(put_off).is_err());
}
