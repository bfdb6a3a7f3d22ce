#!/usr/bin/env bash
# foca 2.0.0: five nodes with `Config::new_lan` and renewable identities; one is cut off for 30 s, and then reachable again
#
# Expected: the end of the cut only adds the fifth node. The other four have heard each other all the time.
# Instead: the returning node still spreads its verdicts from the time of the cut, and healthy nodes declare each other down:
#
#   runs of 100 with such a verdict: 0 during the cut, 68 after it
#
# Needs cargo.
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -r "$PWD"' EXIT

cargo init --quiet --name probe --vcs none
cargo add --quiet foca@=2.0.0 --features std,postcard-codec
cargo add --quiet rand@=0.10.5 --no-default-features
cargo add --quiet serde@1 --features derive
cat >src/main.rs <<'END'
use foca::{AccumulatingRuntime, Config, Foca, OwnedNotification, PostcardCodec, Timer};
use rand::{SeedableRng, rngs::SmallRng};
use std::collections::BTreeMap;

/// A node's number and its generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
struct Id(usize, u32);

impl foca::Identity for Id {
    type Addr = usize;
    fn renew(&self) -> Option<Self> { Some(Id(self.0, self.1 + 1)) }
    fn addr(&self) -> usize { self.0 }
    fn win_addr_conflict(&self, other: &Self) -> bool { self.1 > other.1 }
}

enum Event { Announce, Data(Vec<u8>), Timer(Timer<Id>) }

/// Returns how often one of nodes 0 to 3 declared another of them down, during the cut of node 4 and after it.
fn run(seed: u64) -> [u32; 2] {
    let config = Config::new_lan(5.try_into().unwrap());
    let new = |node| Foca::new(Id(node, 0), config.clone(), SmallRng::seed_from_u64(5 * seed + node as u64), PostcardCodec);
    let mut nodes: Vec<_> = (0..5).map(new).collect();
    // The events by their time in ms, and a serial number.
    let mut events: BTreeMap<_, _> = (1..5).map(|node| ((node as u128 * 130, 0), (node, Event::Announce))).collect();
    let (cut, mut serial, mut downs) = (20_000..50_000, 1.., [0, 0]);
    while let Some(((now, _), (node, event))) = events.pop_first().filter(|((now, _), _)| *now < 200_000) {
        let mut runtime = AccumulatingRuntime::new();
        let _ = match event {
            Event::Announce => nodes[node].announce(Id(0, 0), &mut runtime),
            Event::Data(bytes) => nodes[node].handle_data(&bytes, &mut runtime),
            Event::Timer(timer) => nodes[node].handle_timer(timer, &mut runtime),
        };
        while let Some((to, bytes)) = runtime.to_send() {
            if !cut.contains(&now) || node != 4 && to.0 != 4 {
                events.insert((now + 1, serial.next().unwrap()), (to.0, Event::Data(bytes.to_vec())));
            }
        }
        while let Some((after, timer)) = runtime.to_schedule() {
            events.insert((now + after.as_millis(), serial.next().unwrap()), (node, Event::Timer(timer)));
        }
        while let Some(notification) = runtime.to_notify() {
            if node != 4 && matches!(notification, OwnedNotification::MemberDown(Id(0..4, _))) {
                downs[usize::from(now >= cut.end)] += 1;
            }
        }
    }
    downs
}

fn main() {
    let runs: Vec<_> = (0..100).map(run).collect();
    let count = |phase: usize| runs.iter().filter(|it| it[phase] > 0).count();
    println!("runs of 100 with such a verdict: {} during the cut, {} after it", count(0), count(1));
}
END
seen=$(CARGO_TARGET_DIR=target cargo run --quiet)
echo "$seen"
[ "$seen" = "runs of 100 with such a verdict: 0 during the cut, 68 after it" ]
