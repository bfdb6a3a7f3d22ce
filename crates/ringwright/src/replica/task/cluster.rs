//! Keeps a replica in line with its node's cluster: it has the same voters, and shuts out the earlier owners of what the node has won.

use std::collections::BTreeSet;
use std::future::pending;

use ringwright_replica::Fence;
use tokio::sync::watch;
use tracing::info;

use super::Task;
use crate::replica::error::list;
use crate::replica::ties::{Pulse, Ties, Voters};

pub(super) struct Cluster {
    /// `None` if the replica has voters of its own.
    voters: Option<watch::Receiver<Option<Voters>>>,
    fences: watch::Receiver<Vec<Fence>>,
    /// The highest token that was sent, and the number of its command.
    token: u64,
    pub(super) fenced: u64,
    pulse: watch::Sender<Pulse>,
}

impl Cluster {
    pub(super) fn new(ties: &Ties, may_follow: bool, pulse: watch::Sender<Pulse>) -> Self {
        let mut voters =
            Some(ties.voters.subscribe()).filter(|it| may_follow && it.borrow().is_some());
        if let Some(voters) = &mut voters {
            voters.mark_changed();
            ties.add_follower(pulse.subscribe());
        }
        let mut cluster = Self {
            voters,
            fences: ties.fences.subscribe(),
            token: 0,
            fenced: 0,
            pulse,
        };
        cluster.forget_fences();
        cluster
    }

    fn voters(&self) -> Option<Voters> {
        self.voters.as_ref()?.borrow().clone()
    }

    /// Returns the cluster's voters, if the replica follows those.
    pub(super) fn first_voters(&self) -> Option<BTreeSet<u32>> {
        self.voters().map(|it| it.nodes)
    }

    /// Waits for a change of the cluster's voters. Cancel safe.
    pub(super) async fn changed(&mut self) {
        if let Some(voters) = &mut self.voters
            && voters.changed().await.is_ok()
        {
            return;
        }
        pending::<()>().await;
    }

    /// The replica's commands are numbered anew, and those under way are lost.
    pub(super) fn forget_fences(&mut self) {
        (self.token, self.fenced) = (0, 0);
        self.fences.mark_changed();
    }
}

impl Task {
    pub(super) fn follow_cluster(&mut self) {
        if let Some(Voters { nodes, is_agreed }) = self.cluster.voters() {
            self.replica.set_first_voters(self.now(), &nodes);
            self.replica.follow_voters(is_agreed.then_some(&nodes));
        }
    }

    pub(super) fn on_committed_voters(&mut self, voters: BTreeSet<u32>) {
        if self.cluster.pulse.borrow().voters != voters {
            info!("{} is stored by nodes {}", self.name, list(&voters));
            self.cluster
                .pulse
                .send_modify(|pulse| pulse.voters = voters);
            self.follow_cluster();
        }
    }

    /// Sends the fences of the terms that the node has won since the last call, ahead of the program's next command or read.
    pub(super) fn send_fences(&mut self) {
        let cluster = &mut self.cluster;
        if !cluster.fences.has_changed().unwrap_or(false) {
            return;
        }
        for fence in cluster.fences.borrow_and_update().iter() {
            if fence.token > cluster.token {
                (cluster.token, cluster.fenced) =
                    (fence.token, self.replica.command_as(fence.clone(), None));
            }
        }
    }

    pub(super) fn publish_pulse(&mut self) {
        let (serves, voters) = (self.serves, self.replica.voters());
        // Until all hellos have arrived, there always seems to be an obstacle. So only one that has lasted counts.
        let may_serve = serves
            || voters.intersection(&self.members).count() > voters.len() / 2
                && self.obstacle.is_none();
        self.cluster.pulse.send_if_modified(|pulse| {
            let is_news = (pulse.serves, pulse.may_serve, &pulse.members)
                != (serves, may_serve, &self.members);
            if is_news {
                (pulse.serves, pulse.may_serve, pulse.members) =
                    (serves, may_serve, self.members.clone());
            }
            is_news
        });
    }
}
