//! Option conflicts: every combination is accepted, adjusted or rejected as observed with corosync
//! 3.1.7.

use ringwright_totem::quorum::{
    DEVICE, DeviceOptions, Notice, Options, Refusal, Votequorum, info_flag,
};

use super::{n, up_together, votes};

/// Options, and the state of node 1 alone in its first ring: expected votes, quorum, device votes,
/// the rules that overrode an option, and flags as named by `corosync-quorumtool`. Or the rule that
/// prevents startup.
const TABLE: &str = "
                                                       | refused by rule 1
expected_votes 3                                       | 3 2 0 []
expected_votes 3, votes 2                              | 3 2 0 [] Quorate
nodes 1 1, two_node 1, device 1                        | refused by rule 2
nodes 1 1, two_node 1, auto_tie_breaker 1              | 2 2 0 [5] WaitForAll AutoTieBreaker
nodes 1 1 1, two_node 1, auto_tie_breaker 1            | 3 2 0 [5] WaitForAll AutoTieBreaker
nodes 1 1 1, auto_tie_breaker 1                        | 3 2 0 [6]
nodes 1 1 1, auto_tie_breaker 1, wait_for_all 1        | 3 2 0 [] WaitForAll AutoTieBreaker
nodes 1 1 1, auto_tie_breaker 1, last_man_standing 1   | refused by rule 6
nodes 1 1 1, auto_tie_breaker 1, last_man_standing 1, wait_for_all 1 | 3 2 0 [] WaitForAll LastManStanding AutoTieBreaker
nodes 1 1, auto_tie_breaker 1, last_man_standing 1     | 2 2 0 [] LastManStanding AutoTieBreaker
nodes 1 1, auto_tie_breaker_node lowest                | 2 2 0 [3]
nodes 1 1, auto_tie_breaker 1, auto_tie_breaker_node Lowest | 2 2 0 [3]
nodes 1 1, auto_tie_breaker 1, auto_tie_breaker_node 2 | 2 2 0 [] AutoTieBreaker
nodes 1 1, device auto, last_man_standing 1            | refused by rule 7
nodes 1 1, device auto, auto_tie_breaker 1             | refused by rule 8
nodes 1 1, device auto, expected_votes 3               | refused by rule 10
nodes 1 2, device auto                                 | refused by rule 11
nodes 1 1, device 2, expected_votes 3                  | refused by rule 12
nodes 1 1, device 4294967295, expected_votes 3         | refused by rule 10
nodes 1 1 1, device auto                               | 5 3 2 []
nodes 1 1, device auto                                 | 3 2 1 []
nodes 1 1 1, device 1                                  | 3 2 1 []
nodes 1, two_node 1                                    | 1 1 0 [] 2Node Quorate WaitForAll
nodes 1 1 1, two_node 1                                | 3 1 0 [] 2Node WaitForAll
nodes 1 1 1, two_node 1, wait_for_all 0                | 3 1 0 [] 2Node Quorate
nodes 0 0                                              | 0 1 0 []
";

#[test]
fn option_conflicts_match_corosync() {
    for line in TABLE.lines().skip(1) {
        let (written, expected) = line.split_once('|').expect("options | outcome");
        assert_eq!(start(&options(written)), expected.trim(), "{written}");
    }
}

#[test]
fn first_conflict_is_reported_with_its_keys() {
    let options = options("nodes 1 1, two_node 1, last_man_standing 1, device auto");
    let refusal = Votequorum::new(n(1), &options).unwrap_err();
    assert_eq!(refusal, Refusal::TwoNodeWithDevice);
    assert_eq!(refusal.keys(), ["quorum.two_node", "quorum.device.model"]);
}

#[test]
fn wrapping_threshold_is_reported() {
    let notices = |list: &[u32]| Votequorum::new(n(1), &votes(list)).unwrap().1;
    assert_eq!(notices(&[255, 254]), []);
    let wraps = Notice::ThresholdWraps {
        expected: 510,
        threshold: 0,
    };
    assert_eq!(notices(&[255, 255]), [wraps]);
}

/// Reads options as the tables write them. `nodes` has the votes of ids 1, 2 and so on, with `-`
/// for an id that isn't listed.
pub(super) fn options(written: &str) -> Options {
    let mut options = votes(&[]);
    let pairs = written
        .split(',')
        .map(str::trim)
        .filter(|pair| !pair.is_empty());
    for (key, value) in pairs.map(|pair| pair.split_once(' ').expect("key value")) {
        let number = || value.parse::<u32>().unwrap();
        let switch = || value.parse::<u8>().unwrap();
        match key {
            "nodes" => {
                let listed = (1..)
                    .zip(value.split(' '))
                    .filter(|(_, votes)| *votes != "-");
                options.nodes = listed
                    .map(|(id, votes)| (n(id), votes.parse().unwrap()))
                    .collect();
            }
            "expected_votes" => options.expected_votes = number(),
            "votes" => options.votes = Some(number()),
            "two_node" => options.two_node = switch(),
            "wait_for_all" => options.wait_for_all = Some(switch()),
            "auto_tie_breaker" => options.auto_tie_breaker = switch(),
            "auto_tie_breaker_node" => options.auto_tie_breaker_node = Some(value.into()),
            "last_man_standing" => options.last_man_standing = switch(),
            "device" => {
                let votes = (value != "auto").then(number);
                options.device = Some(DeviceOptions {
                    votes,
                    ..DeviceOptions::default()
                });
            }
            other => panic!("unknown option {other}"),
        }
    }
    options
}

fn start(options: &Options) -> String {
    let notices = match Votequorum::new(n(1), options) {
        Ok((_, notices)) => notices,
        Err(refusal) => return format!("refused by rule {}", refusal.rule()),
    };
    let cluster = up_together(options.clone(), 1);
    let info = cluster.service(n(1)).unwrap().info(DEVICE).unwrap();
    let rules = notices.iter().filter_map(Notice::rule).collect::<Vec<_>>();
    let (expected, quorum, device) = (info.expected, info.quorum, info.device_votes);
    format!(
        "{expected} {quorum} {device} {rules:?}{}",
        flags(info.flags)
    )
}

/// Returns flags as named by `corosync-quorumtool`.
pub(super) fn flags(bits: u32) -> String {
    [
        (info_flag::TWO_NODE, " 2Node"),
        (info_flag::QUORATE, " Quorate"),
        (info_flag::WAIT_FOR_ALL, " WaitForAll"),
        (info_flag::LAST_MAN_STANDING, " LastManStanding"),
        (info_flag::AUTO_TIE_BREAKER, " AutoTieBreaker"),
        (info_flag::DEVICE_REGISTERED, " Qdevice"),
    ]
    .iter()
    .filter(|(bit, _)| bits & bit != 0)
    .map(|(_, name)| *name)
    .collect()
}
