//! Describes a node's inputs and outputs that concern replicas, leader election and shards, as
//! entries of a replayed journal.
//!
//! The modules `input` and `event` delegate to it.

use ringwright_node::unstable::coordination::{
    ClusterInput, Input, Output, ReplicaId, ReplicaInput, Report, replica,
};

use super::entry::{Detail, EntryBody};

fn name(id: ReplicaId) -> String {
    if id == ReplicaId::REGISTRY {
        "the registry".into()
    } else {
        format!("replica {}", id.0)
    }
}

/// Returns only the name of an enum's variant, because its fields may hold whole logs or the
/// application's data.
fn variant(value: &impl std::fmt::Debug) -> String {
    let text = format!("{value:?}");
    text.chars().take_while(char::is_ascii_alphabetic).collect()
}

pub(super) fn input(input: &Input) -> EntryBody {
    let (detail, text) = match input {
        Input::Start(_) => (
            Detail::Groups,
            "starts to vote on leaders and shards".into(),
        ),
        Input::Open(id, open) => (
            Detail::Groups,
            format!("opens `{}` as {}", open.name, name(*id)),
        ),
        Input::Close(id) => (Detail::Groups, format!("closes {}", name(*id))),
        Input::Cluster(ClusterInput::Candidacy { group, .. }) => {
            (Detail::Groups, format!("is a candidate for {group}"))
        }
        Input::Cluster(ClusterInput::Resign(group)) => {
            (Detail::Groups, format!("resigns from {group}"))
        }
        Input::Cluster(input) => (
            Detail::Inputs,
            format!("for the cluster: {}", variant(input)),
        ),
        Input::Replica(id, ReplicaInput::Commands(commands)) => (
            Detail::Inputs,
            format!("issues {} commands to {}", commands.len(), name(*id)),
        ),
        Input::Replica(id, input) => (
            Detail::Inputs,
            format!("for {}: {}", name(*id), variant(input)),
        ),
    };
    EntryBody::new("cluster", text).with_detail(detail)
}

pub(super) fn output(output: &Output) -> EntryBody {
    let (detail, text) = match output {
        Output::Won { group, fence, .. } => (
            Detail::Groups,
            format!("{group}: wins token {}", fence.token),
        ),
        Output::Lost(token, why) => (Detail::Groups, format!("loses token {token}: {why}")),
        Output::Hung(true) => (Detail::Rings, "its program hangs".into()),
        Output::Hung(false) => (Detail::Rings, "its program runs again".into()),
        Output::Report(id, Report::Serves(serves)) => {
            let verb = if *serves { "takes" } else { "pauses" };
            (Detail::Groups, format!("{} {verb} commands", name(*id)))
        }
        Output::Replica(id, replica::Output::Stop(why)) => {
            (Detail::Rings, format!("{} stops: {why}", name(*id)))
        }
        Output::Replica(id, output) => (
            Detail::Inputs,
            format!("from {}: {}", name(*id), variant(output)),
        ),
        Output::Report(id, report) => (
            Detail::Inputs,
            format!("from {}: {}", name(*id), variant(report)),
        ),
        output => (
            Detail::Inputs,
            format!("from the cluster: {}", variant(output)),
        ),
    };
    EntryBody::new("cluster", text).with_detail(detail)
}
