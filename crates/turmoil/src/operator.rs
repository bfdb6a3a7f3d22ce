//! The operator of a search, who removes, adds and replaces nodes with `Node::change_peers`.
//!
//! Each fault of [`FaultKind::PEER_CHANGES`] becomes a list of steps. The hosts take the steps that
//! need a node, in `operate`. The search takes the steps that need a machine.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use ringwright::{NodeId, PeerChange, PeerList, Quorum};
use ringwright_faults::{FaultKind, Rng};

/// A successor's id is higher than its predecessor's by this number.
const ID_STEP: u32 = 100;

/// One step of the operator, which concerns one host.
#[derive(Debug)]
pub(crate) enum Step {
    /// The host loses its power until it is set up again.
    SwitchOff,
    /// The host boots with an empty disk, as the node with this id and this list.
    SetUp(NodeId, PeerList),
    /// The operator makes this call on one node after another, until the call succeeds.
    Call(PeerChange, String),
    /// The operator does nothing for so long.
    Wait(Duration),
    /// The operator waits until the host's node has quorum, because only one node may be new.
    Join,
}

/// The operator's plans and progress.
#[derive(Debug, Default)]
pub(crate) struct Operator {
    /// The list of nodes after the last planned step; `None` until a node has been operated.
    pub(crate) list: Option<PeerList>,
    /// The steps that are left, each with its host.
    pub(crate) steps: VecDeque<(String, Step)>,
    /// When the last step has ended.
    pub(crate) last_step_at: Duration,
    /// The id and the list of each host that was set up anew.
    pub(crate) new_nodes: BTreeMap<String, (NodeId, PeerList)>,
    /// The host of the last call, and the earliest time of the next call.
    pub(crate) last_call: (Arc<str>, Duration),
    /// Each call in flight holds a clone, which also ends with the call's process.
    pub(crate) in_flight: Arc<()>,
    /// The last answer to the current step's calls, or their success.
    pub(crate) answer: Option<Result<(), String>>,
}

/// Splits an address into its host and its port.
fn split(address: Option<&String>) -> Option<(&str, u16)> {
    let (host, port) = address?.rsplit_once(':')?;
    Some((host, port.parse().ok()?))
}

impl Operator {
    /// Plans the steps of a fault that begins. If the cluster can't do without a node on `host`,
    /// a witness is removed instead, and `host` is changed. Fails if no change is possible.
    pub(crate) fn plan(
        &mut self,
        kind: FaultKind,
        host: &mut String,
        (length, mut rng): (Duration, Rng),
    ) -> Result<(), String> {
        let missing = || format!("`FaultKind::{kind:?}` needs nodes that call `operate`");
        let list = self.list.as_mut().ok_or_else(missing)?;
        let witnesses = list.peers.values().filter(|peer| peer.is_witness).count();
        let needs_witness = kind == FaultKind::RemovedNode && 2 * witnesses + 1 >= list.peers.len();
        let (old, mut peer, name, port) = (list.peers.iter())
            .find_map(|(id, peer)| {
                let (name, port) = split(peer.address.as_ref())?;
                let suits = needs_witness && peer.is_witness || !needs_witness && name == host;
                suits.then(|| (*id, peer.clone(), name.to_owned(), port))
            })
            .ok_or_else(|| format!("no peer has an address with the name {host}"))?;
        *host = name;
        list.peers.remove(&old);
        let is_lost = rng.chance(500);
        let mut steps = Vec::from_iter(is_lost.then_some(Step::SwitchOff));
        let (new, change, text) = if kind == FaultKind::RemovedNode {
            let mut removal = PeerChange::remove(old);
            // Two nodes are left, and a pair needs a rule for quorum.
            if let [first, second] = list.peers.keys().copied().collect::<Vec<_>>()[..] {
                removal = removal.quorum(Quorum::tie_breaker(*rng.pick(&[first, second])));
            }
            let text = format!("remove node {old}");
            steps.extend([Step::Call(removal, text), Step::Wait(length)]);
            peer.is_witness &= rng.chance(500);
            let address = format!("{host}:{port}");
            let (addition, role) = if peer.is_witness {
                (PeerChange::add_witness(old, address), "witness")
            } else {
                (PeerChange::add(old, address), "node")
            };
            (old, addition, format!("add {role} {old}"))
        } else {
            // Two nodes can't have the same address, not even during a replacement.
            let (new, address) = (NodeId(old.0 + ID_STEP), format!("{host}:{}", port + 1));
            peer.address = Some(address.clone());
            if list.quorum == Quorum::tie_breaker(old) {
                list.quorum = Quorum::tie_breaker(new);
            }
            let text = format!("replace node {old} by node {new}");
            (new, PeerChange::replace(old, new, address), text)
        };
        list.peers.insert(new, peer);
        let call = Step::Call(change.quorum(list.quorum), text);
        let set_up = Step::SetUp(new, list.clone());
        // Operators may start the new node before or after they list it, and both orders have to
        // work.
        steps.extend(if rng.chance(500) {
            [set_up, Step::Wait(length / 4), call, Step::Join]
        } else {
            [call, Step::Wait(length / 4), set_up, Step::Join]
        });
        let steps = steps.into_iter().map(|step| (host.clone(), step));
        self.steps.extend(steps);
        Ok(())
    }

    /// Ends the current step if it needs no node any more, and returns that step with its host.
    pub(crate) fn take_step(&mut self, now: Duration) -> Option<(String, Step)> {
        let (host, step) = self.steps.front()?;
        match step {
            Step::SetUp(id, list) => _ = self.new_nodes.insert(host.clone(), (*id, list.clone())),
            Step::Wait(time) if now < self.last_step_at + *time => return None,
            Step::SwitchOff | Step::Wait(_) => {}
            // A call that is still in flight could undo the next change.
            _ if self.answer == Some(Ok(())) && Arc::strong_count(&self.in_flight) == 1 => {}
            _ => return None,
        }
        (self.last_step_at, self.answer) = (now, None);
        self.steps.pop_front()
    }

    /// Says what the operator waits for; `None` if all steps have been taken.
    pub(crate) fn obstacle(&self) -> Option<String> {
        Some(match (self.steps.front()?, &self.answer) {
            ((_, Step::Call(_, text)), Some(Err(why))) => format!("it can't {text}: {why}"),
            ((_, Step::Call(_, text)), _) => format!("its call to {text} doesn't return"),
            ((host, _), _) => format!("the new node on {host} has no quorum"),
        })
    }
}
