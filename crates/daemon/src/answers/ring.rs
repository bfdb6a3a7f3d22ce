//! Builds the answers for `ringwright status`, `members` and `quorum`, and converts the events of
//! process groups for `cpg watch`.

use ringwright_node::unstable::{MemberState, Stack};
use ringwright_totem::NodeId;
use ringwright_totem::group::{self, Process, Reason};
use ringwright_totem::quorum::{Info, info_flag};

use crate::control::report::{
    Change, Detection, Device, GroupEvent, Member, Payload, Quorum, Sender, Voter, Votes,
};

/// Returns every node that is or was a member.
pub(crate) fn members(node: &Stack) -> Vec<Member> {
    let config = node.config();
    let members = node.members().iter().map(|(id, member)| {
        let entry = node.entry(*id);
        Member {
            node: id.0,
            name: name(node, *id),
            address: entry.map_or_else(String::new, |entry| entry.address.clone()),
            joined: member.state == MemberState::Joined,
            join_count: member.join_count,
            config_version: member.config_version,
            local: *id == config.me(),
        }
    });
    members.collect()
}

/// Returns the mode of failure detection that is in force in the node's ring.
pub(crate) fn detection(node: &Stack) -> Detection {
    let ring = node.engine().ring();
    let (mode, pause) = (ring.mode(), ring.timing().pause_survived());
    Detection {
        mode: if mode.is_patient() { "patient" } else { "fast" }.into(),
        why: mode.to_string(),
        pause_ms: u64::try_from(pause.as_millis()).unwrap_or(u64::MAX),
    }
}

/// Returns the node's quorum state.
pub(crate) fn quorum(node: &Stack) -> Quorum {
    let me = node.config().me();
    let votequorum = node.engine().quorum();
    let voter = |id: &NodeId| {
        let info = votequorum.and_then(|v| v.info(*id));
        Voter {
            node: id.0,
            name: name(node, *id),
            votes: info.as_ref().map_or(0, |info| info.votes),
            local: *id == me,
            device: info.as_ref().and_then(device_state),
        }
    };
    let ring = node.ring_id();
    Quorum {
        provider: votequorum.map(|_| "corosync_votequorum".into()),
        node: me.0,
        ring: ring.to_string(),
        ring_seq: ring.seq,
        quorate: node.is_quorate(),
        votes: node.vote_info(me).map(|info| votes(&info)),
        members: node.engine().ring().members().iter().map(voter).collect(),
        why: match votequorum {
            None => "No quorum provider is configured: a node is always quorate.\n".into(),
            Some(_) if node.is_quorum_suspended() => {
                "Not quorate: this node doesn't hear most members of its ring.\n".into()
            }
            Some(votequorum) => votequorum.explain().to_string(),
        },
    }
}

fn votes(info: &Info) -> Votes {
    let names = [
        (info_flag::TWO_NODE, "2Node"),
        (info_flag::QUORATE, "Quorate"),
        (info_flag::WAIT_FOR_ALL, "WaitForAll"),
        (info_flag::LAST_MAN_STANDING, "LastManStanding"),
        (info_flag::AUTO_TIE_BREAKER, "AutoTieBreaker"),
        (info_flag::DEVICE_REGISTERED, "Qdevice"),
    ];
    let has = |flag| info.flags & flag != 0;
    Votes {
        expected: info.expected,
        highest: info.highest,
        total: info.total,
        quorum: info.quorum,
        quorate: has(info_flag::QUORATE),
        flags: names
            .iter()
            .filter(|(flag, _)| has(*flag))
            .map(|(_, name)| (*name).into())
            .collect(),
        device: has(info_flag::DEVICE_REGISTERED).then(|| Device {
            name: info.device_name.to_string(),
            votes: info.device_votes,
            cast: has(info_flag::DEVICE_CAST_VOTE),
        }),
    }
}

/// Formats the quorum device's flags (alive, casts its vote, master wins) as corosync-quorumtool
/// does.
fn device_state(info: &Info) -> Option<String> {
    let has = |flag| info.flags & flag != 0;
    has(info_flag::DEVICE_REGISTERED).then(|| {
        let either = |flag, yes: &'static str, no| if has(flag) { yes } else { no };
        format!(
            "{},{},{}",
            either(info_flag::DEVICE_ALIVE, "A", "NA"),
            either(info_flag::DEVICE_CAST_VOTE, "V", "NV"),
            either(info_flag::DEVICE_MASTER_WINS, "MW", "NMW"),
        )
    })
}

/// Returns the name of a node: from the nodelist, otherwise its address, otherwise its id.
fn name(node: &Stack, id: NodeId) -> String {
    match node.entry(id) {
        Some(entry) if !entry.name.is_empty() => entry.name.clone(),
        Some(entry) if !entry.address.is_empty() => entry.address.clone(),
        _ => id.to_string(),
    }
}

fn sender(process: Process) -> Sender {
    Sender {
        node: process.node.0,
        pid: process.pid,
    }
}

fn change((process, reason): &(Process, Reason)) -> Change {
    let reason = match reason {
        Reason::Join => "join",
        Reason::Leave => "leave",
        Reason::NodeDown => "nodedown",
        Reason::NodeUp => "nodeup",
        Reason::ProcDown => "procdown",
    };
    Change {
        node: process.node.0,
        pid: process.pid,
        reason: reason.into(),
    }
}

/// Converts a group's event for clients.
pub(crate) fn group_event(event: &group::Event) -> GroupEvent {
    match event {
        group::Event::Message { from, payload, .. } => GroupEvent::Message {
            from: sender(*from),
            payload: Payload::new(payload),
        },
        group::Event::Membership {
            members,
            joined,
            left,
            ..
        } => GroupEvent::Membership {
            members: members.iter().copied().map(sender).collect(),
            joined: joined.iter().map(change).collect(),
            left: left.iter().map(change).collect(),
        },
    }
}
