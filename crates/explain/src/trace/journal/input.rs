//! Describes the inputs of a replayed node as entries: datagrams, timeouts, hints about links, and
//! requests of clients.
//!
//! The module `story` calls it for each input. The outputs are described in `event`.

use bytes::Bytes;
use ringwright_node::unstable::Request;
use ringwright_totem::wire::Frame;
use ringwright_totem::{Config, GroupName, Input, LinkHint, QuorumCall};

use super::entry::{Detail, EntryBody};
use super::frame::{frame_name, frame_sender, other_name};
use super::{coordination, resource};

pub(super) fn describe(request: &Request) -> EntryBody {
    match request {
        Request::Ring(input) => of_ring(input),
        Request::Coordination(input) => coordination::input(input),
        Request::Resource(input) => resource::describe(input),
        Request::StopResources => EntryBody::new("leaving", "is asked to stop its resources"),
    }
}

fn of_ring(input: &Input) -> EntryBody {
    match input {
        Input::Datagram(datagram) => received(datagram),
        Input::Timeout => EntryBody::new("timeout", "a deadline").with_detail(Detail::Inputs),
        Input::LinkHint(hint) => link_hint(*hint),
        Input::Preallocated(seq) => {
            EntryBody::new("stored", format!("ring sequence {seq} is stored"))
                .with_detail(Detail::Inputs)
                .with("ring_seq", *seq)
        }
        Input::ConservativeTimeouts(is_conservative) => {
            let who = if *is_conservative { "a" } else { "no" };
            EntryBody::new(
                "timeouts",
                format!("{who} client needs conservative timeouts"),
            )
            .with_detail(Detail::Groups)
            .with("conservative", *is_conservative)
        }
        Input::JoinGroup { pid, group } => {
            of_process("join", format!("process {pid} joins"), *pid, group)
                .with_detail(Detail::Groups)
        }
        Input::LeaveGroup { pid, group, died } => {
            let how = if *died { "died in" } else { "leaves" };
            of_process("leave", format!("process {pid} {how}"), *pid, group)
                .with_detail(Detail::Groups)
                .with("died", *died)
        }
        Input::Multicast {
            pid,
            group,
            payload,
        } => {
            let len = payload.len();
            let what = format!("process {pid} sends {len} bytes to");
            of_process("send", what, *pid, group).with("bytes", len)
        }
        Input::MulticastPart { pid, group, part } => {
            let (len, total) = (part.payload.len(), part.total);
            let what = format!("process {pid} sends {len} of {total} bytes to");
            of_process("send part", what, *pid, group).with("bytes", len)
        }
        Input::Quorum(call) => {
            let detail = match call {
                QuorumCall::Device(_) => Detail::Groups,
                _ => Detail::Rings,
            };
            EntryBody::new("call", format!("an operator's call: {call:?}"))
                .with_detail(detail)
                .with("call", format!("{call:?}"))
        }
        Input::Reload => EntryBody::new("reload", "asks all members to reload their files"),
        Input::Kill { node, reason } => {
            EntryBody::new("kill", format!("tells node {node} to exit: {reason}"))
                .with("node", node.0)
                .with("reason", reason.to_string())
        }
        Input::Rekey { phase } => {
            EntryBody::new("rekey", format!("announces phase {phase} of a key change"))
                .with("phase", *phase)
        }
        Input::Reconfigure(config) => EntryBody::new("config", describe_configuration(config)),
        Input::Leave => EntryBody::new("leaving", "is asked to leave"),
    }
}

fn received(datagram: &Bytes) -> EntryBody {
    let frame = Frame::decode(datagram).ok();
    let kind = frame
        .as_ref()
        .map_or_else(|| other_name(datagram), frame_name);
    let node = frame.as_ref().and_then(frame_sender);
    let from = node.map_or_else(|| "unknown".into(), |node| format!("node {node}"));
    let len = datagram.len();
    EntryBody::new("datagram", format!("<- {from}: {kind}, {len} bytes"))
        .with_detail(Detail::Inputs)
        .with("type", kind)
        .with("from", node.map(|node| node.0))
        .with("bytes", len)
}

/// Describes the action of a process in a group.
fn of_process(kind: &'static str, what: String, pid: u32, group: &GroupName) -> EntryBody {
    EntryBody::new(kind, what + &format!(" group {group}"))
        .with_detail(Detail::Inputs)
        .with("pid", pid)
        .with("group", group.to_string())
}

/// Summarises a new configuration in one line.
pub(super) fn describe_configuration(config: &Config) -> String {
    let nodes: Vec<_> = config.nodes().iter().map(|node| node.id).collect();
    format!(
        "applies a new configuration: nodes {}, token {} ms",
        super::event::list(&nodes),
        config.timing().token().as_millis()
    )
}

fn link_hint(hint: LinkHint) -> EntryBody {
    match hint {
        LinkHint::PortUnreachable(node)
        | LinkHint::ProcessGone(node)
        | LinkHint::PortReported(node) => {
            let text = format!("the host of node {node} refuses datagrams");
            EntryBody::new("refused", text)
                .with_detail(Detail::Groups)
                .with("node", node.0)
        }
        LinkHint::Restarted(node) => {
            let text = format!("a new process of node {node} answers");
            EntryBody::new("restarted", text)
                .with_detail(Detail::Groups)
                .with("node", node.0)
        }
        LinkHint::HostUp(node) => {
            let text = format!("the host of node {node} answers a ping");
            EntryBody::new("pong", text)
                .with_detail(Detail::Inputs)
                .with("node", node.0)
        }
        LinkHint::ProcessUp(node) => {
            let text = format!("a link to node {node} works again");
            EntryBody::new("linked", text)
                .with_detail(Detail::Inputs)
                .with("node", node.0)
        }
        LinkHint::Relayed(node) => {
            let text = format!("node {node} is reached through another member, or is sending");
            EntryBody::new("relayed", text)
                .with_detail(Detail::Inputs)
                .with("node", node.0)
        }
        LinkHint::SlowReassembly(node) => {
            let text = format!("a long message of node {node} is arriving slowly");
            EntryBody::new("slow-reassembly", text)
                .with_detail(Detail::Inputs)
                .with("node", node.0)
        }
        LinkHint::LinkDown => {
            let text = "this node's own address or carrier is gone";
            EntryBody::new("unplugged", text).with_detail(Detail::Rings)
        }
    }
}
