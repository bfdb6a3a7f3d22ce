//! Tests of kubestore's program. They need `etcd`, `etcdctl` and `openssl` on the path, and only
//! use loopback addresses.

mod differential;
mod etcdctl;

use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

/// A wait fails after this time. Only a broken server takes that long.
const TIME_LIMIT: Duration = Duration::from_secs(120);

/// A process that is killed when this value is dropped.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Three members. Their logs go to the standard error if `KUBESTORE_LOG` is set.
struct Cluster {
    /// The process of each member; `None` while the member is down.
    members: [Option<Process>; 3],
    /// The first three bytes of the members' addresses.
    network: String,
    /// Further options of each member.
    options: Vec<String>,
    /// The members' data.
    directory: TempDir,
}

impl Cluster {
    /// Prepares a cluster. Tests that may run at the same time have different numbers.
    fn new(number: u8) -> Self {
        Self {
            members: [None, None, None],
            network: format!("127.{}.{}", 100 + number, std::process::id() % 256),
            options: Vec::new(),
            directory: TempDir::new().unwrap(),
        }
    }

    /// Returns the address for the clients of a member.
    fn address(&self, id: usize) -> String {
        format!("{}.{id}:23790", self.network)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Returns the command line of a member, without the address for its clients.
    fn command(&self, id: usize) -> Command {
        let peers = [1, 2, 3]
            .map(|id| format!("{id}={}.{id}:7410", self.network))
            .join(",");
        let mut command = Command::new(env!("CARGO_BIN_EXE_kubestore"));
        command.args([
            "--id",
            &id.to_string(),
            "--peers",
            &peers,
            "--secret-file",
            "secret",
            "--data-dir",
            &id.to_string(),
        ]);
        command.args(&self.options).current_dir(&self.directory);
        command
    }

    fn start(&mut self, id: usize) {
        let log = std::env::var_os("KUBESTORE_LOG").map_or_else(Stdio::null, |_| Stdio::inherit());
        let child = self
            .command(id)
            .args(["--listen", &self.address(id)])
            .stderr(log)
            .spawn();
        self.members[id - 1] = Some(Process(child.unwrap()));
    }

    /// Ends a member with SIGTERM.
    fn stop(&mut self, id: usize) {
        let mut member = self.members[id - 1].take().unwrap();
        Command::new("kill")
            .arg(member.0.id().to_string())
            .status()
            .unwrap();
        assert!(member.0.wait().unwrap().success());
    }

    fn kill(&mut self, id: usize) {
        self.members[id - 1] = None;
    }

    /// Runs `etcdctl` with these words against an address.
    fn etcdctl(&self, address: &str, words: &str) -> Output {
        let mut command = Command::new("etcdctl");
        command
            .args(["--endpoints", address])
            .args(words.split(' '))
            .current_dir(&self.directory);
        command.output().expect("etcdctl is not installed")
    }

    /// Repeats a call of `etcdctl` until its output satisfies `holds`, and returns that output.
    fn until(&self, address: &str, words: &str, holds: impl Fn(&str) -> bool) -> String {
        let start = Instant::now();
        loop {
            let output = self.etcdctl(address, words);
            let text = String::from_utf8_lossy(&output.stdout).into_owned();
            if output.status.success() && holds(&text) {
                return text;
            }
            assert!(
                start.elapsed() < TIME_LIMIT,
                "`etcdctl {words}` gives {output:?}"
            );
        }
    }

    /// Waits until a member serves reads, and has its vote.
    fn until_ready(&self, id: usize) {
        self.until(&self.address(id), "get key", |_| true);
        self.until(&self.address(id), "endpoint status -w json", |output| {
            !output.contains("isLearner")
        });
    }
}
