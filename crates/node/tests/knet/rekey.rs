//! Changes of cipher and key in a running cluster.

use std::time::Duration;

use ringwright_node::unstable::knet::{
    Credentials, DropReason, Event, Hash, Input, Key, Rekey, Slots, Suite,
};
use ringwright_totem::Target;

use crate::network::Network;

fn credentials(suite: Suite, byte: u8) -> Credentials {
    let key = Key::new(&[byte; 256]).unwrap();
    Credentials { suite, key }
}

#[test]
fn changing_credentials_loses_no_message() {
    let aes128 = Suite::new("aes128".parse().unwrap(), Hash::Sha256).unwrap();
    let old = credentials(Suite::SECAUTH, 1);
    let changes = [
        Some(credentials(Suite::SECAUTH, 2)),
        Some(credentials(aes128, 2)),
        None,
        Some(credentials(Suite::SECAUTH, 3)),
    ];
    let mut network = Network::new(3, 1, Some(&old));
    network.run(Duration::from_secs(2));
    let mut sent = 0;
    for change in changes {
        for step in [Rekey::Prepare(change), Rekey::Switch, Rekey::Finish] {
            for node in 1..=3 {
                network.input(node, Input::Rekey(step.clone()));
                for sender in 1..=3 {
                    sent += 1;
                    network.send(
                        sender,
                        Target::All,
                        &format!("{sent} {}", "x".repeat(sent * 40)),
                    );
                }
                network.run(Duration::from_millis(10));
            }
        }
    }
    assert_eq!(network.delivered.len(), sent * 2);
    for knet in network.nodes.values() {
        assert_eq!(
            (knet.stats().dropped, knet.suite()),
            ([0; DropReason::KINDS], Suite::SECAUTH)
        );
    }
}

#[test]
fn a_foreign_key_is_reported_once_a_minute() {
    let key = credentials(Suite::SECAUTH, 1);
    let mut network = Network::new(2, 1, Some(&key));
    let slots = Slots::new(Some(&credentials(Suite::SECAUTH, 2)), &[0; 32]);
    let other = ringwright_node::unstable::knet::Knet::new(
        network.now,
        crate::network::config(2, 2, 1),
        slots,
    );
    network.nodes.insert(2, other.unwrap());
    network.run(Duration::from_secs(59));
    assert_eq!(network.up(1), []);
    let reports = |network: &Network| {
        let events = network.events.iter().filter(|(_, node, _)| *node == 1);
        events
            .map(|(_, _, event)| event.clone())
            .collect::<Vec<_>>()
    };
    let [
        Event::Dropped {
            reason: DropReason::Credentials,
            count: 1,
            ..
        },
    ] = reports(&network)[..]
    else {
        panic!("{:?}", network.events);
    };
    network.run(Duration::from_secs(3));
    let dropped = network.nodes[&1].stats().dropped[0];
    let [_, Event::Dropped { count, .. }] = reports(&network)[..] else {
        panic!("{:?}", network.events);
    };
    assert!(count > 70 && count < dropped + 1, "{count} of {dropped}");
}
