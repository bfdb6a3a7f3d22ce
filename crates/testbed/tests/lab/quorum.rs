//! Quorum of three nodes step by step, with and without corosync's `two_node`: corosync and
//! ringwright in one cluster show the same values.

use ringwright_testbed::Lab;

/// The members of a ring, and their quorum status: quorate, expected votes, total votes, votes
/// needed.
type Shown = (&'static [usize], bool, u32, u32, u32);

/// Actions such as `"stop 1 2"` or `"cut 3"`, separated by commas, and the resulting status.
type Row = (&'static str, &'static [Shown]);

fn configured(name: &str, kinds: &str, quorum: &str) -> Lab {
    let lab = Lab::up(name, kinds);
    for host in lab.hosts() {
        lab.configure(host, &lab.conf(quorum));
    }
    lab
}

fn carry_out(lab: &Lab, actions: &str) {
    for action in actions.split(", ") {
        let (command, hosts) = action.split_once(' ').expect("a command and hosts");
        for host in hosts.split(' ') {
            let number = host.parse().unwrap();
            match command {
                "start" => lab.start(number),
                "stop" => lab.stop(number, "TERM"),
                "cut" => lab.cut(number),
                "heal" => lab.heal(number),
                other => panic!("unknown action {other}"),
            }
        }
    }
}

/// Waits until all hosts show the expected status and flags.
fn expect(lab: &Lab, flags: &[&str], shown: &Shown) {
    let &(hosts, quorate, expected, total, quorum) = shown;
    let flags: Vec<_> = flags
        .iter()
        .filter(|&&flag| quorate || flag != "Quorate")
        .collect();
    lab.until(&format!("{shown:?}"), || {
        lab.until_ring(hosts);
        let views: Vec<_> = hosts
            .iter()
            .map(|&host| lab.view(host))
            .collect::<Option<_>>()?;
        let agree = views.iter().all(|view| {
            (view.quorate, view.total, view.quorum) == (quorate, total, quorum)
                && (view.expected, view.highest) == (expected, expected)
                && view.flags.iter().eq(flags.iter().copied())
        });
        agree.then_some(())
    });
}

/// Runs a table on clusters of these kinds; `flags` are those of a quorate node.
fn play(name: &str, kinds: &[&str], options: &str, flags: &[&str], table: &[Row]) {
    for kinds in kinds {
        let lab = configured(name, kinds, options);
        for (actions, shown) in table {
            println!("{kinds}: {actions}");
            carry_out(&lab, actions);
            for shown in *shown {
                expect(&lab, flags, shown);
            }
        }
    }
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn corosync_two_node_semantics_split_three_nodes() {
    let options = " two_node: 1\n two_node_semantics: corosync\n";
    let flags = ["2Node", "Quorate", "WaitForAll"];
    let table: &[Row] = &[
        ("start 1", &[(&[1], false, 3, 1, 1)]),
        ("start 2", &[(&[1, 2], false, 3, 2, 1)]),
        ("start 3", &[(&[1, 2, 3], true, 3, 3, 2)]),
        ("cut 3", &[(&[1, 2], true, 3, 2, 1), (&[3], true, 3, 1, 1)]),
        (
            "cut 2",
            &[
                (&[1], true, 3, 1, 1),
                (&[2], true, 3, 1, 1),
                (&[3], true, 3, 1, 1),
            ],
        ),
        ("heal 2", &[(&[1, 2], true, 3, 2, 1), (&[3], true, 3, 1, 1)]),
        ("heal 3", &[(&[1, 2, 3], true, 3, 3, 2)]),
        ("stop 3", &[(&[1, 2], true, 3, 2, 1)]),
        ("stop 2", &[(&[1], true, 3, 1, 1)]),
        ("stop 1, start 1", &[(&[1], false, 3, 1, 1)]),
        ("start 2", &[(&[1, 2], false, 3, 2, 1)]),
        ("start 3", &[(&[1, 2, 3], true, 3, 3, 2)]),
        ("stop 1 2", &[(&[3], true, 3, 1, 1)]),
        ("start 1", &[(&[1, 3], true, 3, 2, 1)]),
        ("cut 1", &[(&[1], true, 3, 1, 1), (&[3], true, 3, 1, 1)]),
    ];
    play("tn", &["CRR", "RCR"], options, &flags, table);
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn two_node_without_wait_for_all_starts_quorate() {
    let options = " two_node: 1\n wait_for_all: 0\n two_node_semantics: corosync\n";
    let table: &[Row] = &[
        ("start 1", &[(&[1], true, 3, 1, 1)]),
        ("start 2", &[(&[1, 2], true, 3, 2, 1)]),
        ("start 3", &[(&[1, 2, 3], true, 3, 3, 2)]),
        ("cut 3", &[(&[1, 2], true, 3, 2, 1), (&[3], true, 3, 1, 1)]),
    ];
    play(
        "tnw",
        &["CRR", "RCR"],
        options,
        &["2Node", "Quorate"],
        table,
    );
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn two_node_with_two_expected_votes_waits_for_any_two() {
    let options = " two_node: 1\n expected_votes: 2\n two_node_semantics: corosync\n";
    let table: &[Row] = &[
        ("start 1", &[(&[1], false, 2, 1, 1)]),
        ("start 2", &[(&[1, 2], true, 2, 2, 1)]),
        ("start 3", &[(&[1, 2, 3], true, 3, 3, 2)]),
        ("cut 3", &[(&[1, 2], true, 3, 2, 1), (&[3], true, 3, 1, 1)]),
    ];
    play(
        "tne",
        &["CRR", "RCR"],
        options,
        &["2Node", "Quorate", "WaitForAll"],
        table,
    );
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn a_majority_decides_without_two_node() {
    let table: &[Row] = &[
        ("start 1", &[(&[1], false, 3, 1, 2)]),
        ("start 2", &[(&[1, 2], true, 3, 2, 2)]),
        ("start 3", &[(&[1, 2, 3], true, 3, 3, 2)]),
        ("cut 1", &[(&[1], false, 3, 1, 2), (&[2, 3], true, 3, 2, 2)]),
        (
            "cut 2",
            &[
                (&[1], false, 3, 1, 2),
                (&[2], false, 3, 1, 2),
                (&[3], false, 3, 1, 2),
            ],
        ),
        ("heal 1 2", &[(&[1, 2, 3], true, 3, 3, 2)]),
    ];
    play("maj", &["RCR"], "", &["Quorate"], table);
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn wait_for_all_applies_after_all_lost_quorum() {
    let table: &[Row] = &[
        ("start 1 2", &[(&[1, 2], false, 3, 2, 2)]),
        ("start 3", &[(&[1, 2, 3], true, 3, 3, 2)]),
        ("cut 1", &[(&[1], false, 3, 1, 2), (&[2, 3], true, 3, 2, 2)]),
        // The quorate pair releases the third node from waiting.
        ("heal 1", &[(&[1, 2, 3], true, 3, 3, 2)]),
        (
            "cut 1 2",
            &[
                (&[1], false, 3, 1, 2),
                (&[2], false, 3, 1, 2),
                (&[3], false, 3, 1, 2),
            ],
        ),
        // No node stayed quorate, so two nodes keep waiting for the third.
        ("heal 1", &[(&[1, 3], false, 3, 2, 2)]),
        ("heal 2", &[(&[1, 2, 3], true, 3, 3, 2)]),
    ];
    play(
        "wfa",
        &["RCR"],
        " wait_for_all: 1\n",
        &["Quorate", "WaitForAll"],
        table,
    );
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn safe_two_node_gives_no_lone_node_quorum() {
    let lab = configured("safe", "RRR", " two_node: 1\n");
    // A majority doesn't wait for the third node.
    lab.start(2);
    lab.start(3);
    lab.until_quorum(&[2, 3], true);
    lab.start(1);
    lab.until_quorum(&[1, 2, 3], true);
    carry_out(&lab, "cut 1");
    lab.until_quorum(&[2, 3], true);
    lab.until_quorum(&[1], false);
}
