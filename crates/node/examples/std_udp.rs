//! A cluster node on `std` alone, which keeps a worker running on one of its nodes:
//! `std_udp ID KEY_FILE STATE_FILE ADDRESS:PORT...`, with the addresses of nodes 1, 2, ...
//!
//! The key file has the secret, which nodes of the crate `ringwright` may share. A file named
//! `authkey` is corosync's key instead, so the other nodes may run corosync. Type `standby`,
//! `online`, `why` or `leave`; any other line is sent to all nodes.
#![allow(clippy::disallowed_methods, reason = "a real node reads a real clock")]

use std::error::Error;
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::{SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, LazyLock, Mutex};
use std::thread;
use std::time::{Duration, UNIX_EPOCH};

use ringwright_node::{Config, Event, Input, Instant, Node, Outcome, Output, Resource, Task};

/// What the other threads tell the node's loop.
enum News {
    Datagram(SocketAddr, Vec<u8>),
    Stored,
    Line(String),
}

/// What the loop and the worker's thread share.
#[derive(Default)]
struct Worker {
    /// The fencing token, while the worker is started.
    token: Option<u64>,
    /// The end of its lease.
    until: Instant,
}

fn main() -> Result<(), Box<dyn Error>> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let [me, key, state, peers @ ..] = &words[..] else {
        return Err("usage: std_udp ID KEY_FILE STATE_FILE ADDRESS:PORT...".into());
    };
    let me: u32 = me.parse()?;
    let peers: Vec<SocketAddr> = peers
        .iter()
        .map(|peer| peer.parse())
        .collect::<Result<_, _>>()?;
    let config = Config::new(me, (1..).zip(peers.clone()))
        .group("chat")
        .resource(Resource::leased("worker"));
    let config = if key.ends_with("authkey") {
        config.corosync_key(fs::read(key)?)
    } else {
        config.key(fs::read(key)?)
    };
    let stored = fs::exists(state)?.then(|| fs::read(state)).transpose()?;
    let mut seed = [0; 32];
    getrandom::fill(&mut seed)?;
    let node = Node::new(
        &config,
        stored.as_deref(),
        seed,
        Instant::ZERO,
        UNIX_EPOCH.elapsed()?,
    )?;
    run(
        node,
        &UdpSocket::bind(peers[me as usize - 1])?,
        &std::path::absolute(state)?,
    )
}

/// Runs the node until it has left. This loop never waits for the disk or the worker.
fn run(mut node: Node, socket: &UdpSocket, state: &Path) -> Result<(), Box<dyn Error>> {
    let (sender, news) = sync_channel(1024);
    let worker = spawn_worker();
    spawn_readers(socket.try_clone()?, sender.clone());
    loop {
        while let Some(output) = node.poll_output() {
            match output {
                Output::Transmit(datagram) => _ = socket.send_to(&datagram.bytes, datagram.to),
                Output::Store(bytes) => spawn_writer(state.into(), bytes, sender.clone()),
                Output::Lease { until, .. } => worker.lock().unwrap().until = until,
                Output::Run { id, task, .. } => {
                    let outcome = carry_out(&task, &mut worker.lock().unwrap());
                    node.handle_input(now(), Input::Done { id, outcome })?;
                }
                Output::Event(Event::Diagnostic(line)) => eprintln!("{line}"),
                Output::Event(Event::Group(event)) => println!("{event:?}"),
                Output::Event(event) => println!("{event}"),
                Output::Left => return Ok(()),
                Output::Ping(_) | Output::Drain | Output::Unstable(_) => {}
            }
        }
        let deadline = node.poll_timeout().unwrap_or(Instant::MAX);
        let mut next = news.recv_timeout(deadline.since(now()));
        let input = match &mut next {
            Ok(News::Datagram(from, bytes)) => Input::Datagram {
                link: 0,
                from: *from,
                bytes,
            },
            Ok(News::Stored) => Input::Stored,
            Ok(News::Line(line)) => match line.as_str() {
                "standby" | "online" => Input::Standby(line == "standby"),
                "leave" => Input::Shutdown,
                "why" => {
                    println!("{}", node.why("worker").ok_or("there is no worker")?);
                    continue;
                }
                message => Input::Multicast(message.as_bytes()),
            },
            Err(_) => Input::Timeout,
        };
        if let Err(error) = node.handle_input(now(), input) {
            eprintln!("refused: {error}");
        }
        // Timers must also run while datagrams arrive without a pause.
        if node.poll_timeout().is_some_and(|at| at <= now()) {
            node.handle_input(now(), Input::Timeout)?;
        }
    }
}

/// Reads the node's clock, which begins at the first call.
fn now() -> Instant {
    static ORIGIN: LazyLock<std::time::Instant> = LazyLock::new(std::time::Instant::now);
    Instant::ZERO + ORIGIN.elapsed()
}

fn carry_out(task: &Task, worker: &mut Worker) -> Outcome {
    match task {
        Task::Start { token, .. } => worker.token = Some(*token),
        Task::Stop { .. } => worker.token = None,
        Task::Monitor { .. } if worker.token.is_none() => return Outcome::NotRunning,
        Task::Monitor { .. } => {}
        Task::Fence { .. } => return Outcome::Failed("this program can't fence".into()),
    }
    Outcome::Ok
}

/// Starts the worker's thread. It checks its lease before each action, so it stops in time even if
/// the loop hangs.
fn spawn_worker() -> Arc<Mutex<Worker>> {
    let worker = Arc::<Mutex<Worker>>::default();
    let shared = worker.clone();
    thread::spawn(move || {
        loop {
            let Worker { token, until } = *shared.lock().unwrap();
            if let Some(token) = token
                && now() < until
            {
                println!("working with token {token}");
            }
            thread::sleep(Duration::from_millis(500));
        }
    });
    worker
}

fn spawn_readers(socket: UdpSocket, sender: SyncSender<News>) {
    let lines = sender.clone();
    thread::spawn(move || {
        io::stdin()
            .lines()
            .map_while(Result::ok)
            .try_for_each(|line| lines.send(News::Line(line)))
    });
    thread::spawn(move || {
        let mut buffer = vec![0; 65536];
        loop {
            // Windows reports a peer's closed port as an error here.
            if let Ok((len, from)) = socket.recv_from(&mut buffer) {
                let _ = sender.send(News::Datagram(from, buffer[..len].to_vec()));
            }
        }
    });
}

/// Replaces the state file in the background. After a power failure, the file is either old or new.
fn spawn_writer(path: PathBuf, bytes: Vec<u8>, sender: SyncSender<News>) {
    let write = move || {
        let draft = path.with_added_extension("new");
        let mut file = File::create(&draft)?;
        file.write_all(&bytes)?;
        file.sync_all()?;
        fs::rename(draft, &path)?;
        // Windows can't sync a directory.
        path.parent()
            .filter(|_| cfg!(unix))
            .map_or(Ok(()), |directory| File::open(directory)?.sync_all())
    };
    thread::spawn(move || {
        while let Err(error) = write() {
            eprintln!("can't store the state: {error}");
            thread::sleep(Duration::from_secs(1));
        }
        let _ = sender.send(News::Stored);
    });
}
