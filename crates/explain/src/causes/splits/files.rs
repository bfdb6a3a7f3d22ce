//! Cause E: the configuration file, port or key differs between nodes.
//!
//! Its simulated faults edit one machine's file or key before the cluster starts. In a capture, it
//! shows as other ports or unreadable datagrams.

use ringwright_step::Implementation;

use super::SplitCause;
use crate::cause::{Advice, Cause};
use crate::evidence::fact::{FactKind, UnreadableReason};
use crate::evidence::judge::{Assessment, Case};
use crate::evidence::verdict::Reason;
use crate::simulate::builder::ScheduleBuilder;
use crate::simulate::fault::{Circumstance, Fault, Victim, always};
use crate::simulate::remedy::Remedy;
use crate::simulate::{Question, conf};

pub(crate) const SPLIT: SplitCause = SplitCause {
    cause: &CAUSE,
    judge: Some(judge),
    faults: FAULTS,
};

const CAUSE: Cause = Cause {
    letter: 'E',
    title: "configuration, port or key differ between nodes",
    mechanism,
    signs,
    advice: Advice {
        cause: "{} has another corosync.conf or authkey than the others.",
        check: "sha256sum /etc/corosync/{corosync.conf,authkey}  # on each node",
        remedy: "Copy both files from one node to all, then restart corosync.",
    },
    ..Cause::DEFAULTS
};

fn mechanism(_: bool) -> &'static str {
    "The files or keys of the nodes differ, or a daemon still runs with an older file: nodes that do not list one \
         another, or that use different ports or keys, cannot communicate."
}

fn signs(_: Implementation, is_knet: bool) -> &'static [&'static str] {
    if is_knet {
        &[
            "different keys, in the logs of both sides: `Digest does not match. Check crypto key and configuration.` and \
                 `rx: Unable to decrypt packet from ADDRESS`. The node that names all others has the wrong key",
            "checksums of corosync.conf and authkey differ, or the daemon is older than the file",
            "`corosync-cfgtool -s`: no line for a node that this file does not list",
        ]
    } else {
        &[
            "checksums of corosync.conf and authkey differ, or the daemon is older than the file",
            "log: `Received message has invalid digest... ignoring.` on both sides if the keys differ",
            "ss -lun: another port, or 127.0.0.1",
        ]
    }
}

/// Supports cause E if datagrams can't be read or go to another port, or if the given files differ.
fn judge(case: &Case<'_>) -> Assessment {
    let mut assessment = Assessment::default();
    let telling = |kind: &FactKind| {
        matches!(
            kind,
            FactKind::OtherPort { .. }
                | FactKind::OtherCrypto { .. }
                | FactKind::Unlisted { .. }
                | FactKind::Rejected { .. }
                | FactKind::FilesDiffer { .. }
        )
    };
    assessment.supported = case.because_all(telling, "");
    let unread = |kind: &FactKind| matches!(kind, FactKind::Unreadable { reason, .. } if *reason != UnreadableReason::Changed);
    let unread = case.because_all(unread, "");
    // Unreadable datagrams only point to another key if other traffic can be read.
    if case.is_readable() {
        assessment.supported.extend(unread);
    } else {
        assessment.silent.extend(unread);
    }
    let unsupported = |kind: &FactKind| matches!(kind, FactKind::Unsupported { .. });
    let unsupported = case.because_all(unsupported, "");
    assessment.silent.extend(unsupported);
    for fact in case.facts_matching(|kind| matches!(kind, FactKind::NeverSpeaks { .. })) {
        if let FactKind::NeverSpeaks { node } = fact.kind
            && case.outside.iter().any(|(outside, _)| *outside == node)
            && !case.is_absent(node)
        {
            let conclusion = "its machine is up: its nodelist may lack the other nodes";
            assessment.supported.push(case.to_reason(fact, conclusion));
        }
    }
    for fact in case.facts_matching(|kind| matches!(kind, FactKind::FilesAgree { .. })) {
        if case.facts.nodes.len() <= count_files(case) {
            assessment
                .ruled_out
                .push(case.to_reason(fact, "if these are the files that the daemons loaded"));
        }
    }
    if assessment.supported.is_empty()
        && assessment.ruled_out.is_empty()
        && assessment.silent.is_empty()
    {
        assessment.silent.push(Reason {
            at: None,
            text: "ports and encryption match; only the files of all nodes can show whether each nodelist is complete".into(),
        });
    }
    assessment
}

fn count_files(case: &Case<'_>) -> usize {
    let files = case.facts.seen.iter().filter_map(|fact| match fact.kind {
        FactKind::FilesAgree { files } => Some(files),
        _ => None,
    });
    files.max().unwrap_or(0)
}

const FAULTS: &[Fault] = &[
    fault("key", "{} has a different key file", is_encrypted, key),
    fault("port", "{} uses a different port", always, port),
    fault(
        "lists-itself",
        "{} still uses a file that lists only itself",
        always,
        lists_itself,
    ),
    fault(
        "not-listed",
        "the others' files do not list {}",
        several,
        not_listed,
    ),
    fault(
        "lacks-one",
        "the file on {} omits the next node",
        several,
        lacks_one,
    ),
    fault(
        "own-address",
        "the file on {} has a typo in its own address",
        always,
        own_address,
    ),
];

/// A key that no other machine uses.
const OTHER_KEY: u32 = u32::MAX;

const fn fault(
    name: &'static str,
    sentence: &'static str,
    applies: fn(&Question) -> bool,
    draw: fn(&mut ScheduleBuilder),
) -> Fault {
    Fault {
        name,
        cause: &CAUSE,
        sentence,
        circumstance: Circumstance::Standing,
        victim: Victim::Fixed,
        applies,
        remedies: |_, _| vec![Remedy::SameFiles],
        draw,
    }
}

fn is_encrypted(question: &Question) -> bool {
    question.setup.is_encrypted()
}

fn several(question: &Question) -> bool {
    question.setup.machines.len() > 2
}

/// Starts all nodes within two seconds, in any order.
fn start(builder: &mut ScheduleBuilder) {
    for node in builder.nodes.clone() {
        let at = builder.draw_time(0.0, 2.0);
        builder.start(at, &[node]);
    }
    builder.run_until_settled();
}

fn key(builder: &mut ScheduleBuilder) {
    builder.machine(builder.victim).key = Some(OTHER_KEY);
    start(builder);
}

fn port(builder: &mut ScheduleBuilder) {
    builder.edit_file(builder.victim, |text| {
        let port = ringwright_conf::parse("", text)
            .config
            .totem
            .interface
            .mcastport;
        conf::with_key(text, "interface", "mcastport", &(port ^ 2).to_string())
    });
    start(builder);
}

fn lists_itself(builder: &mut ScheduleBuilder) {
    let own = builder.address(builder.victim);
    builder.edit_file(builder.victim, |text| {
        conf::with_nodes(text, |address| address == own)
    });
    start(builder);
}

fn not_listed(builder: &mut ScheduleBuilder) {
    let own = builder.address(builder.victim);
    for node in builder.others() {
        builder.edit_file(node, |text| {
            conf::with_nodes(text, |address| address != own)
        });
    }
    start(builder);
}

fn lacks_one(builder: &mut ScheduleBuilder) {
    let lacked = builder.address(builder.next());
    builder.edit_file(builder.victim, |text| {
        conf::with_nodes(text, |address| address != lacked)
    });
    start(builder);
}

fn own_address(builder: &mut ScheduleBuilder) {
    let own = builder.address(builder.victim);
    builder.edit_file(builder.victim, |text| {
        conf::with_address(text, &own, &format!("s{own}"))
    });
    start(builder);
}
