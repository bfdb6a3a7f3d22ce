//! Describes the outputs of a replayed node as entries: ring events, transmitted datagrams, and
//! group messages.
//!
//! The module `story` calls it for each output. The inputs are described in `input`.

use ringwright_node::unstable::Effect;
use ringwright_totem::group::{self, Process};
use ringwright_totem::wire::Frame;
use ringwright_totem::{Event, NodeId, Output, RingId, Target, ring};

use super::entry::{Detail, EntryBody, Severity};
use super::frame::{frame_name, other_name};
use super::resource;

/// Describes an output; returns `None` for a transitional configuration in which no node left.
pub(super) fn output(effect: &Effect) -> Option<EntryBody> {
    let output = match effect {
        Effect::Ring(output) => output,
        Effect::Resource(output) => return Some(resource::output(output)),
        Effect::Coordination(output) => return Some(super::coordination::output(output)),
        // A replay has no links.
        Effect::Link(_) | Effect::KeyChange(_) | Effect::Contact(_) => return None,
    };
    Some(match output {
        Output::Event(Event::Transitional(c)) if c.left.is_empty() => return None,
        Output::Event(inner) => event(inner),
        Output::Group(event) => group(event),
        Output::Transmit { to, bytes } => {
            let to = match to {
                Target::All => "all".into(),
                Target::Node(node) => format!("node {node}"),
            };
            let kind =
                Frame::decode(bytes).map_or_else(|_| other_name(bytes), |frame| frame_name(&frame));
            let len = bytes.len();
            EntryBody::new("transmit", format!("-> {to}: {kind}, {len} bytes"))
                .with_detail(Detail::Inputs)
                .with("type", kind)
                .with("to", to)
                .with("bytes", len)
        }
        Output::Store(stable) | Output::Preallocate(stable) => {
            EntryBody::new("store", format!("stores ring sequence {}", stable.ring_seq))
                .with_detail(Detail::Inputs)
                .with("ring_seq", stable.ring_seq)
        }
        Output::Ping(node) => EntryBody::new("ping", format!("pings the host of node {node}"))
            .with_detail(Detail::Inputs),
        Output::Drain => EntryBody::new("drain", "discards the datagrams that wait in its socket"),
        Output::Left => {
            EntryBody::new("left", "has sent its leave message").with_detail(Detail::Groups)
        }
    })
}

fn group(event: &group::Event) -> EntryBody {
    match event {
        group::Event::Message {
            group,
            from,
            payload,
        } => {
            let (from, len) = (process(*from), payload.len());
            EntryBody::new("message", format!("group {group}: {len} bytes of {from}"))
                .with_detail(Detail::Inputs)
                .with("group", group.to_string())
                .with("from", from)
                .with("bytes", len)
        }
        group::Event::Membership { group, members, .. } => {
            let members: Vec<_> = members.iter().map(|member| process(*member)).collect();
            EntryBody::new(
                "group",
                format!("group {group}: members {}", members.join(" ")),
            )
            .with_detail(Detail::Groups)
            .with("group", group.to_string())
            .with("members", members)
        }
    }
}

fn event(event: &Event) -> EntryBody {
    let entry = |kind| EntryBody::new(kind, event.to_string());
    match event {
        Event::Ring(inner) => ring(inner),
        Event::Transitional(c) => entry("left")
            .severity(Severity::Bad)
            .with("left", ids(&c.left))
            .with("with", ids(&c.members)),
        Event::Regular(c) => entry("ring")
            .severity(Severity::Good)
            .with("ring", c.ring_id.to_string())
            .with("members", ids(&c.members))
            .with("joined", ids(&c.joined)),
        Event::Synchronised(ring) => entry("synchronised")
            .with_detail(Detail::Groups)
            .with("ring", ring.to_string()),
        Event::Quorum {
            quorate,
            members,
            ring_id,
        } => entry("verdict")
            .severity(if *quorate {
                Severity::Good
            } else {
                Severity::Bad
            })
            .with("quorate", *quorate)
            .with("members", ids(members))
            .with("ring", ring_id.to_string()),
        Event::ExpectedVotes(votes) => entry("expected")
            .with_detail(Detail::Groups)
            .with("votes", *votes),
        Event::QuorumNotice(_) => entry("notice").severity(Severity::Warning),
        Event::ConfigVersion { node, version } => entry("config")
            .with_detail(Detail::Groups)
            .with("node", node.0)
            .with("version", *version),
        Event::Reload { by } => entry("reload").with("by", by.0),
        Event::Rekey { by, phase } => entry("rekey").with("by", by.0).with("phase", *phase),
        Event::ConfigTooOld { .. } => entry("config").severity(Severity::Bad),
        Event::Killed { by, .. } => entry("killed").severity(Severity::Bad).with("by", by.0),
        Event::Undeliverable { .. } => entry("dropped").severity(Severity::Warning),
        _ => entry("event").with_detail(Detail::Groups),
    }
}

fn ring(event: &ring::Event) -> EntryBody {
    use ring::Event as E;
    let entry = |kind| EntryBody::new(kind, event.to_string());
    let phase = |name: &str, ring: &RingId| {
        entry("phase")
            .with("phase", name)
            .with("ring", ring.to_string())
    };
    match event {
        E::Gather(reason) => entry("phase")
            .with("phase", "gather")
            .with("reason", reason.number()),
        E::Commit(ring) => phase("commit", ring),
        E::Recovery(ring) => phase("recovery", ring),
        E::Operational(ring) => phase("operational", ring),
        E::TokenLate(_) => entry("late").severity(Severity::Warning),
        E::Malformed(_) | E::Implausible(_) => entry("dropped").severity(Severity::Warning),
        E::Unlisted(node) => entry("dropped")
            .severity(Severity::Warning)
            .with("node", node.0),
        E::RetransmitRequested { .. } => entry("missing").with_detail(Detail::Groups),
        E::FailedToReceive => entry("failed").severity(Severity::Bad),
        E::Left(node) => entry("goodbye").with("node", node.0),
        E::CannotJoin(node) => entry("apart")
            .severity(Severity::Warning)
            .with("node", node.0),
        E::Stalled(node, _) => entry("stalled")
            .severity(Severity::Warning)
            .with("node", node.0),
        E::Paused => entry("paused").severity(Severity::Bad),
        E::Renumbered(_) => entry("renumbered").severity(Severity::Warning),
        _ => entry("event").with_detail(Detail::Groups),
    }
}

fn process(process: Process) -> String {
    format!("{}:{}", process.node, process.pid)
}

pub(super) fn ids(nodes: &[NodeId]) -> Vec<u32> {
    nodes.iter().map(|node| node.0).collect()
}

/// Formats nodes as `{1,2,3}`.
pub(super) fn list(nodes: &[NodeId]) -> String {
    let nodes: Vec<_> = nodes.iter().map(ToString::to_string).collect();
    format!("{{{}}}", nodes.join(","))
}
