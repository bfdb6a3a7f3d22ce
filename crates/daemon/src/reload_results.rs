//! Collects the results of a reload from all members, so that `ringwright reload` can report them.
//!
//! Each node has its own copy of corosync.conf, which may be invalid or differ from the others.
//! After a reload, each member therefore sends its result to a process group, on which the
//! requesting node listens. Members that run corosync send nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ringwright_node::unstable::Cmap;
use ringwright_node::unstable::manager::Manager;
use ringwright_runtime::{GroupSession, NodeHandle, RequestError};
use ringwright_totem::{NodeId, group};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use tracing::debug;

/// The process group for the reports.
const GROUP: &str = "ringwright.reload";

/// Maximum time to wait for the other members; names in a nodelist may take a while to resolve.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// Notices about a file in use, such as keys that need a restart, or the reason why the file is not
/// used.
pub(crate) type ReloadOutcome = Result<Option<String>, String>;

/// Keys of the configuration map whose values must be the same on all nodes.
pub(crate) type ClusterWideKeys = BTreeMap<String, String>;

/// Returns the keys of a file whose values must be the same on all nodes.
pub(crate) fn cluster_wide_keys(keys: Cmap) -> ClusterWideKeys {
    let is_common = |path: &str| {
        let sections = ["totem.", "quorum.", "nodelist.node."];
        sections.iter().any(|section| path.starts_with(section))
            && !path.starts_with("totem.interface.")
            && !["totem.nodeid", "totem.key", "totem.keyfile"].contains(&path)
    };
    let keys = keys.into_iter().filter(|(path, _)| is_common(path));
    keys.map(|(path, value)| (path, value.to_string()))
        .collect()
}

/// A member's result, and the common keys that it now uses.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct MemberResult {
    /// Whether the member uses its file, with its notices or the reason why not.
    pub(crate) reloaded: ReloadOutcome,
    /// The member's values of the keys that must be equal on all nodes; empty if the member is
    /// leaving.
    pub(crate) common: ClusterWideKeys,
}

/// Reports this node's result to the node that requested the reload.
pub(crate) async fn report(handle: NodeHandle, result: MemberResult) {
    let report = serde_json::to_vec(&result).unwrap_or_default();
    match handle.join_group(GROUP).await {
        Ok(session) => {
            if let Err(error) = session.send(report).await {
                debug!("cannot report the result of the reload: {error}");
            }
        }
        Err(refused) => debug!("cannot report the result of the reload: {refused}"),
    }
}

/// The requesting node's listener for the results of the other members.
#[derive(Debug)]
pub(crate) struct MemberResults {
    /// The membership in the process group [`GROUP`].
    session: GroupSession,
}

impl MemberResults {
    /// Listens for reports. Call this before the reload.
    pub(crate) async fn listen(handle: &NodeHandle) -> Result<Self, RequestError> {
        let session = handle.join_group(GROUP).await?;
        Ok(Self { session })
    }

    /// Waits for the results of all other members, and combines them with this node's. Returns an
    /// error if a member doesn't use its file, or has a different one.
    pub(crate) async fn join(
        mut self,
        handle: &NodeHandle,
        own: Option<String>,
        common: &ClusterWideKeys,
    ) -> ReloadOutcome {
        let others = handle
            .query(other_ringwright_members)
            .await
            .unwrap_or_default();
        let read = |payload: &[u8]| serde_json::from_slice(payload).ok();
        // The summary names members that are late.
        let results = collect(&mut self.session, &others, WAIT_MAX, read).await;
        summary(own, common, &others, &results)
    }
}

/// Waits until each of `nodes` has sent a message that `read` can parse, but no longer than `time`.
/// Returns the last such message of each node.
pub(crate) async fn collect<T>(
    session: &mut GroupSession,
    nodes: &BTreeMap<NodeId, String>,
    time: Duration,
    read: impl Fn(&[u8]) -> Option<T>,
) -> BTreeMap<NodeId, T> {
    let mut received = BTreeMap::new();
    let all = async {
        while nodes.keys().any(|node| !received.contains_key(node)) {
            let Ok(event) = session.recv().await else {
                return;
            };
            if let group::Event::Message { from, payload, .. } = event
                && let Some(read) = read(&payload)
            {
                received.insert(from.node, read);
            }
        }
    };
    let _ = timeout(time, all).await;
    received
}

/// Returns the other members that run ringwright and are still in the nodelist, with their names.
pub(crate) fn other_ringwright_members(
    node: &ringwright_node::unstable::Stack,
) -> BTreeMap<NodeId, String> {
    let config = node.config();
    let members = node.manager().map_or(&[][..], Manager::members);
    let listed = config.nodes().iter();
    listed
        .filter(|entry| entry.id != config.me() && members.contains(&entry.id))
        .map(|entry| (entry.id, entry.cib_name()))
        .collect()
}

/// Combines this node's notices with the results of the others. It is an error if any member
/// refused its file or has different values.
fn summary(
    own: Option<String>,
    common: &ClusterWideKeys,
    others: &BTreeMap<NodeId, String>,
    results: &BTreeMap<NodeId, MemberResult>,
) -> ReloadOutcome {
    let mut lines = Vec::new();
    let mut is_refused = false;
    for (node, name) in others {
        let Some(MemberResult {
            reloaded,
            common: theirs,
        }) = results.get(node)
        else {
            lines.push(format!(
                "{name} has not answered yet: `ringwright status` there shows whether it uses its file"
            ));
            continue;
        };
        match reloaded {
            // Omit notices that equal this node's.
            Ok(Some(more)) if Some(more) != own.as_ref() => lines.push(format!("{name}: {more}")),
            Ok(_) => {}
            Err(why) => {
                is_refused = true;
                lines.push(format!("{name} does not use its changed file: {why}"));
            }
        }
        if let Some(what) = difference(common, theirs) {
            is_refused = true;
            lines.push(format!("{name}: {what}"));
        }
    }
    lines.splice(0..0, own);
    let text = lines.join("\n");
    if is_refused {
        Err(text)
    } else {
        Ok((!text.is_empty()).then_some(text))
    }
}

/// Describes the first common key whose value differs. A leaving node has no keys.
fn difference(ours: &ClusterWideKeys, theirs: &ClusterWideKeys) -> Option<String> {
    if theirs.is_empty() {
        return None;
    }
    let paths: BTreeSet<_> = ours.keys().chain(theirs.keys()).collect();
    let mut differing = paths
        .into_iter()
        .filter(|path| ours.get(*path) != theirs.get(*path));
    let path = differing.next()?;
    let value =
        |keys: &ClusterWideKeys| keys.get(path).map_or("not set", String::as_str).to_owned();
    let more = match differing.count() {
        0 => String::new(),
        more => format!(", and {more} more keys differ"),
    };
    let (theirs, ours) = (value(theirs), value(ours));
    Some(format!(
        "the files differ: {path} is {theirs} there, {ours} here{more}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_named_if_their_results_differ() {
        let others = [(2, "n2"), (3, "n3")].map(|(id, name)| (NodeId(id), name.to_owned()));
        let others = BTreeMap::from(others);
        let verdict = |node, reloaded| {
            let common = ClusterWideKeys::new();
            (NodeId(node), MemberResult { reloaded, common })
        };
        let told = |two: ReloadOutcome, three: Option<ReloadOutcome>| {
            let three = three.map(|three| verdict(3, three));
            let told = [verdict(2, two)].into_iter().chain(three).collect();
            summary(
                Some("a key".into()),
                &ClusterWideKeys::new(),
                &others,
                &told,
            )
        };
        let same = || Ok(Some("a key".to_owned()));
        assert_eq!(told(same(), Some(Ok(None))), same());
        assert_eq!(
            told(Err("an error".into()), Some(Ok(Some("more".into())))),
            Err("a key\nn2 does not use its changed file: an error\nn3: more".into())
        );
        let late = told(same(), None).unwrap().unwrap();
        assert!(late.starts_with("a key\nn3 has not answered yet"), "{late}");
    }

    #[test]
    fn a_differing_value_is_reported() {
        let common =
            |token: &str| ClusterWideKeys::from([("totem.token".to_owned(), token.to_owned())]);
        assert_eq!(difference(&common("1000"), &common("1000")), None);
        assert_eq!(difference(&common("1000"), &ClusterWideKeys::new()), None);
        assert_eq!(
            difference(&common("1000"), &common("3000")).unwrap(),
            "the files differ: totem.token is 3000 there, 1000 here"
        );
    }
}
