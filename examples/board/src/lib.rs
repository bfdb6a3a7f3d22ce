//! A notice board: each node posts one notice, and every node shows the notices of all nodes it is connected to.
//!
//! The whole board is [`run`], which an application spawns alongside its node. The tests (`tests/simulated.rs`) run the same
//! function on simulated hosts in virtual time, with network partitions and crashes.

use std::collections::BTreeMap;

use ringwright::Node;
use ringwright::group::{Event, Session};
use tokio::sync::watch;

/// The notices shown on the board.
pub type Board = BTreeMap<u32, String>;

/// Maintains a board until the node ends, or until the other end of either channel is dropped.
///
/// Messages and memberships arrive in the same order everywhere, so connected nodes show the same board. A node's notice
/// disappears when it leaves; when a node joins, all nodes post theirs again.
pub async fn run(handle: Node, mut notice: watch::Receiver<String>, shown: watch::Sender<Board>) {
    let Ok(mut session) = handle.join("board").await else {
        return;
    };
    loop {
        let sent = tokio::select! {
            biased;
            event = session.recv() => match event {
                Ok(event) => on_event(event, &session, &notice, &shown).await,
                Err(_) => return,
            },
            changed = notice.changed() => match changed {
                Ok(()) => post(&session, &notice).await,
                Err(_) => return,
            },
        };
        if !sent || shown.is_closed() {
            return;
        }
    }
}

/// Returns false once the node has ended.
async fn on_event(
    event: Event,
    session: &Session,
    notice: &watch::Receiver<String>,
    shown: &watch::Sender<Board>,
) -> bool {
    match event {
        Event::Message { from, payload, .. } => {
            let text = String::from_utf8_lossy(&payload).into_owned();
            shown.send_modify(|board| {
                board.insert(from.node, text);
            });
            true
        }
        Event::Membership {
            members, joined, ..
        } => {
            shown.send_modify(|board| {
                board.retain(|node, _| members.iter().any(|member| member.node == *node));
            });
            joined.is_empty() || post(session, notice).await
        }
    }
}

async fn post(session: &Session, notice: &watch::Receiver<String>) -> bool {
    let text = notice.borrow().clone();
    session.send(text).await.is_ok()
}
