//! Runs three instances of the leader example, as a user would.

use std::process::Stdio;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::common::localhost;

/// Maximum duration of the test.
const TIME_LIMIT: Duration = Duration::from_mins(1);

struct LeaderProcesses {
    peers: String,
    directory: tempfile::TempDir,
    running: [Option<(Child, Option<ChildStdin>)>; 3],
    sender: mpsc::UnboundedSender<(usize, String)>,
    lines: mpsc::UnboundedReceiver<(usize, String)>,
}

impl LeaderProcesses {
    fn start(&mut self, index: usize) {
        // Cargo has built the examples before it runs this test.
        let this = std::env::current_exe().unwrap();
        let leader = this.ancestors().nth(2).unwrap().join("examples/leader");
        let mut child = Command::new(leader)
            .args(["--me", &(index + 1).to_string(), "--peers", &self.peers])
            .arg("--store")
            .arg(self.directory.path().join(index.to_string()))
            .envs(["HOME", "USERPROFILE"].map(|name| (name, self.directory.path())))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let sender = self.sender.clone();
        tokio::spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                // The receiver is dropped at the end of the test.
                let _ = sender.send((index, line));
            }
        });
        let input = child.stdin.take();
        self.running[index] = Some((child, input));
    }

    async fn next(&mut self) -> (usize, String) {
        self.lines.recv().await.expect("we hold a sender")
    }

    /// Waits for the next leader.
    async fn leader(&mut self) -> usize {
        let (index, line) = self.next().await;
        assert_eq!(line, "leader", "from node {}", index + 1);
        index
    }
}

#[tokio::test]
async fn another_node_takes_over_the_leadership() {
    let addresses = [1, 2, 3].map(|node| localhost(1280 + node).to_string());
    let (sender, lines) = mpsc::unbounded_channel();
    let mut cluster = LeaderProcesses {
        peers: addresses.join(","),
        directory: tempfile::tempdir().unwrap(),
        running: [None, None, None],
        sender,
        lines,
    };
    let test = async {
        (0..3).for_each(|index| cluster.start(index));
        let first = cluster.leader().await;
        // The leader hands over before it exits, so the next leader's line may come before the old
        // leader's last line.
        cluster.running[first].as_mut().unwrap().1.take();
        let mut lines = [
            cluster.next().await,
            cluster.next().await,
            cluster.next().await,
        ];
        lines.sort_by_key(|(index, _)| *index != first);
        assert_eq!(lines[0], (first, "follower".to_owned()));
        assert_eq!(lines[1], (first, "the node left the cluster".to_owned()));
        assert_eq!(lines[2].1, "leader");
        let second = lines[2].0;
        // Restart it, so that there is a quorum without the second leader.
        cluster.start(first);
        cluster.running[second]
            .as_mut()
            .unwrap()
            .0
            .kill()
            .await
            .unwrap();
        assert_ne!(cluster.leader().await, second);
    };
    timeout(TIME_LIMIT, test)
        .await
        .expect("the test finishes in time");
}
