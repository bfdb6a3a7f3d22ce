//! Process groups in a mixed ring: a libcpg client on corosync and ringwright's client receive the
//! same messages in the same order, while a third node is killed and rejoins.

use std::io::{BufRead, BufReader, Write};
use std::process::Child;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use ringwright_testbed::{Lab, QUORUM_PLAIN, RINGWRIGHT, TIME_LIMIT};

use crate::compiled::compile;

/// Number of messages from each sender.
const COUNT: usize = 10_000;
/// Maximum lead of our sender over the watcher, which would be removed from the group if it fell
/// too far behind.
const AHEAD: usize = 500;
const GROUP: &str = "lab";

/// A delivered message in the output format of the C client: sender, length, hash.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Delivered(String);

/// Returns mostly small sizes; every 101st message is larger, and one has a mebibyte.
fn size_of(i: usize) -> usize {
    match i {
        101 => 1 << 20,
        i if i % 101 == 0 => 1 + (i * 7919) % (1 << 18),
        i => 1 + (i * 31) % 3000,
    }
}

fn fnv1a(bytes: &[u8]) -> u32 {
    bytes.iter().fold(2_166_136_261, |h, &b| {
        (h ^ u32::from(b)).wrapping_mul(16_777_619)
    })
}

/// Receives the lines of a child's output.
fn lines(child: &mut Child) -> Receiver<String> {
    let (tx, rx): (Sender<String>, _) = channel();
    let stdout = BufReader::new(child.stdout.take().unwrap());
    thread::spawn(move || {
        stdout
            .lines()
            .map_while(Result::ok)
            .try_for_each(|line| tx.send(line))
    });
    rx
}

/// Converts a message from our client's JSON; returns `None` for membership changes.
fn from_json(line: &str) -> Option<Delivered> {
    let value: serde_json::Value = serde_json::from_str(line).expect("one JSON object a line");
    let payload = value.get("text")?.as_str().expect("the payload is text");
    let node = &value["from"]["node"];
    Some(Delivered(format!(
        "{node} {} {:08x}",
        payload.len(),
        fnv1a(payload.as_bytes())
    )))
}

/// Returns the `i`th message of the sender whose letters begin with `first`.
fn message(first: u8, i: usize) -> Vec<u8> {
    let letter = first + u8::try_from(i % 26).unwrap();
    vec![letter; size_of(i)]
}

/// The clients of both programs, in one group.
struct Clients {
    watch: Child,
    ours: Receiver<String>,
    theirs: Child,
    at_corosync: Receiver<String>,
    send: Child,
    sender: thread::JoinHandle<()>,
    /// Each permit allows our sender one more message.
    permits: Sender<()>,
}

impl Clients {
    /// Starts our clients on host 1 and the C client on host 2. The watcher is a member too, but
    /// sends nothing.
    fn start(lab: &Lab, client: &str) -> Self {
        let mut watch = lab.piped(1, &[RINGWRIGHT, "cpg", "watch", GROUP, "--json"]);
        let ours = lines(&mut watch);
        ours.recv().unwrap();
        let mut theirs = lab.piped(2, &[client, GROUP, "2", &COUNT.to_string()]);
        let at_corosync = lines(&mut theirs);
        // Messages sent before the C client has joined would be lost to it.
        let joined = |line: String| line.contains("\"node\":2");
        assert!(ours.iter().any(joined), "the libcpg client joins");
        let mut send = lab.piped(1, &[RINGWRIGHT, "cpg", "send", GROUP]);
        let mut stdin = send.stdin.take().unwrap();
        let (permits, permitted) = channel();
        (0..AHEAD).for_each(|_| permits.send(()).unwrap());
        let sender = thread::spawn(move || {
            for (i, ()) in (0..COUNT).zip(permitted) {
                stdin.write_all(&message(b'A', i)).unwrap();
                stdin.write_all(b"\n").unwrap();
            }
        });
        Self {
            watch,
            ours,
            theirs,
            at_corosync,
            send,
            sender,
            permits,
        }
    }

    /// Returns the messages received by our client. Calls `disturb` with a number after each
    /// sixteenth of them.
    fn collect(&self, disturb: &dyn Fn(usize)) -> Vec<Delivered> {
        let mut seen = Vec::new();
        while seen.len() < 2 * COUNT {
            let line = self.ours.recv_timeout(TIME_LIMIT).unwrap();
            let Some(delivered) = from_json(&line) else {
                continue;
            };
            seen.push(delivered);
            if seen.len().is_multiple_of(2) {
                // Fails once the sender is done.
                let _ = self.permits.send(());
            }
            if seen.len().is_multiple_of(COUNT / 8) {
                disturb(seen.len() / (COUNT / 8));
            }
        }
        seen
    }

    /// Stops the clients and returns the messages received by the C client.
    fn end(mut self) -> Vec<Delivered> {
        self.sender.join().unwrap();
        assert!(self.send.wait().unwrap().success());
        // If the ring has split, the C client has missed messages, and would wait for them for
        // ever.
        let received = std::iter::from_fn(|| self.at_corosync.recv_timeout(TIME_LIMIT).ok());
        let there: Vec<_> = received.map(Delivered).collect();
        assert_eq!(
            there.len(),
            2 * COUNT,
            "the libcpg client gets all messages"
        );
        assert!(self.theirs.wait().unwrap().success());
        self.watch.kill().unwrap();
        self.watch.wait().unwrap();
        there
    }
}

/// Host 1 runs ringwright, host 2 corosync. Host 3's daemon is killed and started again.
pub(crate) fn messages_in_the_same_order(lab: &Lab) {
    lab.start_all();
    disturbed_messages(lab, &|sixteenths| match sixteenths {
        4 => lab.stop(3, "KILL"),
        8 => lab.start(3),
        _ => {}
    });
}

/// Checks that clients on hosts 1 and 2 receive the same messages. `disturb` runs after each
/// sixteenth of them.
pub(crate) fn disturbed_messages(lab: &Lab, disturb: &dyn Fn(usize)) {
    let client = compile("cpg_client");
    lab.until_ring(&[1, 2, 3]);
    let clients = Clients::start(lab, &client.path);
    let here = clients.collect(disturb);
    let there = clients.end();
    let difference = here.iter().zip(&there).position(|(a, b)| a != b);
    assert_eq!(
        difference, None,
        "the orders differ from message {difference:?}"
    );
    for (node, first) in [("1", b'A'), ("2", b'a')] {
        let of_node = here
            .iter()
            .filter(|d| d.0.split(' ').next() == Some(node))
            .map(|d| d.0.clone());
        let expected = (0..COUNT).map(|i| {
            let message = message(first, i);
            format!("{node} {} {:08x}", message.len(), fnv1a(&message))
        });
        assert!(
            of_node.eq(expected),
            "node {node}: messages lost, duplicated or out of order"
        );
    }
    lab.until_ring(&[1, 2, 3]);
    lab.assert_healthy();
}

/// Runs the C client on all hosts: each program receives all messages, in the same order.
pub(crate) fn bursts_from_all(lab: &Lab) {
    let client = compile("cpg_client");
    let start = |host| {
        let program = lab.piped(host, &["timeout", "60", &client.path, GROUP, "3", "3000"]);
        thread::spawn(move || program.wait_with_output().unwrap())
    };
    let started: Vec<_> = lab.hosts().map(start).collect();
    let ended = started.into_iter().map(|program| program.join().unwrap());
    let outputs: Vec<_> = ended.collect();
    for output in &outputs {
        let count = String::from_utf8_lossy(&output.stdout).lines().count();
        assert_eq!((output.status.code(), count), (Some(0), 9000));
        assert!(output.stdout == outputs[0].stdout, "the orders differ");
    }
    lab.assert_healthy();
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn while_a_corosync_node_is_killed_and_rejoins() {
    let lab = Lab::up("msgc", "RCC");
    // On a busy machine, an unoptimised daemon may need more than the lab's token timeout for a
    // burst. The ring would then split, and each client would rightly miss messages of the other
    // client.
    let conf = lab.conf(QUORUM_PLAIN).replace("token: 1000", "token: 4000");
    lab.hosts().for_each(|host| lab.configure(host, &conf));
    messages_in_the_same_order(&lab);
}

/// More cases, only run by `cargo xtask lab`.
mod matrix {
    use super::*;

    #[test]
    #[ignore = "runs real daemons in network namespaces"]
    fn while_a_node_of_ours_is_killed_and_rejoins() {
        messages_in_the_same_order(&Lab::up("msgr", "RCR"));
    }
}
