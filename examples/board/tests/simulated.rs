//! Tests the board on simulated hosts, as an application can do without a network, threads or waiting.

use std::collections::BTreeMap;
use std::time::Duration;

use ringwright::Node;
use ringwright_board::{Board, run};
use ringwright_turmoil::{SimHosts, seeds};
use tokio::sync::watch;

const NODES: u32 = 3;

/// A cluster with a board on each node, and the test's handles to write and read them.
struct Boards {
    sim: turmoil::Sim<'static>,
    notices: BTreeMap<u32, watch::Sender<String>>,
    shown: BTreeMap<u32, watch::Receiver<Board>>,
}

/// The program that each host runs when it boots.
async fn program(
    me: u32,
    notice: watch::Receiver<String>,
    show: watch::Sender<Board>,
) -> turmoil::Result {
    // The board is only in memory: it does not survive its process.
    show.send_replace(Board::new());
    let peers = (1..=NODES).map(|id| (id, format!("n{id}:7400")));
    let node = Node::builder(me)
        .peers(peers)
        .key([7; 32])
        .store("/data")
        .start()
        .await?;
    run(node, notice, show).await;
    Ok(())
}

impl Boards {
    fn started(seed: u64) -> Self {
        let sim = turmoil::Builder::new()
            .rng_seed(seed)
            .max_message_latency(Duration::from_millis(2))
            .build();
        let mut boards = Self {
            sim,
            notices: BTreeMap::new(),
            shown: BTreeMap::new(),
        };
        let hosts = SimHosts::new(seed);
        for me in 1..=NODES {
            let (write, notice) = watch::channel(format!("hello from {me}"));
            let (show, board) = watch::channel(Board::new());
            boards.notices.insert(me, write);
            boards.shown.insert(me, board);
            hosts.add(&mut boards.sim, &format!("n{me}"), move || {
                program(me, notice.clone(), show.clone())
            });
        }
        boards.until_all_show(&["hello from 1", "hello from 2", "hello from 3"]);
        boards
    }

    fn write(&self, node: u32, text: &str) {
        self.notices[&node].send_replace(text.to_owned());
    }

    fn shows(&self, node: u32) -> Vec<String> {
        self.shown[&node].borrow().values().cloned().collect()
    }

    /// Advances time until these nodes show exactly these notices; fails if that takes more than two minutes.
    fn until_show(&mut self, nodes: &[u32], texts: &[&str]) -> Duration {
        let (start, mut passed) = (self.sim.elapsed(), Duration::ZERO);
        while nodes.iter().any(|node| self.shows(*node) != texts) {
            assert!(
                passed < Duration::from_mins(2),
                "{nodes:?} don't show {texts:?}"
            );
            self.sim.step().unwrap();
            passed = self.sim.elapsed().saturating_sub(start);
        }
        passed
    }

    fn until_all_show(&mut self, texts: &[&str]) -> Duration {
        self.until_show(&[1, 2, 3], texts)
    }

    /// Cuts node 1 off from the others.
    fn cut(&self) {
        self.sim.partition("n1", "n2");
        self.sim.partition("n1", "n3");
    }

    fn heal(&self) {
        self.sim.repair("n1", "n2");
        self.sim.repair("n1", "n3");
    }
}

#[test]
fn a_new_notice_is_shown_everywhere() {
    seeds([1], |seed| {
        let mut boards = Boards::started(seed);
        boards.write(2, "lunch");
        boards.until_all_show(&["hello from 1", "lunch", "hello from 3"]);
    });
}

#[test]
fn a_notice_disappears_with_its_node() {
    seeds([2], |seed| {
        let mut boards = Boards::started(seed);
        boards.sim.crash("n1");
        let gone = boards.until_show(&[2, 3], &["hello from 2", "hello from 3"]);
        // The host answers no pings, so the others don't wait for the token timeout of 3.65 s.
        assert!(gone < Duration::from_secs(1), "{gone:?}");
        boards.sim.bounce("n1");
        boards.until_all_show(&["hello from 1", "hello from 2", "hello from 3"]);
    });
}

#[test]
fn boards_agree_after_a_partition() {
    seeds(0..5, |seed| {
        let mut boards = Boards::started(seed);
        boards.cut();
        boards.until_show(&[1], &["hello from 1"]);
        boards.until_show(&[2, 3], &["hello from 2", "hello from 3"]);
        boards.write(1, "all alone");
        boards.write(3, "where is 1?");
        boards.until_show(&[1], &["all alone"]);
        boards.until_show(&[2, 3], &["hello from 2", "where is 1?"]);
        boards.heal();
        boards.until_all_show(&["all alone", "hello from 2", "where is 1?"]);
    });
}

#[test]
fn a_seed_is_reproducible() {
    let story = |seed| {
        let mut boards = Boards::started(seed);
        boards.write(1, "once");
        boards.cut();
        let apart = boards.until_show(&[2, 3], &["hello from 2", "hello from 3"]);
        boards.heal();
        let together = boards.until_all_show(&["once", "hello from 2", "hello from 3"]);
        (apart, together, boards.sim.elapsed())
    };
    seeds([7], |seed| assert_eq!(story(seed), story(seed)));
}
