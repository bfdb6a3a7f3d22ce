//! The hosts' part in the steps of the [operator](crate::operator): the calls to their nodes.

use std::sync::Arc;
use std::time::Duration;

use ringwright::{Builder, Ended, Node, PeerChange};
#[cfg(doc)]
use ringwright_faults::FaultKind;
use ringwright_runtime::observer;

use crate::operator::Step;
use crate::recorder::{self, Recorder};
use crate::timeline::Event;

/// How often each node looks for work.
const POLL_PERIOD: Duration = Duration::from_millis(200);
/// How long the operator waits for an answer before it also calls another node.
const CALL_PATIENCE: Duration = Duration::from_secs(3);
/// How much longer the last node that was called has to wait, because that node may be cut off.
const HEAD_START: Duration = Duration::from_secs(1);

/// Waits until the node has ended, as [`Node::ended`] does. Meanwhile, the search may call
/// [`Node::change_peers`] on the node, for the faults of [`FaultKind::PEER_CHANGES`]. Cancel safe.
pub async fn operate(node: &Node) -> Ended {
    loop {
        if let Ok(ended) = tokio::time::timeout(POLL_PERIOD, node.ended()).await {
            return ended;
        }
        let Some(Some((change, _in_flight))) = recorder::with(|recorder| recorder.take_call(node))
        else {
            continue;
        };
        observer::mark_call("while it changes", &"the peers");
        let result = node.change_peers(change).await;
        recorder::with(|recorder| recorder.on_answer(result.map_err(|why| why.to_string())));
    }
}

/// Returns the builder with which the search has set this host up as a new node. It has the node's
/// id, the peers, the witnesses and the rule for quorum; add the rest as to your own builder.
///
/// Returns `None` unless a fault of [`FaultKind::PEER_CHANGES`] has emptied this host's disk.
#[must_use]
pub fn new_node() -> Option<Builder> {
    let (me, list) =
        recorder::with(|recorder| recorder.operator.new_nodes.get(&*recorder.host()).cloned())??;
    let peers = list.peers.iter();
    let addresses = (peers.clone()).filter_map(|(id, peer)| Some((*id, peer.address.as_ref()?)));
    let builder = Node::builder(me).peers(addresses).quorum(list.quorum);
    let witnesses = peers.filter(|(_, peer)| peer.is_witness);
    Some(witnesses.fold(builder, |builder, (id, _)| builder.witness(*id)))
}

impl Recorder {
    /// Returns the call that the current host's node has to make now.
    fn take_call(&mut self, node: &Node) -> Option<(PeerChange, Arc<()>)> {
        let (now, me) = (self.now(), self.host());
        let operator = &mut self.operator;
        operator.list = operator.list.take().or_else(|| node.peers());
        let (last_host, mut due) = operator.last_call.clone();
        if last_host == me {
            due += HEAD_START;
        }
        match operator.steps.front()? {
            (host, Step::Join) if **host == *me && node.watch_members().borrow().is_quorate => {
                operator.answer = Some(Ok(()));
                None
            }
            (_, Step::Call(change, text)) if due <= now && operator.answer != Some(Ok(())) => {
                let call = (change.clone(), operator.in_flight.clone());
                let event = Event::Fault(format!("is asked to {text}"));
                operator.last_call = (me.clone(), now + CALL_PATIENCE);
                self.push(me, event);
                Some(call)
            }
            _ => None,
        }
    }

    fn on_answer(&mut self, answer: Result<(), String>) {
        let text = match &answer {
            Ok(()) => "has changed the peers".into(),
            Err(why) => format!("hasn't changed the peers: {why}"),
        };
        self.push(self.host(), Event::Fault(text));
        self.operator.last_call.1 = self.now() + POLL_PERIOD;
        if self.operator.answer != Some(Ok(())) {
            self.operator.answer = Some(answer);
        }
    }
}
