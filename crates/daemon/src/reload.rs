//! The task that reloads corosync.conf.
//!
//! SIGHUP reloads only this node. `ringwright reload` sends a message around the ring, on which
//! every member reloads its own file and reports the result to the requester. The module `file`
//! checks and applies the file.

use std::collections::BTreeSet;
use std::time::Duration;

use ringwright_conf::Config;
use ringwright_node::unstable::Stack;
use ringwright_runtime::NodeHandle;
use ringwright_totem::cmap::Value as CmapValue;
use ringwright_totem::quorum::Options;
use ringwright_totem::{Event, NodeId, QuorumCall};
use tokio::signal::unix::Signal;
use tokio::sync::broadcast::error::RecvError;
use tokio::time::timeout;
use tracing::{debug, info, warn};

use super::ReloadResult;
use super::reload_results::{ClusterWideKeys, MemberResult, cluster_wide_keys, report};
use super::server::Daemon;
use crate::libqb::Code;

/// Reloads the file on each request. Returns only when a reloaded file no longer lists this node,
/// with that configuration.
pub(super) async fn serve_requests(daemon: &Daemon, hangups: &mut Signal) -> Box<Config> {
    let mut events = daemon.handle.events();
    // True while the file can't take effect because removed members must leave first.
    let mut is_waiting = false;
    loop {
        // The node that has asked all members to reload, or `None` for a SIGHUP.
        let by = tokio::select! {
            _ = hangups.recv() => {
                info!("SIGHUP: reloading the configuration");
                None
            }
            event = events.recv() => match event {
                Ok(Event::Reload { by }) => Some(by),
                Ok(Event::Synchronised(_)) if is_waiting => Some(daemon.handle.me()),
                // A missed event may have been a reload.
                Err(RecvError::Lagged(_)) => Some(daemon.handle.me()),
                Ok(_) => continue,
                // The node has stopped; another task handles that.
                Err(RecvError::Closed) => std::future::pending().await,
            },
        };
        let reloaded = match apply(daemon, by.is_some()).await {
            Ok(ReloadResult::Removed(config)) => {
                warn!(
                    "this node was removed from the nodelist: it leaves, and waits until it is listed again"
                );
                if by.is_some_and(|by| by != daemon.handle.me()) {
                    let result = MemberResult {
                        reloaded: Ok(None),
                        common: ClusterWideKeys::new(),
                    };
                    report(daemon.handle.clone(), result).await;
                }
                withdraw_votes(&daemon.handle, &config).await;
                return config;
            }
            Ok(ReloadResult::Now(more)) => {
                is_waiting = false;
                Ok(more)
            }
            Ok(ReloadResult::Later(why)) => {
                is_waiting = true;
                Ok(Some(why))
            }
            Err(why) => Err(why),
        };
        let Some(by) = by else { continue };
        daemon.answer_reload(&reloaded);
        if by != daemon.handle.me() {
            let common = cluster_wide_keys(daemon.file.keys());
            let result = MemberResult { reloaded, common };
            tokio::task::spawn_local(report(daemon.handle.clone(), result));
        }
    }
}

/// Applies the file. Like corosync, it sets cmap keys that tell clients that a reload is in
/// progress, and how it ended.
async fn apply(daemon: &Daemon, on_all: bool) -> Result<ReloadResult, String> {
    let marks = [
        "config.totemconfig_reload_in_progress",
        "config.reload_in_progress",
    ];
    let mark = |value| {
        for key in marks {
            daemon
                .map
                .borrow_mut()
                .put(key, Some(&CmapValue::U8(value)));
        }
    };
    mark(1);
    let applied = daemon.file.apply(&daemon.handle, on_all).await;
    daemon.refresh_map().await;
    let status = if applied.is_ok() {
        Code::Ok
    } else {
        Code::InvalidParam
    };
    let status = CmapValue::I32(status as i32);
    daemon
        .map
        .borrow_mut()
        .put("config.reload_status", Some(&status));
    mark(0);
    applied
}

/// Returns the members of the ring with their votes.
fn votes(node: &Stack) -> impl Iterator<Item = (NodeId, u32)> {
    let quorum = node.engine().quorum().into_iter();
    quorum.flat_map(|quorum| {
        let voters = quorum.voters();
        voters.filter_map(|id| Some((id, quorum.info(id)?.votes)))
    })
}

/// How long a removed node waits for the removed nodes with lower ids to withdraw their votes
/// first.
const OTHER_REMOVED_NODES_WAIT: Duration = Duration::from_secs(3);

/// Sets this node's votes to 0 and lowers the expected votes, before it leaves for good. Otherwise
/// the remaining nodes might briefly lose quorum and stop all resources, if another node is down or
/// is removed too.
async fn withdraw_votes(handle: &NodeHandle, new: &Config) {
    let majority = |node: &Stack| {
        node.config()
            .quorum()
            .is_some_and(|options: &Options| options.exclusivity().is_plain())
    };
    if !handle.query(majority).await.unwrap_or_default() {
        return;
    }
    let options = new.quorum_options();
    let listed: BTreeSet<NodeId> = options.nodes.iter().map(|(id, _)| *id).collect();
    let me = handle.me();
    // One node at a time: the quorum may survive the removal of one node's votes, but not of
    // several.
    let others_have_left = move |node: &Stack| {
        let mut before = votes(node).filter(|(id, _)| *id < me && !listed.contains(id));
        before.all(|(_, votes)| votes == 0)
    };
    let _ = timeout(OTHER_REMOVED_NODES_WAIT, handle.until(others_have_left)).await;
    let votes_left = move |node: &Stack| {
        let others = votes(node).filter(|(id, _)| *id != me);
        others.map(|(_, votes)| votes).sum::<u32>()
    };
    let left = handle.query(votes_left).await.unwrap_or_default();
    let listed = options.nodes.iter().map(|(_, votes)| votes).sum();
    let expected = match options.expected_votes {
        0 => listed,
        expected => expected,
    };
    // votequorum refuses a call that would lose the quorum. Which of the two calls must come first
    // depends on the votes, so try both twice.
    for _ in 0..2 {
        let calls = [
            QuorumCall::SetExpected(expected.max(left)),
            QuorumCall::SetVotes(me, 0),
        ];
        for call in calls {
            if let Err(refused) = handle.quorum_call(call).await {
                debug!("cannot withdraw votes: {refused}");
            }
        }
    }
}
