//! Faults that are harsher than the swarm schedules. A run only has to stay safe and to recover.
//! Each test prints how long the recoveries took, for docs/known-limits.md.

use std::time::Duration;

use ringwright_sims::Rng;
use ringwright_sims::script::{End, Link};

use crate::large::{find_split, five_hosts_return, idle, uneven, without};
use crate::patience::{conf, settings};
use crate::sick::seconds_without_service;

const RUNS: usize = 200;

/// `run` gets a seed. It returns a time, and true if healthy nodes were separated.
fn report(subject: &str, run: impl Fn(u64) -> (Duration, bool)) {
    let mut runs: Vec<_> = (0..).take(RUNS).map(run).collect();
    runs.sort();
    let [median, high, longest] = [RUNS / 2, RUNS * 95 / 100, RUNS - 1].map(|it| runs[it].0);
    let splits = runs.iter().filter(|it| it.1).count();
    println!(
        "{subject}: median {median:.1?}, 95 % {high:.1?}, longest {longest:.1?}; {splits} of {RUNS} split"
    );
}

#[test]
#[ignore = "takes a minute"]
fn long_a_megabyte_passes_links_that_suddenly_narrow() {
    report("narrow links", |seed| {
        let mut rng = Rng::new(seed);
        let (nodes, rate) = (*rng.pick(&[3, 5, 8]), *rng.pick(&[2000, 20_000]));
        let mut c = idle(settings(&conf(nodes, ""), &[], seed));
        let all = without(nodes, &[]);
        // Traffic on the wide links lets the sender's packets and window grow.
        for _ in 0..rng.range(0, 32) {
            c.multicast(2, 60_000);
        }
        c.until_settled();
        let queue_bytes: u64 = *rng.pick(&[12_000, 25_000, 100_000, 1_000_000]);
        let narrow = Link {
            rate,
            queue: Duration::from_micros(queue_bytes * 8000 / u64::from(rate)),
            shared: *rng.pick(&[None, Some(End::Sender), Some(End::Receiver)]),
            ..Link::default()
        };
        c.link(&all, &all, narrow);
        let last = [62_500; 16].map(|len| c.multicast(2, len))[15];
        let seconds = (1..3600).find(|_| {
            c.pass(Duration::from_secs(1));
            // A node that was excluded meanwhile never gets the message.
            let receivers = if find_split(&c, nodes, &[]).is_some() {
                &[2]
            } else {
                &all[..]
            };
            receivers.iter().all(|&it| c.delivered(it).contains(&last))
        });
        let seconds = seconds.unwrap_or_else(|| panic!("seed {seed}: not delivered in an hour"));
        c.until_one_ring();
        (
            Duration::from_secs(seconds),
            find_split(&c, nodes, &[]).is_some(),
        )
    });
}

#[test]
#[ignore = "takes a minute"]
fn long_a_ring_recovers_from_many_one_way_cuts() {
    report("one-way cuts", |seed| {
        let mut rng = Rng::new(seed);
        let nodes = *rng.pick(&[3, 5, 7]);
        let totem = *rng.pick(&["transport: udpu", "transport: udpu\ntoken: 1000"]);
        let mut c = idle(settings(&conf(nodes, totem), &[], seed));
        let minority: Vec<_> = (0..nodes / 2)
            .map(|_| *rng.pick(&without(nodes, &[])))
            .collect();
        for _ in 0..rng.range(1, 10) {
            let sick = *rng.pick(&minority);
            let other = *rng.pick(&without(nodes, &[sick]));
            let (from, to) = *rng.pick(&[(sick, other), (other, sick)]);
            c.cut_one_way(&[from], &[to])
                .pass(rng.duration(Duration::from_millis(200)));
        }
        let seconds =
            seconds_without_service(&mut c, nodes) + seconds_without_service(&mut c, nodes);
        c.heal().until_one_ring();
        (
            Duration::from_secs(seconds as u64),
            find_split(&c, nodes, &minority).is_some(),
        )
    });
}

#[test]
#[ignore = "takes a minute"]
fn long_five_of_twenty_hosts_return_together() {
    report("five hosts return", |seed| {
        let (took, split) = five_hosts_return(seed);
        (took, split.is_some())
    });
}

#[test]
#[ignore = "takes a minute"]
fn long_eight_of_twenty_hosts_are_lost_in_turn() {
    report("eight hosts are lost", |seed| {
        let mut rng = Rng::new(seed);
        let totem = *rng.pick(&["", "transport: udpu"]);
        let (mut c, mut lost) = (uneven(totem, seed), Vec::new());
        for _ in 0..8 {
            let node = *rng.pick(&without(20, &lost));
            c.pass(rng.duration(Duration::from_millis(600)))
                .isolate(&[node]);
            lost.push(node);
        }
        let took = c.until_ring_of(&without(20, &lost));
        (took, find_split(&c, 20, &lost).is_some())
    });
}
