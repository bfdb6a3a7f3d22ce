//! Tests of the cluster id and of disk identities: replaced machines, wiped founders and
//! neighbouring clusters.

use std::time::Duration;

use ringwright::NodeId;
use ringwright::replication::{
    ApplyError, BootstrapRefusal, CampaignError, PeerRefusal, RecoverRefusal, UnavailabilityReason,
};
use ringwright::{BuildError, Ended, Node};

use super::{Lab, List, builder, name};

const SECOND: Duration = Duration::from_secs(1);

impl Lab {
    /// Cuts a host off from these others, or ends those cuts.
    pub(super) fn set_cut(&mut self, id: u32, others: &[u32], is_cut: bool) {
        for other in others {
            if is_cut {
                self.sim.partition(name(id), name(*other));
            } else {
                self.sim.repair(name(id), name(*other));
            }
        }
    }
}

/// Host 4 replaces host 3 as node 3.
#[test]
fn a_replaced_machine_that_returns_is_told_so_and_stays_out() {
    let successor = builder(3, 3).peers([(1, "n1"), (2, "n2"), (3, "n4")]);
    let mut lab = Lab::with([builder(1, 3), builder(2, 3), builder(3, 3), successor], 1);
    lab.sim.crash("n4");
    let lists = lab.lists::<3>();
    lab.add(&lists[0], "a").unwrap();
    lab.sim.crash("n3");
    lab.reboot(4);
    let new = lab.open(4, List::default());
    assert_eq!(lab.add(&new, "b"), Ok(2));
    lab.pass(SECOND);

    // Node 1 restarts, and looks for node 3 where the old machine is.
    lab.sim.crash("n1");
    lab.reboot(3);
    let ended = lab.on(3, async |node| {
        (node.ended().await, node.campaign("x").await.unwrap_err())
    });
    assert!(matches!(
        ended,
        (Ended::Retired, CampaignError::Ended(Ended::Retired))
    ));
    assert_eq!(lab.add(&new, "c"), Ok(3));
    lab.reboot(1);
    let first = lab.open(1, List::default());
    assert_eq!(lab.read(&first).unwrap(), ["a", "b", "c"]);
    lab.until_quorate(1, 3);

    let again = lab.on(3, async |_| builder(3, 3).start().await.unwrap_err());
    assert!(matches!(again, BuildError::Ended(_, Ended::Retired)));
    assert!(
        again
            .to_string()
            .contains("start it with an empty directory"),
        "{again}"
    );
}

#[test]
fn the_replicas_of_a_retired_node_give_the_reason() {
    let successor = builder(3, 3).peers([(1, "n1"), (2, "n2"), (3, "n4")]);
    let mut lab = Lab::with([builder(1, 3), builder(2, 3), builder(3, 3), successor], 1);
    lab.sim.crash("n4");
    let lists = lab.lists::<3>();
    lab.add(&lists[2], "a").unwrap();
    lab.set_cut(3, &[1, 2, 4], true);
    lab.reboot(4);
    let new = lab.open(4, List::default());
    lab.until_quorate(4, 3);
    assert_eq!(lab.add(&new, "b"), Ok(2));
    lab.pass(SECOND);

    lab.set_cut(3, &[1, 2, 4], false);
    assert!(matches!(
        lab.on(3, async |node| node.ended().await),
        Ended::Retired
    ));
    assert_eq!(
        lab.add(&lists[2], "c"),
        Err(ApplyError::Ended(Ended::Retired))
    );
}

/// The disks of all three hosts are cloned, and the clones serve. Then host 3 of the original boots
/// with its clone's disk.
#[test]
fn a_disk_from_a_clone_of_the_cluster_disables_no_healthy_node() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    lab.add(&lists[0], "a").unwrap();
    lab.pass(SECOND);

    let mut clone = Lab::new(3, 2);
    for id in 1..=3 {
        clone.sim.crash(name(id));
        let files = lab.hosts.disk(&name(id)).backup();
        clone.hosts.disk(&name(id)).restore(files);
        clone.reboot(id);
    }
    let copies = clone.lists::<3>();
    clone.add(&copies[2], "early").unwrap_err();
    clone.recover(1, [1, 2, 3]).unwrap();
    assert_eq!(clone.add(&copies[2], "clone"), Ok(2));
    clone.pass(SECOND);

    lab.sim.crash("n3");
    let files = clone.hosts.disk("n3").backup();
    lab.hosts.disk("n3").restore(files);
    lab.reboot(3);
    lab.pass(SECOND * 20);
    assert_eq!(lab.add(&lists[0], "b"), Ok(2));
    assert_eq!(lab.read(&lists[1]).unwrap(), ["a", "b"]);
}

#[test]
fn a_wiped_founder_founds_nothing_and_rejoins_its_pair_after_a_recovery() {
    let mut lab = Lab::with([builder(1, 1), builder(2, 2)], 1);
    let lists = lab.lists::<2>();
    let waits = |lab: &mut Lab, on| {
        let refused = lab.add(on, "lost");
        matches!(refused, Err(ApplyError::Unavailable(it)) if it.unavailability == Some(UnavailabilityReason::NotFounded))
    };
    assert!(waits(&mut lab, &lists[0]));
    lab.on(1, async |node| {
        node.bootstrap().await.unwrap();
        assert_eq!(
            node.bootstrap().await,
            Err(BootstrapRefusal::AlreadyBootstrapped.into())
        );
        node.add_peer(2, "n2").await.unwrap();
    });
    assert_eq!(lab.add(&lists[1], "a"), Ok(1));
    lab.pass(SECOND);

    lab.set_cut(1, &[2], true);
    lab.wipe(1);
    let first = lab.open(1, List::default());
    assert!(waits(&mut lab, &first));
    lab.set_cut(1, &[2], false);
    assert_eq!(lab.recover(1, [1, 2]).unwrap().commands["list"], 1);
    assert_eq!(lab.add(&first, "b"), Ok(2));
}

#[test]
fn a_removed_machine_does_not_revive_voters_that_lack_their_volumes() {
    let mut lab = Lab::with([1, 2, 3, 4].map(|me| builder(me, me.max(3))), 1);
    let lists = lab.lists::<4>();
    lab.until_quorate(1, 4);
    lab.add(&lists[0], "a").unwrap();
    lab.on(1, async |node| node.replace_peer(3, 4, "n4").await.unwrap());
    lab.pass(SECOND);
    lab.sim.crash("n3");
    lab.add(&lists[0], "b").unwrap();
    lab.reboot(3);
    for (directory, expected) in [("/unmounted", None), ("/data", Some(2))] {
        for id in [1, 2, 4] {
            lab.reboot_in(id, directory);
        }
        let lists = [1, 2, 4].map(|id| lab.open(id, List::default()));
        let _removed = lab.open_with(3, List::default(), |it| it);
        lab.pass(SECOND * 20);
        assert_eq!(lab.read(&lists[0]).ok().map(|list| list.len()), expected);
        let refusal = expected.map_or(RecoverRefusal::Unnamed([3].map(NodeId).into()), |_| {
            RecoverRefusal::HasMajority
        });
        assert_eq!(lab.recover(1, [1, 2, 4]), Err(refusal.into()));
    }
}

#[test]
fn founders_with_their_first_list_stay_a_majority_and_listen_for_the_others() {
    let mut lab = Lab::with([1, 2, 3, 4, 5].map(|me| builder(me, me.max(3))), 1);
    lab.until_quorate(1, 5);
    lab.on(1, async |node| {
        node.add_peer(4, "n4").await.unwrap();
        node.add_peer(5, "n5").await.unwrap();
        assert_eq!(
            node.add_peer(6, "n6").await,
            Err(PeerRefusal::Outgrown(NodeId(1)).into())
        );
    });
    for id in 1..=3 {
        lab.wipe(id);
    }
    lab.pass(SECOND * 40);
    assert!((1..=5).all(|id| !lab.is_quorate(id)));
    lab.on(4, async |node| node.recover(1..=5).await.unwrap());
    lab.until_quorate(1, 5);
}

/// Hosts 4 to 6 are another cluster. Host 6 has the address at which the first cluster looks for
/// its node 3.
#[test]
fn a_neighbour_with_the_same_key_is_ignored() {
    let start = |me, hosts: [&str; 3]| {
        Node::builder(me)
            .replication()
            .key([7; 32])
            .peers((1..).zip(hosts))
            .store("/data")
    };
    let (ours, theirs) = (["n1", "n2", "n3"], ["n4", "n5", "n6"]);
    let mut lab = Lab::with(
        [1, 2, 3, 4, 5, 6]
            .map(|host| start((host - 1) % 3 + 1, if host > 3 { theirs } else { ours })),
        1,
    );
    let lists = lab.lists::<6>();
    lab.add(&lists[0], "ours").unwrap();
    lab.add(&lists[3], "theirs").unwrap();
    lab.sim.crash("n3");
    for id in [1, 2] {
        lab.builders
            .borrow_mut()
            .insert(id, start(id, ["n1", "n2", "n6"]));
        lab.reboot(id);
    }
    let [first, _second] = lab.lists();
    // Host 6 doesn't join the first cluster, neither with its own disk nor with an empty one.
    for restart in [Lab::reboot, Lab::wipe] {
        lab.set_cut(6, &[4, 5], true);
        restart(&mut lab, 6);
        let sixth = lab.open(6, List::default());
        lab.pass(SECOND * 5);
        assert_eq!(lab.members(1).present.len(), 2);
        lab.set_cut(6, &[4, 5], false);
        lab.until_quorate(6, 3);
        assert_eq!(lab.read(&sixth).unwrap(), ["theirs"]);
        assert_eq!(lab.read(&first).unwrap(), ["ours"]);
    }
}

#[test]
fn a_majority_creates_a_replica_once() {
    let mut lab = Lab::new(3, 1);
    lab.until_quorate(1, 3);
    lab.sim.crash("n1");
    let [second, _third] = [2, 3].map(|id| lab.open(id, List::default()));
    assert_eq!(lab.add(&second, "a"), Ok(1));

    // Nodes 1 and 2 are a majority with empty logs too, once node 2 has lost its disk.
    lab.reboot(1);
    lab.until_quorate(1, 3);
    lab.wipe(2);
    lab.until_quorate(2, 3);
    lab.pass(SECOND);
    lab.sim.crash("n3");
    let [first, _second] = lab.lists();
    lab.until_quorate(1, 2);
    assert!(matches!(
        lab.add(&first, "b"),
        Err(ApplyError::Unavailable(_))
    ));
}
