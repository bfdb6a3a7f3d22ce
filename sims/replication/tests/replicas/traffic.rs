//! Tests how many datagrams the replicas send. The nodes don't encrypt here, so that the replicas'
//! datagrams can be told from the ring's datagrams and the links' pings.

use std::time::Duration;

use ringwright::Node;
use turmoil::Protocol;

use super::{HostReplica, Lab, List, name};

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Returns three idle replicas, whose disks take this long for a sync. Node 1 is the sequencer.
fn idle_lists(sync_time: Duration) -> (Lab, [HostReplica<List>; 3]) {
    let nodes = (1..=3).map(|me| {
        let builder = Node::builder(me).peers((1..=3).map(|id| (id, name(id))));
        builder.clear_text().store("/data").replication()
    });
    let mut lab = Lab::with(nodes, 1);
    for id in 1..=3 {
        lab.hosts.disk(&name(id)).set_sync_time(sync_time);
    }
    let lists = lab.lists::<3>();
    lab.add(&lists[0], "first").unwrap();
    lab.pass(ms(5000));
    (lab, lists)
}

impl Lab {
    /// Lets the time pass, and returns the number of datagrams that the replicas have sent.
    fn count_datagrams(&mut self, time: Duration) -> usize {
        let (end, mut count) = (self.sim.elapsed() + time, 0);
        while self.sim.elapsed() < end {
            self.sim.step().unwrap();
            // The latency is one step, so each datagram is seen once.
            self.sim.links(|links| {
                for sent in links.flatten() {
                    if let Protocol::Udp(datagram) = sent.protocol() {
                        let headers = datagram.0.windows(9);
                        count += headers.filter(|bytes| bytes == b"rwdirect\x82").count();
                    }
                }
            });
        }
        count
    }

    fn begin_command(&mut self, on: &HostReplica<List>) {
        let replica = on.1.clone();
        self.begin(on.0, async move |_| replica.apply("lone".into()).await);
    }
}

#[test]
fn a_lone_command_takes_ten_datagrams_and_its_reports_go_with_the_next_comparison() {
    for sync_time in [0, 1].map(ms) {
        let (mut lab, lists) = idle_lists(sync_time);
        for list in &lists {
            assert_eq!(lab.count_datagrams(ms(1000)), 0, "idle");
            lab.begin_command(list);
            let command = lab.count_datagrams(ms(950));
            assert!((6..=10).contains(&command), "{command} from {}", list.0);
            let comparison = lab.count_datagrams(ms(2000));
            assert!((1..=18).contains(&comparison), "{comparison}");
        }
        assert_eq!(lab.read(&lists[0]).unwrap().len(), 4);
    }
}

#[test]
fn each_node_learns_how_far_the_others_have_got_before_they_would_count_as_unhealthy() {
    let (mut lab, lists) = idle_lists(ms(1));
    lab.begin_command(&lists[1]);
    lab.pass(ms(1700));
    for list in &lists {
        let status = lab.status(list);
        assert_eq!(status.lag.into_values().collect::<Vec<_>>(), [0; 3]);
        assert_eq!(
            status.commands_by_node.into_values().collect::<Vec<_>>(),
            [2; 3]
        );
    }
}

#[test]
fn a_member_that_falls_behind_is_reported_at_once() {
    let (mut lab, lists) = idle_lists(ms(1));
    lab.hosts.disk(&name(3)).set_sync_time(ms(1000));
    lab.begin_command(&lists[1]);
    lab.pass(ms(120));
    let lag = lab.status(&lists[1]).lag;
    assert_eq!(lag.into_values().collect::<Vec<_>>(), [0, 0, 1]);
}

/// The times for which reports wait, and after which a call counts as alone, are fixed.
#[test]
fn lone_commands_over_slow_links_leave_all_voters_healthy_and_the_sequencer_in_place() {
    let (mut lab, lists) = idle_lists(ms(100));
    for (one, other) in [(1, 2), (1, 3), (2, 3)] {
        lab.sim.set_link_latency(name(one), name(other), ms(100));
    }
    // The ring and the replicas first have to get used to the latency.
    for list in lists.iter().cycle().take(6) {
        lab.begin_command(list);
        lab.pass(ms(5000));
    }
    let before = lab.status(&lists[0]);
    for list in lists.iter().cycle().take(6) {
        lab.begin_command(list);
        for list in lists.iter().cycle().take(60) {
            lab.pass(ms(50));
            assert_eq!(lab.status(list).healthy_voters.len(), 3);
        }
    }
    let after = lab.status(&lists[0]);
    assert_eq!(after.commands, before.commands + 6);
    assert_eq!(after.sequencer_changes, before.sequencer_changes);
}
