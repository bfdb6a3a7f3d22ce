//! Describes the inputs and outputs of a replayed node's resource manager as entries.
//!
//! The modules `input` and `event` delegate to it.

use ringwright_node::unstable::manager::resource::{Fencing, WatchdogLease};
use ringwright_node::unstable::manager::{Change, Event, Input, Output};

use super::entry::{Detail, EntryBody, Severity};

pub(super) fn describe(input: &Input) -> EntryBody {
    match input {
        Input::Done { attempt, outcome } => {
            EntryBody::new("outcome", format!("action {}: {outcome}", attempt.0))
                .with_detail(Detail::Groups)
                .with("attempt", attempt.0)
                .with("code", u8::from(outcome.code))
                .with("status", outcome.execution.op_status())
        }
        Input::Renewed {
            resource, renewal, ..
        } => EntryBody::new("renewal", format!("lease of {resource}: {renewal}"))
            .with_detail(Detail::Inputs)
            .with("resource", resource.clone()),
        Input::Revoked { attempt } => EntryBody::new(
            "revoked",
            format!("action {}: the host has released it", attempt.0),
        )
        .with_detail(Detail::Groups)
        .with("attempt", attempt.0),
        Input::Stored(_) => {
            EntryBody::new("stored", "the configuration is on the disk").with_detail(Detail::Inputs)
        }
        Input::Change { id, change } => {
            EntryBody::new("change", format!("is asked to {}", describe_change(change)))
                .with("id", *id)
        }
    }
}

fn describe_change(change: &Change) -> String {
    let all = |what: &Option<String>, name| {
        what.as_ref()
            .map_or_else(|| format!("all {name}s"), |one| format!("{name} {one}"))
    };
    match change {
        Change::Replace { text, .. } => {
            format!("replace the configuration by one of {} bytes", text.len())
        }
        Change::Cleanup { resource, node } => {
            let (resource, node) = (all(resource, "resource"), all(node, "node"));
            format!("forget the history of {resource} on {node}")
        }
        Change::Attribute { node, name, value } => match value {
            Some(value) => format!("set {name}={value} on node {node}"),
            None => format!("remove {name} from node {node}"),
        },
        Change::Fail { resource, node } => format!("declare {resource} failed on node {node}"),
        Change::Introduce(node) => format!("note that the new node {node} holds nothing"),
        Change::Forget(node) => format!("forget the removed node {node}"),
        Change::ConfirmFenced { node } => format!("confirm that node {node} is off"),
    }
}

pub(super) fn output(output: &Output) -> EntryBody {
    match output {
        Output::Store(base) => {
            let version = base.version();
            EntryBody::new("configuration", format!("stores configuration {version}"))
                .with_detail(Detail::Inputs)
                .with("version", version.to_string())
        }
        Output::Act(action) => {
            let (operation, resource) = (action.operation, &action.resource);
            let attempt = action.attempt.0;
            let text = format!("action {attempt}: {operation} {resource}");
            EntryBody::new("action", text)
                .with_detail(Detail::Groups)
                .with("attempt", attempt)
                .with("resource", resource.clone())
                .with("operation", operation.to_string())
        }
        Output::Cancel(attempt) => {
            EntryBody::new("cancel", format!("cancels action {}", attempt.0))
                .with_detail(Detail::Groups)
                .with("attempt", attempt.0)
        }
        Output::Renew { resource, .. } => {
            EntryBody::new("renew", format!("renews the lease of {resource}"))
                .with_detail(Detail::Inputs)
                .with("resource", resource.clone())
        }
        Output::Revoke { attempt, node, .. } => EntryBody::new(
            "revoke",
            format!(
                "action {}: asks the host of node {node} to release it",
                attempt.0
            ),
        )
        .with_detail(Detail::Groups)
        .with("attempt", attempt.0)
        .with("node", node.0),
        Output::AwaitNetwork { attempt, action } => EntryBody::new(
            "await-network",
            format!(
                "action {}: checks the network for {}",
                attempt.0, action.resource
            ),
        )
        .with_detail(Detail::Groups)
        .with("attempt", attempt.0),
        Output::RevocationNonce(_) => EntryBody::new(
            "revocation-nonce",
            "replaces the nonce that revokes its leases".to_owned(),
        )
        .with_detail(Detail::Inputs),
        Output::Watchdog(lease) => watchdog(lease.as_ref()),
        Output::Fence { attempt, request } => fence(attempt.0, request),
        Output::Changed { id, result } => match result {
            Ok(version) => EntryBody::new(
                "changed",
                format!("all members have stored configuration {version}"),
            ),
            Err(error) => EntryBody::new("changed", format!("a change is refused: {error}"))
                .severity(Severity::Warning),
        }
        .with("id", *id),
        Output::Event(event) => {
            EntryBody::new("resource", event.to_string()).severity(severity(event))
        }
    }
}

fn fence(attempt: u64, request: &Fencing) -> EntryBody {
    let target = request.target.clone().unwrap_or_default();
    let (operation, agent) = (request.operation, &request.agent);
    let text = format!("action {attempt}: {agent} {operation} {target}");
    let severity = if operation.stops_target() {
        Severity::Warning
    } else {
        Severity::Plain
    };
    EntryBody::new("fence", text)
        .severity(severity)
        .with("attempt", attempt)
        .with("target", target)
}

fn watchdog(lease: Option<&WatchdogLease>) -> EntryBody {
    let Some(lease) = lease else {
        return EntryBody::new("watchdog", "feeds its watchdog without a limit".to_owned());
    };
    EntryBody::new(
        "watchdog",
        format!("feeds its watchdog until {}", lease.until),
    )
    .with_detail(Detail::Inputs)
}

fn severity(event: &Event) -> Severity {
    match event {
        Event::NotPlaced(_)
        | Event::Fenced {
            failure: Some(_), ..
        } => Severity::Bad,
        Event::Done {
            result, expected, ..
        } if *result != (0, *expected) => Severity::Bad,
        Event::WaitingForLeases { .. }
        | Event::LeaseExpired { .. }
        | Event::NotRenewed { .. }
        | Event::Fenced { .. }
        | Event::FenceFailed { .. }
        | Event::MixedVersions { .. }
        | Event::ForeignConfiguration { .. }
        | Event::Dropped { .. } => Severity::Warning,
        _ => Severity::Plain,
    }
}
