//! Explanations of splits, for the report's configuration and for others.

use ringwright_step::scenario::REPORT;
use ringwright_step::script::text;
use ringwright_step::{Implementation, Setup};

use super::{Answer, Fault, File, Question, Remedy, Symptom, explain, rank};
use crate::causes;

const SEEDS: u64 = 6;

fn find(name: &str) -> &'static Fault {
    causes::faults()
        .into_iter()
        .find(|it| it.name == name)
        .unwrap()
}

fn conf(nodes: u32, quorum: &str) -> String {
    let entry = |n| {
        format!("  node {{\n    nodeid: {n}\n    name: n{n}\n    ring0_addr: 10.1.0.{n}\n  }}\n")
    };
    let entries: Vec<String> = (1..=nodes).map(entry).collect();
    let entries = entries.concat();
    format!(
        "totem {{\n  version: 2\n  transport: udpu\n}}\nnodelist {{\n{entries}}}\nquorum {{\n  provider: corosync_votequorum\n{quorum}}}\n"
    )
}

fn question(text: &str, implementation: Implementation, symptom: Option<Symptom>) -> Question {
    let (name, text) = ("corosync.conf".to_owned(), text.to_owned());
    let setup = Setup::from_files(
        &[File {
            name,
            text,
            key: None,
        }],
        implementation,
    )
    .expect("a cluster");
    Question::new(causes::faults(), setup, symptom, SEEDS)
}

fn ask(question: &Question) -> Answer {
    explain(question, &|_, _| ())
}

fn first_causes(answer: &Answer, count: usize) -> Vec<char> {
    let mut causes = Vec::new();
    for ranked in &answer.ranked {
        if !causes.contains(&ranked.fault.cause.letter) {
            causes.push(ranked.fault.cause.letter);
        }
    }
    causes.truncate(count);
    causes
}

#[test]
fn the_report_has_the_expected_causes() {
    let answer = ask(&question(
        REPORT,
        Implementation::Corosync2_4_3,
        Some(Symptom::Alone(1)),
    ));
    assert_eq!(first_causes(&answer, 2), ['B', 'A']);
    let best = &answer.ranked[0];
    assert_eq!(best.run.outcome.groups(), "{1}{2,3}");
    assert!(best.varies && best.singles_out);
    for proof in &best.proofs {
        let (before, after) = (proof.before, proof.after);
        if proof.remedy.is_about_quorum() {
            let [before, after] = [before, after].map(|it| it.no_quorum + it.split_brain);
            assert!(after < before, "{}", proof.remedy);
        } else {
            assert_eq!(after.lasting, 0, "{}", proof.remedy);
        }
    }
    let never: Vec<_> = answer.unable.iter().map(|(fault, _)| fault.name).collect();
    assert!(
        never.contains(&"loss") && never.contains(&"start-order"),
        "{never:?}"
    );
}

#[test]
fn corosync_3_has_other_causes() {
    let answer = ask(&question(
        REPORT,
        Implementation::Corosync3_1_7,
        Some(Symptom::Alone(1)),
    ));
    let gap = answer
        .ranked
        .iter()
        .find(|ranked| ranked.fault.name == "gap-alone");
    assert!(gap.is_none());
    assert_eq!(first_causes(&answer, 1), ['B']);
}

#[test]
fn a_steady_symptom_is_a_misconfiguration() {
    let mut steady = question(
        REPORT,
        Implementation::Corosync2_4_3,
        Some(Symptom::Alone(1)),
    );
    steady.steady = true;
    let cause = first_causes(&ask(&steady), 1)[0];
    assert!(matches!(cause, 'C' | 'E'), "{cause}");
}

#[test]
#[ignore = "long: simulates many schedules"]
fn long_removing_two_node_prevents_split_brains() {
    for implementation in Implementation::COROSYNC {
        let answer = ask(&question(REPORT, implementation, None));
        let cut = answer
            .ranked
            .iter()
            .find(|ranked| ranked.fault.name == "cut")
            .expect("a split");
        assert_eq!(cut.summary.counts.split_brain, SEEDS, "{implementation}");
        let without = cut
            .proofs
            .iter()
            .find(|proof| proof.remedy == Remedy::RemoveTwoNode);
        assert_eq!(without.expect("a remedy").after.split_brain, 0);
        assert!(answer.remedied.before.split_brain > 0);
        assert_eq!(answer.remedied.after.split_brain, 0, "{implementation}");
    }
}

#[test]
#[ignore = "long: simulates many schedules"]
fn long_ringwright_never_has_a_split_brain() {
    let answer = ask(&question(REPORT, Implementation::Ringwright, None));
    assert_eq!(answer.remedied.before.split_brain, 0);
    assert_eq!(answer.remedied.before.two_addresses, 0);
}

/// Returns how often `cut` split the cluster, and the remedies that helped.
fn cut(text: &str) -> (u64, Vec<Remedy>) {
    let answer = ask(&question(text, Implementation::Corosync3_1_7, None));
    let mut ranked = answer.ranked.into_iter();
    let cut = ranked.find(|ranked| ranked.fault.name == "cut");
    let cut = cut.expect("a split");
    let remedies = cut.proofs.iter().map(|proof| proof.remedy);
    (cut.summary.counts.split_brain, remedies.collect())
}

#[test]
#[ignore = "long: simulates many schedules"]
fn long_every_side_is_quorate_without_a_provider() {
    let text = conf(3, "").replace("provider: corosync_votequorum", "");
    assert_eq!(cut(&text).0, SEEDS);
}

#[test]
#[ignore = "long: simulates many schedules"]
fn long_too_low_expected_votes_should_be_removed() {
    let (split, remedies) = cut(&conf(3, "  expected_votes: 1\n"));
    assert!(split > 0);
    assert!(remedies.contains(&Remedy::RemoveExpectedVotes));
}

#[test]
fn only_corosync_2_encrypts_udpu() {
    let is_encrypted = conf(3, "").replace("udpu", "udpu\n  secauth: on");
    let together = |implementation| {
        question(&is_encrypted, implementation, None)
            .without_fault()
            .1
    };
    assert!(together(Implementation::Corosync2_4_3));
    assert!(!together(Implementation::Corosync3_1_7));
}

#[test]
#[ignore = "long: simulates many schedules"]
fn long_a_version_that_refuses_the_files_isnt_a_remedy() {
    let newer = |text: &str| {
        let answer = ask(&question(text, Implementation::Corosync3_1_7, None));
        let mut proofs = answer.ranked.iter().flat_map(|ranked| &ranked.proofs);
        proofs.any(|proof| proof.remedy == Remedy::Run(Implementation::Ringwright))
    };
    assert!(newer(&conf(3, "")));
    let sctp = "transport: knet\n  interface {\n    knet_transport: sctp\n  }";
    assert!(!newer(&conf(3, "").replace("transport: udpu", sctp)));
}

#[test]
fn the_shortest_schedule_is_minimal() {
    let question = question(
        REPORT,
        Implementation::Corosync3_1_7,
        Some(Symptom::Alone(2)),
    );
    let (case, run) = question.shortest(find("cut"), 3);
    assert_eq!(run.outcome.to_string(), "1:{1,3}Q 2:{2}Q 3:{1,3}Q");
    let lines = text::print(&case.script);
    let commands: Vec<_> = lines
        .lines()
        .filter(|line| !line.contains("start"))
        .collect();
    assert_eq!(commands, ["1s cut 2 > 1,3", "1s cut 1,3 > 2"], "{lines}");
}

#[test]
fn two_nodes_need_a_tie_breaker() {
    let answer = ask(&question(
        &conf(2, "  two_node: 1\n"),
        Implementation::Corosync3_1_7,
        None,
    ));
    let cut = answer
        .ranked
        .iter()
        .find(|ranked| ranked.fault.name == "cut")
        .expect("a split");
    assert_eq!(cut.summary.counts.split_brain, SEEDS);
    let tie = cut
        .proofs
        .iter()
        .find(|proof| proof.remedy == Remedy::TieBreaker);
    assert_eq!(tie.expect("a remedy").after.split_brain, 0);
}

#[test]
#[ignore = "long: simulates many schedules"]
fn long_halves_need_a_tie_breaker_for_quorum() {
    let halves = |quorum: &str| {
        let answer = ask(&question(
            &conf(4, quorum),
            Implementation::Corosync3_1_7,
            None,
        ));
        let halves = answer
            .ranked
            .into_iter()
            .find(|ranked| ranked.fault.name == "halves");
        halves.expect("a split").summary.counts
    };
    let (without, with) = (halves(""), halves("  auto_tie_breaker: 1\n"));
    assert!(without.no_quorum > 0 && without.split_brain == 0);
    assert!(with.no_quorum < without.no_quorum && with.split_brain == 0);
}

#[test]
fn only_certain_outcomes_get_fewer_schedules() {
    let mut asked = question(
        REPORT,
        Implementation::Corosync2_4_3,
        Some(Symptom::Alone(1)),
    );
    (asked.seeds, asked.stops_early) = (14, true);
    let ranking = rank(&asked, &|_, _| ());
    let runs = |name| {
        ranking
            .able
            .iter()
            .find(|(fault, _)| fault.name == name)
            .map(|(_, summary)| summary.counts.runs)
    };
    assert_eq!(
        ["port", "one-pair", "gap-alone"].map(runs),
        [12, 14, 14].map(Some)
    );
}

#[test]
fn equal_questions_have_equal_answers() {
    let text = |answer: &Answer| {
        let ranked = answer.ranked.iter().map(|ranked| {
            format!(
                "{} {:?} {}",
                ranked.fault.name,
                ranked.summary.outcomes,
                text::one_line(&ranked.example.script)
            )
        });
        ranked.collect::<Vec<_>>()
    };
    let asked = question(
        &conf(3, ""),
        Implementation::Corosync2_4_3,
        Some(Symptom::Apart),
    );
    assert_eq!(text(&ask(&asked)), text(&ask(&asked)));
}

fn on_knet(links: &[&str], totem: &str, symptom: Symptom) -> Question {
    let node = |n: usize| {
        let link =
            |(link, network)| format!("    ring{link}_addr: {network}.{}\n", 10 * (link + 1) + n);
        let links: String = links.iter().enumerate().map(link).collect();
        format!("  node {{\n    name: n{n}\n    nodeid: {n}\n{links}  }}\n")
    };
    let nodes: String = (1..=3).map(node).collect();
    let text = format!(
        "totem {{\n  version: 2\n  cluster_name: c\n{totem}}}\nquorum {{\n  provider: corosync_votequorum\n}}\nnodelist {{\n{nodes}}}\n"
    );
    question(&text, Implementation::Corosync3_1_7, Some(symptom))
}

#[test]
#[ignore = "long: simulates many schedules"]
fn long_a_flapping_knet_path_ranks_first() {
    let answer = ask(&on_knet(&["10.0.0"], "", Symptom::Apart));
    assert_eq!(answer.ranked[0].fault.name, "path-flaps");
    let remedy = answer.ranked[0].proofs.first().expect("a remedy");
    assert_eq!(
        (remedy.remedy, remedy.after.lasting),
        (Remedy::SecondLink, 0)
    );
    assert!(first_causes(&answer, 9).contains(&'B'));
}

#[test]
#[ignore = "long: simulates many schedules"]
fn long_links_sharing_a_network_rank_first() {
    let answer = ask(&on_knet(&["10.0.0", "10.0.0"], "", Symptom::Alone(1)));
    assert_eq!(answer.ranked[0].fault.name, "one-cable");
    let remedy = answer.ranked[0].proofs.first().expect("a remedy");
    assert_eq!(
        (remedy.remedy, remedy.after.lasting),
        (Remedy::SecondLink, 0)
    );
}

#[test]
fn a_late_address_doesnt_end_a_knet_daemon() {
    let question = on_knet(&["10.0.0"], "", Symptom::Dead(1));
    for name in ["late-address", "late-link"] {
        let (_, run) = question.shortest(find(name), 3);
        assert_eq!(run.outcome.to_string(), "1:{1,2,3}Q 2:{1,2,3}Q 3:{1,2,3}Q");
    }
}

#[test]
fn a_wrong_key_shows_in_knets_log_lines() {
    let question = on_knet(&["10.0.0"], "  secauth: on\n", Symptom::Alone(1));
    let key = question.faults().find(|fault| fault.name == "key");
    let (_, run) = question.shortest(key.expect("the cluster is encrypted"), 3);
    assert_eq!(run.outcome.to_string(), "1:{1}- 2:{2,3}Q 3:{2,3}Q");
    let signs = (find("key").cause.signs)(question.implementation, question.is_knet).concat();
    assert!(signs.contains("Unable to decrypt packet from") && !signs.contains("invalid digest"));
}
