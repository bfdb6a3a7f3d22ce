//! Clients that send more than the links can carry must not make a lease expire, or hold up the
//! resource manager.

use std::time::Duration;

use ringwright_sims::script::{Link, Store};
use ringwright_sims::{Rng, ScriptedCluster};

use super::patience::{assert_held, managed, run};
use super::{ADDRESS, configuration};

/// Returns a cluster with the address on node 1, whose links all carry `rate` kbit/s, and such a
/// link.
fn narrow(all: &[u32], transport: &str, rate: u32) -> (ScriptedCluster, Link) {
    let totem = format!("transport: {transport}");
    let mut c = ScriptedCluster::started(managed(all[all.len() - 1], &totem, &[]));
    let link = Link {
        rate,
        ..Link::default()
    };
    run(c.link(all, all, link.clone()), ADDRESS);
    (c, link)
}

/// A test in which the latency to the last node rises for a while, twice, while senders keep the
/// links busy.
#[derive(Clone, Copy, Debug)]
struct LatencySpike {
    nodes: u32,
    transport: &'static str,
    one_way_millis: u64,
    seconds: usize,
    senders: &'static [u32],
    /// Bytes of each of ten messages a second.
    len: usize,
}

impl LatencySpike {
    fn check(self) {
        println!("{self:?}");
        let (all, last) = ((1..=self.nodes).collect::<Vec<_>>(), [self.nodes]);
        let (mut c, near) = narrow(&all, self.transport, 2000);
        let far = Link {
            delay: Duration::from_millis(self.one_way_millis),
            ..near.clone()
        };
        let mut sent = 0;
        for link in [&far, &near, &far, &near] {
            c.link(&all, &last, link.clone())
                .link(&last, &all, link.clone());
            for &node in self.senders.iter().cycle().take(self.seconds * 10) {
                if (sent - c.delivered(1).len()) * self.len < 2_000_000 {
                    c.multicast(node, self.len);
                    sent += 1;
                }
                c.pass(Duration::from_millis(100));
            }
            assert_held(&c);
        }
    }
}

/// The ring once sent as much as the higher latency allows before the leases had grown, and mistook
/// a falling latency for spare bandwidth.
#[apply(on_both_engines!)]
fn a_distance_that_changes_under_load_costs_no_address() {
    for (one_way_millis, len) in [(280, 2000), (500, 6000)] {
        let spike = LatencySpike {
            nodes: 5,
            transport: "knet",
            one_way_millis,
            seconds: 13,
            senders: &[1],
            len,
        };
        spike.check();
    }
}

#[test]
#[ignore = "takes minutes"]
fn long_random_latency_spikes_cost_no_address() {
    for seed in 0..500 {
        let mut rng = Rng::new(seed);
        let spike = LatencySpike {
            nodes: *rng.pick(&[3, 4, 5, 7]),
            transport: rng.pick::<&str>(&["knet", "knet", "udpu"]),
            one_way_millis: rng.range(10, 600),
            seconds: *rng.pick(&[1, 3, 7, 10, 13, 17]),
            senders: rng.pick::<&[u32]>(&[&[1], &[2], &[1, 2, 3]]),
            len: *rng.pick(&[2000, 6000, 20_000]),
        };
        spike.check();
    }
}

#[apply(on_both_engines!)]
fn an_address_moves_before_a_backlog_is_sent() {
    for (transport, sender) in [("knet", 2), ("udpu", 3)] {
        let (mut c, _) = narrow(&[1, 2, 3], transport, 2000);
        for _ in 0..100 {
            c.multicast(sender, 30_000);
        }
        c.crash(1).until("moved", |c| c.holders("ClusterIP") == [2]);
        let delivered = c.delivered(2).len();
        assert!(delivered < 50, "{transport}: {delivered}");
    }
}

/// The manager's first message once overtook its own join, and was dropped.
#[apply(on_both_engines!)]
fn a_change_that_is_requested_as_a_node_starts_is_answered() {
    for (nodes, transport) in [(1, "knet"), (3, "knet"), (5, "udpu")] {
        for millis in [0, 1, 5, 60] {
            let totem = format!("transport: {transport}");
            let mut c = ScriptedCluster::started(managed(nodes, &totem, &[]));
            for _ in 0..2 {
                c.pass(Duration::from_millis(millis));
                let id = c.request(1, configuration(&[], ADDRESS));
                c.until("answered", |c| c.answer(1, id).is_some());
                c.crash(1).start(1, Store::Kept);
            }
        }
    }
}
