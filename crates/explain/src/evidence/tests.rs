//! Tables of facts and the expected verdicts.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use ringwright_totem::NodeId;

use super::fact::{CapturePoint, Fact, FactKind, Facts, Position, ReturnState, UnreadableReason};
use super::judge::judge;
use super::verdict::{Finding, Verdict};
use crate::trace::decode::Mac;

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);

fn address(last: u8) -> IpAddr {
    Ipv4Addr::new(192, 168, 56, last).into()
}

fn mac(last: u8) -> Mac {
    Mac([2, 0, 0, 0, 0, last])
}

/// Returns the verdicts if node 1 is outside the ring of the others, with additional facts.
fn split(capture_point: CapturePoint, more: &[FactKind]) -> Vec<Verdict> {
    let members = vec![TWO, THREE];
    let outside = FactKind::Outside { node: ONE, members };
    let spoken = [TWO, THREE].map(|node| FactKind::Speaks { node });
    let seen = [outside]
        .into_iter()
        .chain(spoken)
        .chain(more.iter().cloned());
    let facts = Facts {
        source: "a test".into(),
        capture_point,
        start: 0,
        seconds: 20.0,
        nodes: BTreeSet::from([ONE, TWO, THREE]),
        names: [(ONE, "master1".into())].into(),
        addresses: [(address(2), ONE), (address(3), TWO), (address(4), THREE)].into(),
        seen: seen
            .enumerate()
            .map(|(number, kind)| Fact {
                at: Position {
                    seconds: 1.0,
                    number: number as u64,
                },
                kind,
            })
            .collect(),
    };
    judge(&facts, &crate::causes::judges())
}

/// Formats the verdicts: `A+` supported, `A-` ruled out, `A?` silent.
fn summary(verdicts: &[Verdict]) -> String {
    let sign = |finding| match finding {
        Finding::Supported => '+',
        Finding::RuledOut => '-',
        Finding::Silent => '?',
    };
    let summary = verdicts
        .iter()
        .map(|v| format!("{}{}", v.cause.letter, sign(v.finding)));
    summary.collect::<Vec<_>>().join(" ")
}

/// Returns facts and the expected verdicts.
#[expect(clippy::too_many_lines, reason = "a table")]
fn table() -> Vec<(&'static str, Vec<FactKind>, &'static str)> {
    let speaks = || {
        vec![
            FactKind::Speaks { node: ONE },
            FactKind::SpeaksOutside { node: ONE },
        ]
    };
    let with = |mut facts: Vec<FactKind>, more: Vec<FactKind>| {
        facts.extend(more);
        facts
    };
    let refused = |last| FactKind::Refused {
        host: address(2),
        port: 5405,
        last,
    };
    let silent = |back| FactKind::Silent {
        node: ONE,
        seconds: 5.0,
        back,
    };
    let returns = |state| FactKind::Returns { node: ONE, state };
    let unheard = |by, peer| FactKind::DoesNotHear {
        by,
        peer,
        datagrams: 50,
    };
    vec![
        ("nothing but the split", vec![], "A? B? C? D? E? F? G- H-"),
        (
            "the loopback network",
            vec![
                FactKind::Speaks { node: ONE },
                FactKind::Loopback {
                    address: Ipv4Addr::LOCALHOST.into(),
                },
            ],
            "A+ B? C? D- E? F? G- H-",
        ),
        (
            "no ARP reply for an address that sent",
            vec![
                FactKind::Speaks { node: ONE },
                FactKind::NoArpReply {
                    address: address(2),
                    questions: 3,
                },
            ],
            "A+ B? C? D- E? F? G- H-",
        ),
        (
            "back with an empty neighbour table",
            vec![
                FactKind::Speaks { node: ONE },
                silent(true),
                FactKind::RepeatsArp { node: ONE },
            ],
            "A+ B? C? D- E? F? G- H-",
        ),
        (
            "two owners",
            with(
                speaks(),
                vec![
                    FactKind::TwoOwners {
                        address: address(2),
                        macs: vec![mac(1), mac(2)],
                    },
                    unheard(ONE, TWO),
                ],
            ),
            "A- B+ C? D- E? F- G- H-",
        ),
        (
            "frames to the wrong machine",
            with(
                speaks(),
                vec![FactKind::Misdirected {
                    address: address(2),
                    by: address(3),
                    mac: mac(9),
                    owner: mac(1),
                }],
            ),
            "A- B+ C? D- E? F- G- H-",
        ),
        (
            "deaf",
            with(
                speaks(),
                vec![
                    FactKind::OneOwnerEach { addresses: 3 },
                    unheard(ONE, TWO),
                    FactKind::Hears { by: TWO, peer: ONE },
                ],
            ),
            "A- B- C+ D- E? F- G- H-",
        ),
        (
            "mute",
            with(speaks(), vec![unheard(TWO, ONE), unheard(THREE, ONE)]),
            "A- B? C+ D- E? F- G- H-",
        ),
        (
            "port closed, never sent",
            vec![FactKind::NeverSpeaks { node: ONE }, refused(true)],
            "A? B? C- D+ E? F? G- H-",
        ),
        (
            "no ARP reply, never sent",
            vec![
                FactKind::NeverSpeaks { node: ONE },
                FactKind::NoArpReply {
                    address: address(2),
                    questions: 9,
                },
            ],
            "A? B? C? D+ E? F? G- H-",
        ),
        (
            "port open in the end, never sends",
            vec![FactKind::NeverSpeaks { node: ONE }, refused(false)],
            "A? B? C? D? E+ F? G- H-",
        ),
        (
            "another port",
            with(
                speaks(),
                vec![
                    FactKind::OtherPort {
                        host: address(2),
                        port: 5407,
                        usual: 5405,
                    },
                    unheard(ONE, TWO),
                ],
            ),
            "A- B? C? D- E+ F- G- H-",
        ),
        (
            "one is encrypted",
            vec![FactKind::Unreadable {
                hosts: vec![address(2)],
                datagrams: 40,
                reason: UnreadableReason::Unknown,
            }],
            "A? B? C? D? E+ F? G- H-",
        ),
        (
            "one is not listed",
            with(speaks(), vec![FactKind::Unlisted { node: ONE }]),
            "A- B? C? D- E+ F- G- H-",
        ),
        (
            "files differ",
            vec![FactKind::FilesDiffer { why: "so".into() }],
            "A? B? C? D? E+ F? G- H-",
        ),
        (
            "all files agree",
            vec![FactKind::FilesAgree { files: 3 }],
            "A? B? C? D? E- F? G- H-",
        ),
        (
            "some files agree",
            vec![FactKind::FilesAgree { files: 2 }],
            "A? B? C? D? E? F? G- H-",
        ),
        (
            "is paused",
            vec![
                FactKind::Speaks { node: ONE },
                silent(true),
                returns(ReturnState::SameRing),
                FactKind::Answers { node: ONE },
                FactKind::SpeaksOutside { node: ONE },
            ],
            "A- B? C? D- E? F+ G- H-",
        ),
        (
            "returns on its own ring",
            vec![
                FactKind::Speaks { node: ONE },
                silent(true),
                returns(ReturnState::OwnRing),
            ],
            "A? B? C+ D- E? F- G- H-",
        ),
        (
            "its interface comes back",
            vec![
                FactKind::Speaks { node: ONE },
                silent(true),
                returns(ReturnState::OwnRing),
                FactKind::RepeatsArp { node: ONE },
            ],
            "A+ B? C? D- E? F- G- H-",
        ),
        (
            "is restarted",
            vec![
                FactKind::Speaks { node: ONE },
                silent(true),
                returns(ReturnState::Restarted),
            ],
            "A? B? C? D- E? F- G- H-",
        ),
        (
            "returns without naming a ring",
            vec![FactKind::Speaks { node: ONE }, silent(true)],
            "A? B? C? D- E? F? G- H-",
        ),
        (
            "is gone",
            vec![FactKind::Speaks { node: ONE }, silent(false)],
            "A? B? C? D- E? F? G- H-",
        ),
        (
            "loses messages",
            vec![FactKind::Retransmissions { requests: 7 }],
            "A? B? C? D? E? F? G? H-",
        ),
        (
            "one address for two",
            vec![FactKind::SharedAddress {
                address: address(15),
                nodes: vec![ONE, TWO],
            }],
            "A? B? C? D? E? F? G- H+",
        ),
    ]
}

#[test]
fn facts_lead_to_expected_verdicts() {
    for (name, facts, expected) in table() {
        assert_eq!(
            summary(&split(CapturePoint::OnPath, &facts)),
            expected,
            "{name}"
        );
    }
}

#[test]
fn one_hosts_view_of_owners_rules_nothing_out() {
    let facts = [FactKind::OneOwnerEach { addresses: 3 }];
    let found = split(CapturePoint::OnHost(address(3)), &facts);
    assert_eq!(summary(&found), "A? B? C? D? E? F? G- H-");
}

#[test]
fn journal_facts_lead_to_expected_verdicts() {
    for (kind, expected) in [
        (FactKind::AddressGone, "A+ B? C? D? E? F? G- H?"),
        (FactKind::AddressMissing, "A? B? C? D+ E? F? G- H?"),
        (FactKind::Paused, "A? B? C? D? E? F+ G- H?"),
        (
            FactKind::Rejected { datagrams: 9 },
            "A? B? C? D? E+ F? G- H?",
        ),
        (
            FactKind::SendFailed {
                why: "no route".into(),
            },
            "A+ B? C? D? E? F? G- H?",
        ),
    ] {
        let name = kind.name();
        let found = split(CapturePoint::InNode(TWO), &[kind]);
        assert_eq!(summary(&found), expected, "{name}");
    }
}

#[test]
fn every_verdict_has_reasons() {
    for (name, facts, _) in table() {
        for verdict in split(CapturePoint::OnPath, &facts) {
            assert!(!verdict.reasons.is_empty(), "{name}: {:?}", verdict.cause);
            assert!(verdict.reasons.iter().all(|reason| !reason.text.is_empty()));
            let placed = verdict.reasons.iter().any(|reason| reason.at.is_some());
            assert!(
                verdict.finding != Finding::Supported || placed,
                "{name}: {:?}",
                verdict.cause
            );
        }
    }
}
