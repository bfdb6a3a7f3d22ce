//! What an operator sees of faults that need real threads and files.
//! `sims/replication/tests/replicas/health.rs` simulates the other faults.

use std::path::Path;
use std::process::Stdio;
use std::sync::mpsc;
use std::time::Duration;

use ringwright::ReadinessError;
#[cfg(unix)]
use ringwright::replication::NotReady;
use ringwright::replication::{Replicated, ReplicatedNode, StateMachine};
use ringwright::{Builder, Node};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{Child, Command};
use tokio::time::{interval, timeout};

use crate::common::TIME_LIMIT;

/// A state whose commands block for the time that they name.
#[derive(Serialize, Deserialize)]
struct Slow;

impl StateMachine for Slow {
    type Command = Duration;
    type Reply = ();
    fn apply(&mut self, time: Duration) {
        std::thread::park_timeout(time);
    }
}

/// Returns the builder of node 1, in a cluster whose other nodes never run.
fn first_of(nodes: u16, directory: &Path) -> Builder<Replicated> {
    let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    let others = (2..=nodes).map(|id| (id.into(), ([127, 0, 0, 1], id).into()));
    let peers = others.chain([(1, socket.local_addr().unwrap())]);
    Node::builder(1)
        .replication()
        .key([7; 32])
        .peers(peers)
        .socket(socket)
        .store(directory)
}

async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    let mut ticks = interval(Duration::from_millis(100));
    let waiting = async {
        while !holds().await {
            ticks.tick().await;
        }
    };
    timeout(5 * TIME_LIMIT, waiting).await.expect(what);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_not_ready_while_a_read_hangs() {
    let directory = tempfile::tempdir().unwrap();
    let node = first_of(1, directory.path())
        .hang_timeout(Duration::from_secs(1))
        .start()
        .await
        .unwrap();
    node.bootstrap().await.unwrap();
    let replica = node
        .replica("slow", Slow)
        .timeout(TIME_LIMIT)
        .await
        .unwrap();
    let (release, released) = mpsc::channel::<()>();
    let reader = replica.clone();
    // A worker that simply blocks may take the runtime's timers with it, which this test needs.
    tokio::spawn(async move {
        reader
            .read(move |_| tokio::task::block_in_place(|| released.recv()))
            .await
    });
    until("hung", async || {
        node.readiness().await == Err(ReadinessError::Hung)
    })
    .await;
    drop(release);
    until("ready", async || node.readiness().await.is_ok()).await;
}

#[cfg(unix)]
#[tokio::test]
async fn a_node_without_data_refuses_to_recover() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("admin");
    let node = first_of(3, directory.path())
        .admin_socket(&path)
        .start()
        .await
        .unwrap();
    let is_stuck = |why| matches!(why, ReadinessError::Cluster(NotReady::Unavailable(_)));
    until("stuck", async || {
        node.readiness().await.is_err_and(is_stuck)
    })
    .await;
    assert_refuses_to_recover(&path).await;
}

#[cfg(unix)]
#[tokio::test]
async fn a_node_with_only_the_clusters_state_refuses_to_recover() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("admin");
    let node = first_of(1, directory.path()).start().await.unwrap();
    node.bootstrap().await.unwrap();
    let replica = node.replica("slow", Slow).await.unwrap();
    replica.apply(Duration::ZERO).await.unwrap();
    node.shutdown().await;
    drop((replica, node));
    for file in std::fs::read_dir(directory.path()).unwrap().flatten() {
        if file
            .file_name()
            .to_string_lossy()
            .starts_with("replica-slow.")
        {
            std::fs::remove_file(file.path()).unwrap();
        }
    }
    let node = first_of(1, directory.path())
        .admin_socket(&path)
        .start()
        .await
        .unwrap();
    let replica = node.replica("slow", Slow).await.unwrap();
    let reason = Some(ringwright::replication::UnavailabilityReason::NoLogs);
    until("no logs", async || {
        replica.status().await.unwrap().unavailability == reason
    })
    .await;
    assert_refuses_to_recover(&path).await;
}

#[cfg(unix)]
async fn assert_refuses_to_recover(path: &Path) {
    let (mut client, mut answer) = (
        tokio::net::UnixStream::connect(path).await.unwrap(),
        String::new(),
    );
    client.write_all(b"{\"recover\":[1]}\n").await.unwrap();
    client.read_to_string(&mut answer).await.unwrap();
    assert!(answer.contains("no present node has the data"), "{answer}");
}

async fn serve_metrics(listener: TcpListener, node: ReplicatedNode) {
    while let Ok((mut stream, _)) = listener.accept().await {
        let mut request = BufReader::new(&mut stream).lines();
        while matches!(request.next_line().await, Ok(Some(line)) if !line.is_empty()) {}
        let answer = format!(
            "HTTP/1.0 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\n\r\n{}",
            node.metrics().await
        );
        let _ = stream.write_all(answer.as_bytes()).await;
    }
}

/// A Prometheus server that scrapes one node, with the example's rules.
struct Prometheus {
    /// The address of its HTTP API.
    address: String,
    /// Dropping this kills the server.
    _process: Child,
}

impl Prometheus {
    /// Starts the server, and waits until it has seen the node ready without an alert.
    async fn start(node: &ReplicatedNode, directory: &Path) -> Self {
        until("ready", async || node.readiness().await.is_ok()).await;
        let bind = async || TcpListener::bind("127.0.0.1:0").await.unwrap();
        let listener = bind().await;
        let (target, address) = (
            listener.local_addr().unwrap(),
            bind().await.local_addr().unwrap().to_string(),
        );
        tokio::spawn(serve_metrics(listener, node.clone()));
        let rules = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/replica-alerts.yml");
        let config = format!(
            "global: {{scrape_interval: 3s, evaluation_interval: 1s}}\nrule_files: [{rules:?}]\n\
             scrape_configs: [{{job_name: app, static_configs: [{{targets: ['{target}']}}]}}]"
        );
        std::fs::write(directory.join("config"), config).unwrap();
        let mut command = Command::new("prometheus");
        command.args([
            "--config.file=config",
            "--storage.tsdb.path=samples",
            "--web.listen-address",
            &address,
        ]);
        command
            .current_dir(directory)
            .stderr(Stdio::null())
            .kill_on_drop(true);
        let server = Self {
            address,
            _process: command.spawn().unwrap(),
        };
        server
            .until_found("ringwright_ready==1+unless+on()+ALERTS")
            .await;
        server
    }

    async fn until_found(&self, query: &str) {
        let ask = async || {
            let (mut stream, mut answer) =
                (TcpStream::connect(&self.address).await?, String::new());
            stream
                .write_all(format!("GET /api/v1/query?query={query} HTTP/1.0\r\n\r\n").as_bytes())
                .await?;
            stream.read_to_string(&mut answer).await.map(|_| answer)
        };
        until(query, async || {
            ask().await.is_ok_and(|answer| answer.contains("\"value\""))
        })
        .await;
    }

    async fn until_firing(&self, alert: &str) {
        self.until_found(&format!(
            "ALERTS{{alertstate='firing',alertname='{alert}'}}"
        ))
        .await;
    }
}

#[tokio::test]
#[ignore = "needs Prometheus"]
async fn commands_at_twice_the_speed_of_apply_fire_an_alert() {
    let directory = tempfile::tempdir().unwrap();
    let node = first_of(1, directory.path()).start().await.unwrap();
    node.bootstrap().await.unwrap();
    let replica = node.replica("slow", Slow).await.unwrap();
    let prometheus = Prometheus::start(&node, directory.path()).await;
    tokio::spawn(async move {
        let mut ticks = interval(Duration::from_millis(25));
        loop {
            ticks.tick().await;
            let (replica, time) = (replica.clone(), 2 * ticks.period());
            tokio::spawn(async move { replica.apply(time).await });
        }
    });
    prometheus.until_firing("ReplicaOverloaded").await;
}
