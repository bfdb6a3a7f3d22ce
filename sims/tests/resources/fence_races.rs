//! Fence races: under `two_node`, both nodes are quorate after a cut and try to fence each other.
//! The tests ask which node survives.
//!
//! Each race is between the nodes `$A` and `$B`, and runs with node 1 and with node 2 as `$A`. The
//! expected winner's device is a second slower, so that no race is won by chance.

use std::time::Duration;

use ringwright_node::unstable::manager::Change;
use ringwright_sims::ScriptedCluster;
use ringwright_sims::script::Link;

use super::is_down;
use crate::patience::{conf, settings};

const PRIORITY_DELAY: &str = "property priority-fencing-delay=5s";

/// The service `a`, which runs on `$A` and has a priority.
const IMPORTANT: &str = "primitive a ocf:pacemaker:Dummy meta priority=10";

/// A fault between the nodes `$A` and `$B`.
type Cut = fn(&mut ScriptedCluster, u32, u32);

const BOTH_WAYS: Cut = |c, a, b| {
    c.cut(&[a], &[b]);
};

/// Starts two nodes with a configuration in crmsh's syntax, and with a fence device `p` that has
/// these parameters. Resources whose ids begin with `a` prefer `$A`, those with `b` prefer `$B`,
/// and `p` runs on both nodes. A clone of `db` is promoted on `$A`, and `ailing` fails its monitor.
fn pair(totem: &str, a: u32, seed: u64, parameters: &str, text: &str) -> ScriptedCluster {
    let conf = conf(2, totem).replace("votequorum\n", "votequorum\ntwo_node: 1\n");
    let mut c = ScriptedCluster::started(settings(&conf, &[], seed).with_resources());
    c.until_one_ring();
    c.until("settled", |c| c.is_settled() && c.manager(1).is_quorate());
    let text = format!(
        "primitive p stonith:fence_x params id=p {parameters}
         clone p-clone p
         {text}
         location on-a /^a/ 100: $A
         location on-b /^b/ 100: $B"
    );
    let named = |text: &str| {
        text.replace("$A", &format!("n{a}"))
            .replace("$B", &format!("n{}", 3 - a))
    };
    let lines: Vec<_> = text.lines().map(|line| named(line.trim())).collect();
    let mut cib = c.manager(1).shared().config.cib();
    cib.rsc_defaults.clear();
    ringwright_scheduler::cib::crm::load(&lines.join("\n"), &mut cib).unwrap();
    c.configure(&cib.to_xml());
    for (node, score) in [(a, 10), (3 - a, 5)] {
        let change = Change::Attribute {
            node: format!("n{node}"),
            name: "master-db".into(),
            value: Some(score.to_string()),
        };
        c.change(1, change).unwrap();
    }
    let environment = c.pass(Duration::from_secs(5)).environment();
    environment.failing_actions.insert("monitor ailing".into());
    c.pass(Duration::from_secs(5));
    c
}

/// Lets the race run, and returns the nodes that are left.
fn survivors(c: &mut ScriptedCluster) -> Vec<u32> {
    c.within(Duration::from_mins(2), |c| is_down(c, 1) || is_down(c, 2));
    c.pass(Duration::from_secs(30));
    (1..=2).filter(|id| !is_down(c.world(), *id)).collect()
}

/// Asserts that `$A` wins both races, or that `$B` does. `totem` has lines of corosync.conf.
#[track_caller]
fn assert_winner(a_wins: bool, totem: &str, cut: Cut, parameters: &str, text: &str) {
    for a in [1, 2] {
        let mut c = pair(totem, a, a.into(), parameters, text);
        let winner = if a_wins { a } else { 3 - a };
        let environment = c.environment();
        for target in 1..=2 {
            // The device `broken` fails, and `slow` has the agent's own parameter `delay=5`.
            environment
                .failing_requests
                .insert(format!("broken reboot n{target}"));
            let handicap = u64::from(target != winner);
            for (request, time) in [("p reboot", 0), ("p off", 0), ("slow reboot", 5)] {
                let time = Duration::from_secs(time + handicap);
                environment
                    .delays
                    .insert(format!("{request} n{target}"), time);
            }
        }
        cut(&mut c, a, 3 - a);
        assert_eq!(
            survivors(&mut c),
            [winner],
            "$A is n{a}, {totem}, {parameters}:\n{text}"
        );
    }
}

/// Each row has the parameters of `p` and further configuration, and gives `$A` a lead.
fn delays() -> Vec<(&'static str, String)> {
    let priority = format!("{PRIORITY_DELAY}\n{IMPORTANT}");
    let device =
        |id, parameters| format!("primitive {id} stonith:fence_x params id={id} {parameters}");
    let levels = |levels| format!("fencing_topology $A: {levels} $B: {levels}");
    let (broken, second) = (device("broken", ""), device("second", ""));
    vec![
        ("", priority.clone()),
        ("pcmk_delay_base=\"$A:5s;$B:0s\"", String::new()),
        ("pcmk_delay_base=\"$B:10 $A:15\"", String::new()),
        (
            "pcmk_host_list=$B",
            device("late", "pcmk_host_list=$A pcmk_delay_base=5"),
        ),
        (
            "pcmk_host_list=$B",
            device("slow", "pcmk_host_list=$A delay=5"),
        ),
        // Delays add up.
        ("pcmk_delay_base=20s", priority.clone()),
        ("pcmk_delay_max=2s", priority.clone()),
        (
            "pcmk_delay_base=\"$A:20s\" pcmk_delay_max=20s pcmk_host_list=$A",
            device("early", "pcmk_host_list=$B pcmk_delay_max=15"),
        ),
        ("pcmk_delay_base=\"$A:5s;$B:6s\"", priority.clone()),
        // The lead survives a level that fails or serves neither node, and two power supplies.
        ("", format!("{priority}\n{broken}\n{}", levels("broken p"))),
        (
            "pcmk_host_list=other",
            format!("{priority}\n{second}\n{}", levels("p second")),
        ),
        ("", format!("{priority}\n{second}\n{}", levels("p,second"))),
        (
            "pcmk_delay_base=\"$A:5s\"",
            format!("{broken}\n{}", levels("broken p")),
        ),
    ]
}

#[apply(long_on_both_engines!)]
fn every_kind_of_delay_decides_the_race() {
    for (parameters, text) in delays() {
        assert_winner(true, "transport: udpu", BOTH_WAYS, parameters, &text);
    }
}

#[apply(long_on_both_engines!)]
fn a_delay_decides_the_race_after_every_kind_of_cut() {
    let cuts: [Cut; 4] = [
        BOTH_WAYS,
        |c, a, b| {
            c.cut_one_way(&[a], &[b]);
        },
        |c, a, b| {
            c.cut_one_way(&[b], &[a]);
        },
        |c, a, b| {
            let refused = Link {
                refused: true,
                ..Link::default()
            };
            c.link(&[a], &[b], refused.clone())
                .link(&[b], &[a], refused);
        },
    ];
    for totem in [
        "transport: udpu",
        "transport: knet",
        "transport: udpu\nfailure_detection: fast",
    ] {
        for cut in cuts {
            for (parameters, text) in &delays()[..2] {
                assert_winner(true, totem, cut, parameters, text);
            }
        }
    }
}

#[apply(on_both_engines!)]
fn a_random_delay_lets_either_node_win() {
    let winners: Vec<_> = (0..8)
        .flat_map(|seed| {
            let mut c = pair("transport: udpu", 1, seed, "pcmk_delay_max=30s", "");
            // The delay is derived from the time, which on event loops is the same with each seed.
            c.pass(Duration::from_secs(seed));
            // Node 1 would always lose without the delay.
            let handicap = ("p reboot n2".into(), Duration::from_secs(5));
            c.environment().delays.extend([handicap]);
            survivors(c.cut(&[1], &[2]))
        })
        .collect();
    assert!(
        winners.len() == 8 && winners.contains(&1) && winners.contains(&2),
        "{winners:?}"
    );
}

/// Configurations, and whether Pacemaker 2.1.5's `crm_simulate` delays the fencing of `$A` in them.
/// `@` stands for an agent.
const PRIORITIES: &[(bool, &str)] = &[
    (false, "primitive a @"),
    (true, "primitive a @ meta priority=1"),
    (true, "primitive b @ meta priority=-1"),
    (
        true,
        "primitive a @ meta priority=INFINITY; primitive b @ meta priority=9",
    ),
    (
        false,
        "primitive a @ meta priority=3; primitive b @ meta priority=3",
    ),
    (
        false,
        "primitive a @ meta priority=3; primitive b1 @ meta priority=2; primitive b2 @ meta priority=2",
    ),
    (false, "primitive a @ meta priority=3 target-role=Stopped"),
    (
        true,
        "primitive a ocf:heartbeat:IPaddr2 params ip=10.0.0.9 meta priority=3; primitive b @ meta priority=2",
    ),
    // A failed resource doesn't count.
    (
        false,
        "primitive ailing @ meta priority=1 op monitor interval=2s on-fail=block",
    ),
    (
        true,
        "primitive ailing @ meta priority=1 op monitor interval=2s on-fail=ignore",
    ),
    // Each member of a group inherits its priority.
    (
        true,
        "primitive a1 @; primitive a2 @; group a a1 a2 meta priority=2; primitive b @ meta priority=3",
    ),
    (
        false,
        "primitive a1 @ meta priority=0; group a a1 meta priority=2",
    ),
    // Clones.
    (false, "primitive c @; clone c-clone c meta priority=5"),
    (
        true,
        "primitive a @; clone a-clone a meta priority=5 clone-max=1",
    ),
    (
        true,
        "primitive db @; clone db-clone db meta promotable=true priority=5",
    ),
    (
        false,
        "primitive db @; clone db-clone db meta promotable=true",
    ),
    (
        true,
        "primitive db @; clone db-clone db meta promotable=true; rsc_defaults priority=1",
    ),
    // Resource defaults.
    (true, "primitive a @; rsc_defaults priority=1"),
    (
        false,
        "primitive a @ meta priority=0; rsc_defaults priority=1",
    ),
    (
        true,
        "primitive a @; primitive b @ meta priority=2; rsc_defaults priority=3",
    ),
    (
        false,
        "primitive a1 @; group a a1 meta priority=1; primitive b @; rsc_defaults priority=3",
    ),
    (
        true,
        "primitive a stonith:fence_x params pcmk_host_list=other; rsc_defaults priority=1",
    ),
    // Templates, the scores of sets, and rules.
    (true, "rsc_template t @ meta priority=1; primitive a @t"),
    (
        false,
        "rsc_template t @ meta priority=1; primitive a @t meta priority=0",
    ),
    (true, "primitive a @ meta 1: priority=0 meta 2: priority=1"),
    (false, "primitive a @ meta 2: priority=0 meta 1: priority=1"),
    (true, "primitive a @ meta priority=0 meta priority=1"),
    (
        true,
        "primitive a @ meta rule date gt 1960-01-01 priority=1",
    ),
    (
        false,
        "primitive a @ meta rule date gt 2999-01-01 priority=1",
    ),
    (
        false,
        "primitive a @; rsc_defaults rule date gt 2999-01-01 priority=1",
    ),
];

#[apply(long_on_both_engines!)]
fn every_kind_of_priority_decides_the_race() {
    for (is_delayed, text) in PRIORITIES {
        let text = text.replace("@t", "%").replace('@', "ocf:pacemaker:Dummy");
        let text = text.replace('%', "@t").replace(';', "\n");
        let text = format!("property priority-fencing-delay=10s\n{text}");
        // Without a higher priority of `$A`, the device's delay lets `$B` win.
        assert_winner(
            *is_delayed,
            "transport: udpu",
            BOTH_WAYS,
            "pcmk_delay_base=\"$B:5s\"",
            &text,
        );
    }
}
