//! Searches all states of votequorum for two quorate sides, under every combination of options, and
//! ties the lease code's judgement of the options to the result.
//!
//! `docs/internals/quorum.md` has the results, and says what the bounds leave out.

mod cluster;
mod search;

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use ringwright_totem::NodeId;
use ringwright_totem::quorum::{Algorithm, DeviceOptions, Options, TwoNode, Votequorum};
use search::{Bound, Found, search, search_shortest};

/// Any number of faults, with atomic exchanges.
const ATOMIC: Bound = Bound {
    faults: None,
    changes: 0,
    every_order: false,
    actions: None,
};
/// Any number of faults, between any two messages in any order.
const EVERY_ORDER: Bound = Bound {
    every_order: true,
    ..ATOMIC
};

const fn within(faults: u8, bound: Bound) -> Bound {
    Bound {
        faults: Some(faults),
        ..bound
    }
}

const fn with_changes(changes: u8, bound: Bound) -> Bound {
    Bound { changes, ..bound }
}

/// The choices for each option. The first choice is the default.
const CHOICES: &[&[&str]] = &[
    &["", "first node has 2 votes"],
    &["", "two_node", "two_node as in corosync"],
    &["", "wait_for_all: 0", "wait_for_all"],
    &[
        "",
        "tie breaker 1",
        "tie breaker lowest",
        "tie breaker highest",
        "tie breakers 1 2",
    ],
    &["", "last_man_standing"],
    &[
        "",
        "one vote less expected",
        "two votes less expected",
        "one vote more expected",
    ],
    &["", "device ffsplit", "device lms"],
];

/// Returns the options of `count` nodes with these choices, which are separated by commas.
fn options(count: u32, choices: &str) -> Options {
    let mut options = Options::new(1..=count);
    let device = |algorithm, votes| DeviceOptions {
        votes: Some(votes),
        algorithm,
        ..DeviceOptions::default()
    };
    for choice in choices.split(", ") {
        let listed: u32 = options.nodes.iter().map(|(_, votes)| votes).sum();
        match choice {
            "" | "majority" => {}
            "first node has 2 votes" => options.nodes[0].1 = 2,
            "two_node" => options.two_node = 1,
            "two_node as in corosync" => {
                (options.two_node, options.two_node_semantics) = (1, TwoNode::Corosync);
            }
            "wait_for_all: 0" => options.wait_for_all = Some(0),
            "wait_for_all" => options.wait_for_all = Some(1),
            "last_man_standing" => options.last_man_standing = 1,
            "one vote less expected" => options.expected_votes = listed - 1,
            "two votes less expected" => options.expected_votes = listed - 2,
            "one vote more expected" => options.expected_votes = listed + 1,
            "device ffsplit" => options.device = Some(device(Algorithm::Ffsplit, 1)),
            "device lms" => options.device = Some(device(Algorithm::Lms, count - 1)),
            _ => {
                let node = choice.splitn(3, ' ').nth(2).expect("a tie breaker");
                (options.auto_tie_breaker, options.auto_tie_breaker_node) = (1, Some(node.into()));
            }
        }
    }
    options
}

/// Returns all combinations of choices that a node accepts, leaving out choices without an effect.
fn combinations(count: u32) -> Vec<String> {
    let mut all = vec![Vec::new()];
    for choices in CHOICES {
        let longer = choices.iter().flat_map(|choice| {
            let chosen = Some(*choice).filter(|choice| !choice.is_empty());
            let all = all.iter();
            all.map(move |before| before.iter().copied().chain(chosen).collect())
        });
        all = longer.collect();
    }
    let mut seen = BTreeSet::new();
    let is_new = |choices: &String| {
        let options = options(count, choices);
        let Ok((service, _)) = Votequorum::new(NodeId(1), &options) else {
            return false;
        };
        let tie_breaker = service.runtime().tie_breaker;
        let node = tie_breaker.and(options.auto_tie_breaker_node.as_ref());
        let effect = (service.info(NodeId(1)), node, options.device);
        seen.insert(format!("{effect:?} {:?}", options.exclusivity()))
    };
    let all = all.iter().map(|choices| choices.join(", "));
    all.filter(is_new).collect()
}

/// Searches every combination of options for this many nodes. A device multiplies the states, so
/// the combinations with a device have their own number of faults.
///
/// # Panics
/// Panics if the lease code takes options for exclusive that give two quorate sides.
fn check(count: u32, bound: Bound, faults_with_device: u8) {
    let combinations = combinations(count);
    let queue = Mutex::new(combinations.iter());
    let (states, splits) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let work = || {
        let next = || queue.lock().expect("the lock is held briefly").next();
        while let Some(choices) = next() {
            let (name, options) = (format!("{count} nodes, {choices}"), options(count, choices));
            let bound = options
                .device
                .map_or(bound, |_| within(faults_with_device, bound));
            // An operator can split any cluster. Such a search only checks which rings hold leases.
            let is_exclusive = options.exclusivity().split.is_none() && bound.changes == 0;
            let found = search(&name, &[options], bound);
            states.fetch_add(found.states, Relaxed);
            if let Some(story) = found.split {
                assert!(!is_exclusive, "{name} counts as exclusive, but: {story}");
                splits.fetch_add(1, Relaxed);
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let all = combinations.len();
    let Bound {
        faults,
        changes,
        every_order,
        ..
    } = bound;
    println!(
        "{count} nodes, faults {faults:?} or {faults_with_device} with a device, {changes} changes, \
         every order: {every_order}. {splits:?} of {all} combinations split, in {states:?} states"
    );
}

/// Returns the lists of an embedded cluster that changes its size one node at a time.
fn lists(sizes: &[u32], counts_own_list: bool) -> Vec<Options> {
    let list = |count: &u32| Options {
        counts_own_list,
        ..Options::new(1..=*count)
    };
    sizes.iter().map(list).collect()
}

/// The rows of the table in the book: the options, and the numbers of nodes.
const ROWS: &[(&str, &[u32])] = &[
    ("majority", &[2, 3, 4, 5]),
    ("wait_for_all", &[2, 3, 4, 5]),
    ("first node has 2 votes", &[2, 3, 4, 5]),
    ("two_node", &[2]),
    ("two_node", &[3, 4, 5]),
    ("two_node as in corosync", &[3]),
    ("tie breaker 1", &[2, 4]),
    ("tie breaker 1, wait_for_all", &[3]),
    ("tie breaker lowest", &[2]),
    ("tie breaker lowest", &[4]),
    ("tie breaker highest", &[2]),
    ("tie breaker highest", &[4]),
    ("tie breakers 1 2", &[2]),
    ("tie breakers 1 2", &[4]),
    ("last_man_standing", &[2]),
    ("last_man_standing", &[3]),
    ("last_man_standing", &[4]),
    ("last_man_standing, wait_for_all", &[4]),
    ("last_man_standing, wait_for_all, tie breaker 1", &[4]),
    ("one vote less expected", &[3, 5]),
    ("one vote less expected", &[4]),
    ("device ffsplit", &[2]),
    ("device ffsplit", &[3, 5]),
    ("device ffsplit", &[4]),
    ("device lms", &[2]),
    ("device lms", &[3]),
];

/// Describes a search's result as the last two cells of a row of the book.
fn cells(found: Found) -> String {
    match (found.split, found.overlap) {
        (Some(story), _) => format!("**yes** | {story}"),
        (None, Some(story)) => format!("**for a while** | {story}"),
        (None, None) => "no | ".into(),
    }
}

#[test]
fn the_lease_code_and_the_book_agree_with_the_search() {
    let mut rows = Vec::new();
    for (choices, counts) in ROWS {
        let results = counts.iter().map(|count| {
            let options = options(*count, choices);
            let judged = options.exclusivity();
            let bound = within(if *count > 4 { 3 } else { 4 }, ATOMIC);
            let bound = options.device.map_or(bound, |_| within(2, bound));
            // Among three nodes, this option only splits if its timer expires between two messages.
            let every_order = (*choices, *count) == ("last_man_standing", 3);
            let bound = Bound {
                every_order,
                ..bound
            };
            let found = search_shortest(choices, &[options], bound);
            let name = format!("{count} nodes, {choices}: {found:?}");
            assert_eq!(judged.split.is_some(), found.split.is_some(), "{name}");
            let waits = judged.device.is_some_and(|device| device.overlap.is_some());
            assert!(waits || found.overlap.is_none(), "{name}");
            cells(found)
        });
        let mut results: Vec<_> = results.collect();
        results.dedup();
        let counts: Vec<_> = counts.iter().map(u32::to_string).collect();
        let (counts, cells) = (counts.join(", "), results.join(" or "));
        rows.push(format!("| {choices} | {counts} | {cells} |"));
    }
    let by_hand = search_shortest("", &[options(3, "")], with_changes(1, within(2, ATOMIC)));
    rows.push(format!("| votes set by hand | 3 | {} |", cells(by_hand)));
    for (name, is_embedded) in [("daemons", false), ("embedded nodes", true)] {
        let found = search_shortest(name, &lists(&[3, 4], is_embedded), within(3, ATOMIC));
        let cells = cells(found);
        rows.push(format!(
            "| {name} restart with a longer list | 3 to 4 | {cells} |"
        ));
    }
    let book = include_str!("../../../../docs/internals/quorum.md");
    let table = rows.join("\n");
    assert!(book.contains(&table), "the book lacks:\n{table}");
}

#[test]
fn no_combination_of_options_is_wrongly_taken_for_exclusive() {
    check(2, within(3, EVERY_ORDER), 1);
    check(3, within(2, EVERY_ORDER), 0);
    check(3, within(3, ATOMIC), 2);
    check(4, within(2, ATOMIC), 1);
    check(2, with_changes(1, within(2, ATOMIC)), 1);
}

#[test]
fn an_embedded_cluster_grows_and_shrinks_with_one_quorate_side() {
    for sizes in [[3, 4], [4, 3]] {
        let found = search("embedded", &lists(&sizes, true), within(4, ATOMIC));
        assert_eq!(found.split, None, "{sizes:?}");
    }
}

#[test]
#[ignore = "takes minutes"]
fn long_no_combination_of_options_is_wrongly_taken_for_exclusive() {
    check(2, EVERY_ORDER, 4);
    check(3, within(4, EVERY_ORDER), 1);
    check(3, ATOMIC, 4);
    check(4, within(4, ATOMIC), 2);
    check(5, within(3, ATOMIC), 1);
    check(2, with_changes(1, within(3, EVERY_ORDER)), 1);
    check(3, with_changes(1, within(3, ATOMIC)), 2);
    check(4, with_changes(1, within(2, ATOMIC)), 1);
    check(5, with_changes(1, within(1, ATOMIC)), 1);
    for sizes in [[3, 4, 5], [5, 4, 3]] {
        let found = search("embedded", &lists(&sizes, true), within(4, ATOMIC));
        println!("{sizes:?}: {found:?}");
        assert_eq!(found.split, None, "{sizes:?}");
    }
}
