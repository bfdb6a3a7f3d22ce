//! Messages that a client sends in parts, and everything that can happen between the parts.
//!
//! A message whose sender stays in its group must reach all nodes that have a member when the last
//! part is delivered, whole and once. Any other message must reach none.

use std::time::Duration;

use bytes::Bytes;
use ringwright_totem::group::{Part, PartialKind, Process};
use ringwright_totem::wire::service::cpg::GroupName;
use ringwright_totem::{Input, Rejected};

use crate::nodes::{RingNodes, id};

/// A node's index, a process id and a group.
type Member = (usize, u32, &'static str);

/// The members that send at the same time. Each differs from the first in one respect.
const SENDERS: [Member; 4] = [(0, 1, "a"), (0, 1, "b"), (0, 2, "a"), (1, 1, "a")];
/// A member on the third node, which at first has none in that group.
const LATECOMER: Member = (2, 1, "a");
/// Long enough for all queued parts to be delivered.
const QUIET: Duration = Duration::from_millis(300);

/// Something that happens between two parts.
#[derive(Clone, Copy, Debug)]
enum Interruption {
    Nothing,
    /// The member leaves its group, or joins it if it isn't in it.
    Toggles(Member),
    /// The member's process dies, and a new process with the same id joins.
    Replaced(Member),
    /// The member gives up its message, and sends the earlier parts of another.
    StartsOver(Member),
    /// The node restarts, and its members join again.
    Restarts(usize),
    /// The node is cut off until the next interruption.
    Isolated(usize),
}

fn name(group: &str) -> GroupName {
    GroupName::try_from(group).unwrap()
}

fn join(nodes: &mut RingNodes, (node, pid, group): Member) {
    let group = name(group);
    nodes.feed(node, Input::JoinGroup { pid, group });
}

fn leave(nodes: &mut RingNodes, (node, pid, group): Member, died: bool) {
    let group = name(group);
    nodes.feed(node, Input::LeaveGroup { pid, group, died });
}

/// Returns the input for one of the equally long parts of `message`.
fn part((_, pid, group): Member, message: &Bytes, index: usize, count: usize) -> Input {
    let kind = match index {
        0 => PartialKind::First,
        _ if index + 1 == count => PartialKind::Last,
        _ => PartialKind::Continued,
    };
    let len = message.len() / count;
    let part = Part {
        total: u32::try_from(message.len()).unwrap(),
        kind,
        payload: message.slice(index * len..(index + 1) * len),
    };
    let group = name(group);
    Input::MulticastPart { pid, group, part }
}

/// Returns a message whose bytes depend on `number` and on their place.
fn message(number: usize, len: usize) -> Bytes {
    let byte = |place| u8::try_from((place + 37 * number) % 251).unwrap();
    (0..len).map(byte).collect()
}

/// Returns the messages that a node has delivered from a member.
fn delivered(nodes: &RingNodes, receiver: usize, (node, pid, group): Member) -> Vec<&Bytes> {
    let node = id(node);
    let wanted = (receiver, &name(group), Process { node, pid });
    let all = nodes.delivered.iter();
    all.filter(|(receiver, group, from, _)| (*receiver, group, *from) == wanted)
        .map(|(.., payload)| payload)
        .collect()
}

/// Three nodes on which all [`SENDERS`] send a message in three parts.
struct Senders {
    nodes: RingNodes,
    /// The members that have asked to join.
    members: Vec<Member>,
    /// Each sender's message, and whether it has stayed in its group since the first part.
    messages: Vec<(Member, Bytes, bool)>,
    /// The number of parts that each sender has sent.
    parts_sent: usize,
}

impl Senders {
    fn new() -> Self {
        let mut nodes = RingNodes::with_stored(&[0; 3]);
        let members = [&SENDERS[..], &[(1, 2, "b")]].concat();
        for member in &members {
            join(&mut nodes, *member);
        }
        nodes.until_one();
        let with_message = |(number, sender)| (sender, message(number, 6000), true);
        Self {
            nodes,
            members,
            messages: SENDERS.into_iter().enumerate().map(with_message).collect(),
            parts_sent: 0,
        }
    }

    /// Sends the next part of each message, even the rest of a message whose sender was replaced.
    fn send_parts(&mut self) {
        for (sender, message, _) in &self.messages {
            if self.members.contains(sender) {
                let part = part(*sender, message, self.parts_sent, 3);
                self.nodes.feed(sender.0, part);
            }
        }
        self.parts_sent += 1;
    }

    fn give_up(&mut self, is_affected: impl Fn(Member) -> bool) {
        for (sender, _, has_stayed) in &mut self.messages {
            *has_stayed &= !is_affected(*sender);
        }
    }

    fn interrupt(&mut self, interruption: Interruption) {
        self.nodes.isolated = None;
        let is_in = |member| self.members.contains(&member);
        match interruption {
            Interruption::Toggles(member) if is_in(member) => {
                leave(&mut self.nodes, member, false);
                self.members.retain(|other| *other != member);
                self.give_up(|sender| sender == member);
            }
            Interruption::Toggles(member) => {
                join(&mut self.nodes, member);
                self.members.push(member);
            }
            Interruption::Replaced(member) if is_in(member) => {
                leave(&mut self.nodes, member, true);
                join(&mut self.nodes, member);
                self.give_up(|sender| sender == member);
            }
            Interruption::StartsOver(member) if is_in(member) => {
                let other = message(SENDERS.len() + self.parts_sent, 9000);
                for index in 0..self.parts_sent {
                    self.nodes.feed(member.0, part(member, &other, index, 3));
                }
                self.messages.retain(|(sender, ..)| *sender != member);
                self.messages.push((member, other, true));
            }
            Interruption::Restarts(node) => {
                self.nodes.start(node);
                for member in self.members.iter().filter(|member| member.0 == node) {
                    join(&mut self.nodes, *member);
                }
                self.give_up(|sender| sender.0 == node);
            }
            Interruption::Isolated(node) => {
                self.nodes.isolated = Some(node);
                let is_alone = |nodes: &RingNodes| {
                    nodes.nodes[node].as_ref().unwrap().ring().members() == [id(node)]
                };
                assert!(self.nodes.within(Duration::from_secs(10), is_alone));
            }
            _ => {}
        }
    }
}

#[test]
fn any_two_interruptions_leave_messages_whole() {
    use Interruption::{Isolated, Nothing, Replaced, Restarts, StartsOver, Toggles};
    let mut all = vec![Nothing, Toggles(LATECOMER)];
    all.extend(
        [Toggles, Replaced, StartsOver]
            .map(|of| SENDERS.map(of))
            .concat(),
    );
    all.extend([Restarts, Isolated].map(|of| [0, 1, 2].map(of)).concat());
    let pairs = all
        .iter()
        .flat_map(|one| all.iter().map(|other| [*one, *other]));
    // Without a pause, the parts are still queued or under way when the interruption comes.
    for (pair, pause) in pairs.flat_map(|pair| [(pair, QUIET), (pair, Duration::ZERO)]) {
        let mut run = Senders::new();
        for interruption in pair {
            run.send_parts();
            run.nodes.pass(pause);
            run.interrupt(interruption);
        }
        run.nodes.isolated = None;
        run.nodes.until_one();
        run.nodes.pass(QUIET);
        run.send_parts();
        run.nodes.pass(QUIET);
        for (sender, message, has_stayed) in &run.messages {
            for node in 0..3 {
                let is_here = |member: &Member| (member.0, member.2) == (node, sender.2);
                let is_owed = *has_stayed && run.members.iter().any(is_here);
                let got = delivered(&run.nodes, node, *sender);
                assert!(
                    got == [message][..usize::from(is_owed)],
                    "{pair:?} after {pause:?}: node {node} got {} messages of {sender:?}",
                    got.len()
                );
            }
        }
    }
}

/// The beginning that is sent again is longer than the send queue, which is full already.
#[test]
fn a_new_node_gets_a_message_that_is_longer_than_the_queue() {
    let (sender, count) = ((0, 1, "all"), 12);
    let message = message(0, count * 1_000_000);
    let mut nodes = RingNodes::with_stored(&[0; 2]);
    nodes.kill(1);
    nodes.until_one();
    for index in 0..count {
        let is_delivered = index < 8;
        nodes.feed(0, part(sender, &message, index, count));
        if is_delivered {
            nodes.pass(QUIET);
        } else if index == 8 {
            nodes.start(1);
            nodes.until_one();
            let (now, engine) = (nodes.now, nodes.nodes[0].as_mut().unwrap());
            let refused = engine.handle_input(now, part(sender, &message, index + 1, count));
            assert!(matches!(refused, Err(Rejected::QueueFull { .. })));
            // A service's own message, which announces the need, still finds room.
            nodes.feed(0, Input::ConservativeTimeouts(true));
            nodes.pass(QUIET);
        }
    }
    nodes.pass(QUIET);
    for node in 0..2 {
        assert!(delivered(&nodes, node, sender) == [&message], "node {node}");
    }
}
