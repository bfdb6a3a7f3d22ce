//! Compares the encryption keys in the members' files before a reload.
//!
//! A member that switched to a different key would be cut off, and perhaps fenced. So the
//! requesting node first asks all members for a fingerprint of their new key, through a process
//! group, and refuses the reload if one differs.

use std::time::Duration;

use ringwright_runtime::NodeHandle;
use ringwright_totem::{NodeId, group};
use serde::{Deserialize, Serialize};

use super::file::ConfigFile;
use super::reload_results::{collect, other_ringwright_members};

/// The process group for requests and answers.
const GROUP: &str = "ringwright.keys";

/// Maximum time to wait for answers. A member that runs corosync doesn't answer.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// A message in the process group [`GROUP`].
#[derive(Debug, Serialize, Deserialize)]
enum Message {
    /// Asks all other members for their fingerprints.
    Request,
    /// The fingerprint of the cipher, hash and key in the sender's files; `None` if the sender
    /// can't use its files.
    Fingerprint(Option<u32>),
}

fn encode(message: &Message) -> Vec<u8> {
    serde_json::to_vec(message).unwrap_or_default()
}

/// Answers other members while the node runs.
pub(super) async fn answer(handle: &NodeHandle, file: &ConfigFile) {
    let started = |node: &ringwright_node::unstable::Stack| node.engine().is_synchronised();
    while handle.until(started).await.is_ok() {
        let Ok(mut session) = handle.join_group(GROUP).await else {
            return;
        };
        while let Ok(event) = session.recv().await {
            let group::Event::Message { from, payload, .. } = event else {
                continue;
            };
            let is_request = matches!(serde_json::from_slice(&payload), Ok(Message::Request));
            if is_request && from.node != handle.me() {
                let fingerprint = file.key_fingerprint(handle).await;
                // A failed send isn't retried, because the requester only waits for a second.
                let _ = session
                    .send(encode(&Message::Fingerprint(fingerprint)))
                    .await;
            }
        }
    }
}

/// Returns the names of members whose key differs from this node's.
pub(super) async fn members_with_other_key(handle: &NodeHandle, file: &ConfigFile) -> Vec<String> {
    let Some(own) = file.key_fingerprint(handle).await else {
        return Vec::new();
    };
    let others = handle
        .query(other_ringwright_members)
        .await
        .unwrap_or_default();
    let Ok(mut session) = handle.join_group(GROUP).await else {
        return Vec::new();
    };
    if others.is_empty() || session.send(encode(&Message::Request)).await.is_err() {
        return Vec::new();
    }
    let read = |payload: &[u8]| match serde_json::from_slice(payload) {
        Ok(Message::Fingerprint(fingerprint)) => Some(fingerprint),
        _ => None,
    };
    let fingerprints = collect(&mut session, &others, WAIT_MAX, read).await;
    let differs = |node: &NodeId| {
        fingerprints
            .get(node)
            .is_some_and(|other| other.is_some_and(|other| other != own))
    };
    let names = others.iter().filter(|(node, _)| differs(node));
    names.map(|(_, name)| name.clone()).collect()
}
