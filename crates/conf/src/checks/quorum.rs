//! Checks for votequorum options that conflict with each other or with the nodelist.
//!
//! The rules aren't duplicated here: this module creates a trial `Votequorum`, and turns its
//! refusals and notices into diagnostics.

use ringwright_totem::NodeId;
use ringwright_totem::quorum::{Notice, Options, Refusal, TwoNode, Votequorum};

use crate::diagnostic::Report;
use crate::quorum::ALLOW_DOWNSCALE;
use crate::{Config, Provider, Span};

/// Code of errors that corosync only reports when votequorum starts (exit status 20 instead of 8).
pub const QUORUM_CONFLICT: &str = "quorum-conflict";

/// Lets votequorum validate its own options.
pub(super) fn check_options(config: &Config, report: &mut Report) {
    if config.quorum.provider != Some(Provider::Votequorum) || config.nodes.is_empty() {
        return;
    }
    let options = numbered_options(config);
    // Our votequorum lacks this option, so the trial below can't find corosync's conflict.
    let mut unsupported = config.unsupported_quorum_keys();
    if options.device.is_some() && unsupported.any(|key| key == ALLOW_DOWNSCALE) {
        let message = "allow_downscale cannot be combined with a quorum device";
        let found = report.error(QUORUM_CONFLICT, config.span_of(ALLOW_DOWNSCALE), message);
        found.help("remove `allow_downscale`");
    }
    match Votequorum::new(NodeId(1), &options) {
        Err(refusal) => {
            let place = first_span(config, refusal.keys());
            let found = report.error(QUORUM_CONFLICT, place, refusal.to_string());
            found.help(conflict_help(refusal));
        }
        Ok((_, notices)) => {
            for notice in notices {
                match notice {
                    // If corosync also disables the option, report corosync's reason.
                    Notice::TwoNodeOff { .. } if is_two_node_disabled(config) => {
                        report_notice(config, &Notice::TwoNodeOverridden, report);
                    }
                    notice => report_notice(config, &notice, report),
                }
            }
        }
    }
}

/// Returns the quorum options with the nodes numbered 1, 2, 3 and so on. The real ids don't matter
/// for validation, and may be unknown until host names are resolved.
fn numbered_options(config: &Config) -> Options {
    let votes = config.nodes.iter().map(|node| node.votes);
    Options {
        nodes: (1..).map(NodeId).zip(votes).collect(),
        ..config.quorum_options()
    }
}

/// Returns true if corosync itself disables `two_node` in favour of `auto_tie_breaker`.
pub(crate) fn is_two_node_disabled(config: &Config) -> bool {
    let options = Options {
        two_node_semantics: TwoNode::Corosync,
        ..numbered_options(config)
    };
    Votequorum::new(NodeId(1), &options)
        .is_ok_and(|(_, notices)| notices.contains(&Notice::TwoNodeOverridden))
}

/// Adds a warning for a notice from votequorum, unless the notice concerns no key of the file.
fn report_notice(config: &Config, notice: &Notice, report: &mut Report) {
    if notice.keys().is_empty() {
        return;
    }
    let place = first_span(config, notice.keys());
    if let Notice::TwoNodeOff { .. } = notice {
        report.warn("two-node", place, notice.to_string()).help(
            "corosync keeps it on and makes every part of one or two nodes quorate: remove the key everywhere",
        );
        return;
    }
    let found = report.warn("quorum-option", place, notice.to_string());
    if let Some(help) = notice_help(notice) {
        found.help(help);
    }
}

/// Suggests a change with which corosync starts.
fn conflict_help(refusal: Refusal) -> &'static str {
    match refusal {
        Refusal::NothingExpected => "list every node in the nodelist",
        Refusal::TwoNodeWithDevice => "remove `two_node`",
        Refusal::OddTieBreakerWithLastManStanding { .. } => "write `wait_for_all: 1` beside them",
        Refusal::LastManStandingWithDevice => "remove `last_man_standing`",
        Refusal::TieBreakerWithDevice => "remove `auto_tie_breaker`",
        Refusal::DeviceVotesUnclear { .. } => "remove `quorum_votes` from every node",
        Refusal::DeviceVotesMissing | Refusal::DeviceVotesTooMany { .. } => {
            "remove `expected_votes`: the votes follow from the nodelist and the device"
        }
    }
}

/// Suggests a change that makes a disabled option effective.
fn notice_help(notice: &Notice) -> Option<&'static str> {
    Some(match notice {
        Notice::TieBreakerNodeUnused => "write `auto_tie_breaker: 1` beside it, or remove it",
        Notice::TieBreakerNodeUnreadable => {
            "write `lowest`, `highest`, or node ids separated by blanks"
        }
        Notice::TwoNodeOverridden => "remove `two_node`",
        Notice::TieBreakerOverridden { .. } => "write `wait_for_all: 1` beside it",
        _ => return None,
    })
}

/// Warns that corosync's implementation of `two_node` can split larger clusters.
pub(super) fn warn_of_two_node_splits(config: &Config, report: &mut Report) {
    let options = config.quorum_options();
    let asked = options.two_node != 0
        && !is_two_node_disabled(config)
        && options.two_node_semantics == TwoNode::Corosync;
    let nodes = config.nodes.len();
    if config.quorum.provider == Some(Provider::Votequorum) && asked && nodes > 2 {
        let message =
            format!("two_node makes every part of one or two of the {nodes} nodes quorate");
        let found = report.warn("two-node", config.span_of("quorum.two_node"), message);
        found.help("remove the key, or `two_node_semantics: corosync`");
    }
}

/// Returns the location of the first of these keys that exists.
fn first_span(config: &Config, keys: &[&str]) -> Span {
    let written = keys
        .iter()
        .find_map(|key| config.cmap.get(key))
        .map(|entry| entry.span);
    written.unwrap_or_else(|| config.span_of(keys.first().unwrap_or(&"quorum")))
}
