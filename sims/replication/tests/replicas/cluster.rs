//! Tests of an embedded cluster's peers, keys, leaders and shards.

use std::time::Duration;

use ringwright::NodeId;
use ringwright::replication::{
    ApplyError, Candidacy, ClusterError, PeerRefusal, Peers, Replicated, Shards,
};
use ringwright::{BuildError, Builder, Node};

use super::{Lab, List, builder, name};

impl Lab {
    pub(super) fn lead(&mut self, id: u32) -> Candidacy {
        self.on(id, async |node| node.campaign("indexer").await.unwrap())
    }

    pub(super) fn members(&mut self, id: u32) -> Peers {
        self.on(id, async |node| node.watch_peers().borrow().clone())
    }

    pub(super) fn is_quorate(&mut self, id: u32) -> bool {
        self.on(id, async |node| node.watch_members().borrow().is_quorate)
    }

    pub(super) fn until(&mut self, mut holds: impl FnMut(&mut Self) -> bool) {
        let end = self.sim.elapsed() + Duration::from_secs(20);
        while !holds(self) {
            assert!(
                self.sim.elapsed() < end,
                "the condition doesn't hold within 20 s"
            );
            self.pass(Duration::from_millis(20));
        }
    }

    pub(super) fn until_quorate(&mut self, id: u32, present: usize) {
        self.until(|lab| {
            lab.on(id, async move |node| {
                node.watch_members().borrow().is_quorate
                    && node.watch_peers().borrow().present.len() == present
            })
        });
    }

    pub(super) fn leads(&mut self, id: u32, candidacy: &Candidacy) -> bool {
        let candidacy = candidacy.clone();
        self.on(id, async move |_| candidacy.is_leader())
    }

    fn shards(&mut self, id: u32, mine: &Shards<u8>) -> Vec<u8> {
        let mine = mine.clone();
        self.on(id, async move |_| {
            mine.owned().into_iter().map(|it| it.0).collect()
        })
    }
}

#[test]
fn what_cannot_work_is_refused() {
    let mut lab = Lab::new(1, 1);
    let other = || Node::builder(1).replication().peers([(1, "n1:7400")]);
    for (builder, error) in [
        (other(), "has no key"),
        (other().key("short"), "at least 16"),
        (other().key([7; 32]).clear_text(), "is set too"),
        (
            other().clear_text().peers([(2, "n1")]),
            "isn't among the peers",
        ),
        (
            other().clear_text().peers([(1, "n1"), (2, "N1:5405")]),
            "are both at",
        ),
        (
            other()
                .clear_text()
                .peers([(1, "10.0.0.1"), (2, "::ffff:10.0.0.1")]),
            "are both at",
        ),
        (
            other()
                .clear_text()
                .peers([(1, "10.0.0.1"), (2, "fd00::2")]),
            "same version of IP",
        ),
        (
            other()
                .clear_text()
                .listen("0.0.0.0")
                .peers([(1, "n1"), (2, "fd00::2")]),
            "same version of IP",
        ),
        (other().clear_text().peers([(1, "n1")]), "can't listen"),
        (other().clear_text().store("/data"), "is locked"),
        (
            other().clear_text().hang_timeout(Duration::ZERO),
            "hang timeout",
        ),
    ] {
        let refused: BuildError = lab.on(1, async |_| builder.start().await.unwrap_err());
        assert!(refused.to_string().contains(error), "{refused}");
    }
    lab.on(1, async |node| {
        node.bootstrap().await.unwrap();
        assert!(matches!(
            node.add_peer(2, "n1").await,
            Err(ClusterError::Refused(PeerRefusal::AddressTaken(NodeId(1))))
        ));
        assert!(matches!(
            node.remove_peer(1).await,
            Err(ClusterError::Refused(PeerRefusal::Needed(NodeId(1))))
        ));
        assert!(node.shards("shards", [1, 1]).await.is_err());
    });
}

#[test]
fn nodes_with_another_key_or_name_stay_outside() {
    let mut lab = Lab::with(
        [
            builder(1, 4),
            builder(2, 4),
            builder(3, 4).key([8; 32]),
            builder(4, 4).cluster_name("test"),
        ],
        1,
    );
    lab.pass(Duration::from_secs(3));
    assert_eq!([1, 3, 4].map(|id| lab.members(id).present.len()), [2, 1, 1]);
}

#[test]
fn a_cluster_grows_by_agreement_and_not_by_restarts() {
    let mut lab = Lab::with(
        [1, 2, 3, 4, 5].map(|me| builder(me, if me > 3 { 5 } else { 3 }).data(name(me))),
        1,
    );
    let lists = lab.lists::<5>();
    let assign =
        |lab: &mut Lab, id| lab.on(id, async |node| node.shards("shards", 0..48).await.unwrap());
    let shards = [1, 2, 3, 4, 5].map(|id| assign(&mut lab, id));
    let owned = |lab: &mut Lab| [1, 2, 3, 4, 5].map(|id| lab.shards(id, &shards[id as usize - 1]));
    lab.until(|lab| owned(lab).map(|it| it.len()) == [16, 16, 16, 0, 0]);
    lab.until(|lab| {
        lab.members(5)
            .present
            .get(&NodeId(1))
            .is_some_and(|it| it == b"n1")
    });
    assert_eq!(lab.members(5).voters, [1, 2, 3].map(NodeId).into());

    let before = owned(&mut lab);
    lab.on(1, async |node| node.add_peer(4, "n4").await.unwrap());
    lab.until(|lab| owned(lab).map(|it| it.len()) == [12, 12, 12, 12, 0]);
    let after = owned(&mut lab);
    assert!((0..3).all(|it| after[it].iter().all(|shard| before[it].contains(shard))));
    lab.on(2, async |node| node.add_peer(5, "n5").await.unwrap());
    lab.sim.crash("n1");
    lab.sim.crash("n2");
    assert_eq!(lab.add(&lists[3], "a"), Ok(1));

    // Nodes 1 and 2 still have their old list of three peers, in which they are a majority.
    for id in 3..=5 {
        lab.sim.crash(name(id));
    }
    let candidacies = [1, 2].map(|id| {
        lab.reboot(id);
        lab.lead(id)
    });
    lab.pass(Duration::from_secs(3));
    assert!(!lab.leads(1, &candidacies[0]) && !lab.leads(2, &candidacies[1]));
    assert!(!lab.is_quorate(1));
    lab.on(1, async |node| node.recover([1, 2]).await.unwrap());
    lab.until(|lab| lab.leads(1, &candidacies[0]) || lab.leads(2, &candidacies[1]));
}

#[test]
fn a_node_that_was_away_meets_the_peers_that_have_replaced_the_others() {
    let mut lab = Lab::with([1, 2, 3, 4].map(|me| builder(me, me.max(3))), 1);
    let lists = lab.lists::<4>();
    lab.until_quorate(1, 4);
    lab.add(&lists[0], "a").unwrap();
    lab.sim.crash("n1");
    lab.on(2, async |node| node.replace_peer(3, 4, "n4").await.unwrap());
    lab.sim.crash("n3");
    // Node 1 also has another port now.
    let moved = builder(1, 3).peers([(1, "n1:7400"), (2, "n2"), (3, "n3")]);
    lab.builders.borrow_mut().insert(1, moved);
    lab.reboot(1);
    let first = lab.open(1, List::default());
    lab.until(|lab| lab.read(&first).is_ok() && lab.members(4).addresses[&NodeId(1)] == "n1:7400");
    lab.sim.crash("n2");
    assert_eq!(lab.add(&first, "b"), Ok(2));
}

#[test]
fn a_leader_outlasts_a_paused_peer_and_its_late_command_is_refused() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    let first = lab.lead(1);
    let won =
        |lab: &mut Lab, id, it: Candidacy| lab.on(id, async move |_| it.elected().await.unwrap());
    let old = won(&mut lab, 1, first.clone());
    let second = lab.lead(2);
    lab.hosts.pause("n3");
    lab.pass(Duration::from_secs(2));
    lab.hosts.resume("n3");
    lab.until_quorate(1, 3);

    // The command passes the check of the lease, and is then held up by the partition.
    lab.sim.partition("n1", "n2");
    lab.sim.partition("n1", "n3");
    let (replica, term) = (lists[0].1.clone(), old.clone());
    let late = lab.begin(1, async move |_| {
        assert!(term.is_valid());
        replica.apply("late".into()).guard(&term).await
    });
    let new = won(&mut lab, 2, second.clone());
    assert!(new.token() > old.token() && !lab.leads(1, &first));
    assert_eq!(lab.read(&lists[1]), Ok(vec![]));
    lab.sim.repair("n1", "n2");
    lab.sim.repair("n1", "n3");
    assert_eq!(lab.finish(late), Err(ApplyError::Deposed));

    let mut leader = lab.on(3, async |node| node.watch_leader("indexer").await.unwrap());
    lab.until(|lab| {
        let second = second.clone();
        lab.on(2, async move |_| second.hand_over(1).await.is_ok())
    });
    lab.pass(Duration::from_millis(500));
    assert!(!lab.leads(1, &first), "the old leader still has its term");
    let token = new.token();
    drop(new);
    let last = won(&mut lab, 1, first);
    let seen = lab.on(3, async move |_| leader.changed().await.unwrap().unwrap());
    assert!(last.token() > token && (seen.node.0, seen.token) == (1, last.token()));
}

#[test]
fn the_key_changes_while_commands_go_on() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    lab.add(&lists[0], "a").unwrap();
    for key in [[9; 32], [8; 32]] {
        lab.on(1, async move |node| node.change_key(key).await.unwrap());
    }
    lab.add(&lists[0], "b").unwrap();
    lab.until(|lab| lab.members(1).other_keys == [2, 3].map(NodeId).into());
    lab.on(2, async |node| node.change_key([8; 32]).await.unwrap());
    let restart = |lab: &mut Lab, builder| {
        lab.builders.borrow_mut().insert(3, builder);
        lab.reboot(3);
        lab.pass(Duration::from_secs(3));
        lab.add(&lists[0], "c").unwrap();
        lab.is_quorate(3)
    };
    assert!(restart(
        &mut lab,
        builder(3, 3).key([8; 32]).previous_key([7; 32])
    ));
    assert!(!restart(&mut lab, builder(3, 3)));
    assert!(restart(&mut lab, builder(3, 3).key([8; 32])));
}

#[test]
fn a_key_is_tried_on_some_nodes_and_rolled_back() {
    let mut lab = Lab::new(3, 1);
    lab.until_quorate(1, 3);
    let mut restart = |id, builder: Builder<Replicated>| {
        lab.sim.crash(name(id));
        lab.pass(Duration::from_secs(1));
        lab.builders.borrow_mut().insert(id, builder);
        lab.reboot(id);
        lab.pass(Duration::from_secs(3));
        assert!((1..=3).all(|id| lab.members(id).present.len() == 3));
    };
    for id in [1, 2] {
        restart(id, builder(id, 3).key([8; 32]).previous_key([7; 32]));
    }
    // While node 3 restarts, all members that are left have the new key.
    restart(3, builder(3, 3));
    restart(1, builder(1, 3).previous_key([8; 32]));
    restart(2, builder(2, 3));
    restart(1, builder(1, 3));
}
