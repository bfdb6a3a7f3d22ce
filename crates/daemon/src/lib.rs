//! **Internal to ringwright: any release may change it.**
//!
//! The daemon `ringwrightd`, which runs one node of a corosync.conf in the foreground.
//!
//! The node itself (ring, quorum and resource manager) comes from the `ringwright` crate. This
//! crate adds what a system service needs: the control socket (`server`), the sockets for clients
//! of corosync's libraries (`ipc`), reloading, logging, the watchdog, and systemd's notifications.
//! These all run as tasks on the main thread, which also runs the ring, so calls that may block go
//! through `blocking`.
//!
//! # Modules
//!
//! The module `server` answers the `ringwright` command. The module `ipc` answers clients that were
//! written for corosync, such as Pacemaker. Both read the same `map`, which is corosync's key-value
//! store cmap.
//!
//! ```text
//! program ──► libqb: Requests ──► ipc/server ──► a session of its service: cmap, cfg, cpg, quorum, votequorum ──► node
//!         ◄── libqb: Events   ◄── ipc/outbox ◄── ipc/dispatch: the node's feed, in one order for all sessions ◄────┘
//! ```
//!
//! The daemon accesses shared-memory rings through file descriptors, and lets the kernel change
//! their semaphores. So nothing that a client does to its files, not even truncating them, can harm
//! the daemon.

mod answers;
mod attributes;
mod blocking;
mod commands;
mod conf;
pub mod control;
mod crypto_keys;
mod descriptors;
mod file;
mod groups;
mod ipc;
mod ipc_clients;
pub mod libqb;
pub mod linux;
mod lock;
mod log;
mod map;
mod peer;
mod reload;
mod reload_results;
mod scheduling;
mod server;
mod systemd;
mod watchdog;

use std::io::Read;
use std::process::ExitCode;
use std::rc::Rc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use ringwright_conf::Config;
use ringwright_conf::term::{Failure, Outcome};
use ringwright_node::unstable::manager;
use ringwright_runtime::journal::Journal;
use ringwright_runtime::linux::address::{self, Expiry};
use ringwright_runtime::linux::{Interfaces, Privileges};
use ringwright_runtime::{Ended, FileStore, Launch, NodeThread, StartError};
use ringwright_totem::ConfigError;
use tokio::net::UnixListener;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{Notify, watch};
use tokio::task::LocalSet;
use tracing::{error, info, warn};

use crate::control::daemon::{CommandLine, Options};
use crate::linux::{Addresses, LinuxExecutor, Watchdog};
use file::{ConfigFile, ReloadResult};
use server::Daemon;

/// The exit statuses of the daemon. Where corosync has a status for the same error, it is the same
/// number.
mod status {
    /// The log file can't be opened.
    pub(crate) const LOG: u8 = 7;
    /// The configuration is invalid, or doesn't contain this host.
    pub(crate) const CONFIG: u8 = ringwright_conf::term::CONFIG_REFUSED;
    /// An unrecoverable error.
    pub(crate) const FATAL: u8 = 15;
    /// The state directory can't be created, or other users have access to it.
    pub(crate) const STATE_DIR: u8 = 16;
    /// The lock next to the control socket can't be taken.
    pub(crate) const LOCK: u8 = 17;
    /// Another daemon is using this control socket, or corosync is running.
    pub(crate) const RUNNING: u8 = 18;
    /// votequorum rejects its options.
    pub(crate) const QUORUM: u8 = 20;
    /// The stored ring id can't be read.
    pub(crate) const RING_ID: u8 = 21;
    /// An operator on another node killed this node.
    pub(crate) const KILLED: u8 = 255;
}

/// How long the daemon waits at exit for blocking calls on other threads, such as a write to a disk
/// that hangs.
const BLOCKING_CALLS_WAIT: Duration = Duration::from_secs(5);

/// How long the daemon waits for SIGTERM after systemd has had its resources stopped. In between,
/// systemd stops other units that need the ring.
const STOP_WAIT: Duration = Duration::from_mins(5);

/// The answer to commands while the node can't start.
const WAITING: &str =
    "the node waits for its entry in the nodelist, or for a name: see the daemon's log";

/// Runs the program `ringwrightd`.
pub fn ringwrightd() -> ExitCode {
    // The daemon also starts this executable as a helper process, the guard of the floating
    // addresses.
    if address::is_guard() {
        scheduling::follow_parent();
        return address::run_guard().map_or(ExitCode::from(status::FATAL), |()| ExitCode::SUCCESS);
    }
    address::enable_guard();
    let _flush = log::FlushAtExit;
    ringwright_conf::term::run(|line: CommandLine| {
        // `Failure::report` would wait for a blocked standard error.
        run(&line.options).or_else(|failure| {
            log::report_end(&format!("ringwright: {failure}"));
            Ok(failure.status().into())
        })
    })
}

/// Runs a node until it leaves the ring.
fn run(options: &Options) -> Outcome {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(fatal)?;
    let ended = LocalSet::new().block_on(&runtime, start(options));
    runtime.shutdown_timeout(BLOCKING_CALLS_WAIT);
    match ended? {
        Ended::Left | Ended::ConfigTooOld { .. } => Ok(ExitCode::SUCCESS),
        killed @ Ended::Killed { .. } => Err(Failure::with_status(status::KILLED, killed)),
        other => Err(Failure::with_status(status::FATAL, other)),
    }
}

fn fatal(error: std::io::Error) -> Failure {
    Failure::with_status(status::FATAL, error)
}

/// Sets up the process, and runs nodes until the daemon ends.
async fn start(options: &Options) -> Result<Ended, Failure> {
    // Install this handler first: SIGHUP must not terminate the daemon.
    let mut hangups = signal(SignalKind::hangup()).map_err(fatal)?;
    // As in corosync, SIGUSR2 is ignored.
    let _ignored = signal(SignalKind::user_defined2()).map_err(fatal)?;
    let config = conf::read(&options.config)?;
    let levels = log::start(&config.logging)?;
    conf::warn_of_ignored(&config);
    tokio::task::spawn_local(systemd::start());
    scheduling::apply(config.scheduling);
    descriptors::raise_limit();
    let _lock = lock::take(&options.control)?;
    let _corosync_lock = lock::exclude_corosync(&options.control)?;
    let listener = ringwright_runtime::control::listen(&options.control).map_err(|error| {
        let path = options.control.display();
        Failure::with_status(status::FATAL, format!("control socket {path}: {error}"))
    })?;
    let listener = Rc::new(listener);
    let ended = Box::pin(run_nodes(options, config, &listener, &mut hangups, &levels)).await;
    // Without a stale socket, clients fail at once instead of waiting.
    let _ = std::fs::remove_file(&options.control);
    ended
}

/// Runs a node, and a new one each time this host returns to the nodelist after being removed.
async fn run_nodes(
    options: &Options,
    mut config: Config,
    listener: &Rc<UnixListener>,
    hangups: &mut Signal,
    levels: &log::Levels,
) -> Result<Ended, Failure> {
    let interfaces = ringwright_runtime::linux::follow().await.map_err(fatal)?;
    let mut stop = StopSignals::listen()?;
    let mut first = true;
    loop {
        let mut reloading = None;
        let found = tokio::select! {
            found = conf::find(options, config, interfaces.clone(), hangups, first) => found?,
            () = stop.requested() => return Ok(Ended::Left),
            never = server::refuse_all(listener, WAITING, &mut reloading) => never,
            never = systemd::keep_alive() => match never {},
        };
        if let Some(client) = reloading {
            server::confirm_reload(client).await;
        }
        match Box::pin(run_node(
            options,
            found,
            interfaces.clone(),
            Rc::clone(listener),
            Signals {
                hangups,
                stop: &mut stop,
            },
            levels,
        ))
        .await?
        {
            NodeExit::Ended(ended) => return Ok(ended),
            NodeExit::Removed(new) => config = *new,
            NodeExit::StopCancelled => {
                let why = "the resources were stopped, but no stop of the daemon followed: it needs a restart to run them again";
                return Err(Failure::with_status(status::FATAL, why));
            }
        }
        first = false;
    }
}

/// The signals that make the daemon leave the ring and exit.
struct StopSignals {
    /// SIGTERM.
    terminate: Signal,
    /// SIGINT.
    interrupt: Signal,
}

impl StopSignals {
    fn listen() -> Result<Self, Failure> {
        Ok(Self {
            terminate: signal(SignalKind::terminate()).map_err(fatal)?,
            interrupt: signal(SignalKind::interrupt()).map_err(fatal)?,
        })
    }

    /// Waits for a signal to stop.
    async fn requested(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => info!("SIGTERM: leaving"),
            _ = self.interrupt.recv() => info!("SIGINT: leaving"),
        }
    }
}

/// Signals for a running node.
struct Signals<'a> {
    /// SIGHUP, which reloads the configuration.
    hangups: &'a mut Signal,
    /// SIGTERM and SIGINT.
    stop: &'a mut StopSignals,
}

/// Why a node stopped.
enum NodeExit {
    /// The daemon exits.
    Ended(Ended),
    /// The node was removed from the nodelist of this new configuration. The daemon waits until it
    /// is listed again.
    Removed(Box<Config>),
    /// The resources were stopped for a stop of the daemon that never came. The daemon fails, so
    /// that systemd starts it again.
    StopCancelled,
}

/// Starts this host's node, and runs it until it ends.
async fn run_node(
    options: &Options,
    found: conf::LocalNode,
    interfaces: watch::Receiver<Interfaces>,
    listener: Rc<UnixListener>,
    signals: Signals<'_>,
    levels: &log::Levels,
) -> Result<NodeExit, Failure> {
    let mut settings = found.settings;
    let state_dir = options.state_dir.clone().unwrap_or(settings.state_dir);
    let me = settings.node.me();
    let store = FileStore::open_protected(state_dir, me)
        .map_err(|error| Failure::with_status(status::STATE_DIR, error))?;
    let followed = interfaces.clone();
    let watch = move |ip| ringwright_runtime::linux::watch(ip, followed.clone());
    let address = settings.transport.monitor_addresses(watch);
    let watchdog = watchdog::open(&found.config, &options.control);
    let file = ConfigFile::new(
        &options.config,
        found.config,
        me,
        levels.clone(),
        settings.transport.credentials().cloned(),
    );
    let name = file.initial_status().name;
    info!("node {me} ({name}) of {}", options.config.display());
    let nodes = settings.node.nodes().iter();
    let hosts = nodes.filter_map(|node| Some((node.id, *node.links.first()?)));
    let hosts = hosts.collect();
    let expiry = probe_lease_expiry();
    let resources = manager_settings(expiry, watchdog.as_deref());
    let executor = LinuxExecutor::new(
        commands::paths(&options.control),
        Addresses::BuiltIn(expiry),
    )
    .with_hosts(hosts)
    .with_watchdog(watchdog.clone());
    let journal = open_journal(options);
    let handle = Launch::with_resources(settings.node, seed(), store, resources, executor)
        // The daemon's main thread is the node's own.
        .map(|launch| launch.with_journal(journal).on(NodeThread::of_caller()))
        .and_then(|launch| launch.start(settings.transport, address))
        .inspect_err(|_| watchdog.iter().for_each(|it| it.disarm()))
        .map_err(|error| start_failure(&error))?;
    let feeder = watchdog
        .clone()
        .map(|it| tokio::task::spawn_local(watchdog::feed(it, handle.clone())));
    let node = handle.clone();
    let unplugged = tokio::task::spawn_local(async move {
        ringwright_runtime::linux::publish_unplugged(&node, &name, interfaces).await;
    });
    let exit = run_until_end(listener, Rc::new(Daemon::new(handle, file)), signals).await;
    unplugged.abort();
    if let Some((watchdog, feeder)) = watchdog.zip(feeder) {
        feeder.abort();
        // Only an orderly end disarms the watchdog. After any other, resources may still be
        // running, so the host is reset.
        if matches!(
            exit,
            NodeExit::Removed(_)
                | NodeExit::StopCancelled
                | NodeExit::Ended(Ended::Left | Ended::ConfigTooOld { .. })
        ) {
            watchdog.disarm();
        }
    }
    Ok(exit)
}

/// Determines how precisely the kernel can expire the leases of floating addresses, and logs
/// missing privileges.
fn probe_lease_expiry() -> Expiry {
    match Privileges::probe() {
        Ok(privileges) if privileges.suffice() => {}
        Ok(privileges) => warn!("{privileges}"),
        Err(error) => warn!("cannot query the kernel's addresses: {error}"),
    }
    let (expiry, why) = Expiry::probe();
    if let Some(why) = why {
        info!(
            "address leases have a resolution of a second, since nf_tables is unavailable: {why}"
        );
    }
    expiry
}

/// Returns the settings of the resource manager.
fn manager_settings(expiry: Expiry, watchdog: Option<&Watchdog>) -> manager::Settings {
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH);
    manager::Settings::default()
        .with_unix_at_zero(since_1970.map_or(0, |time| time.as_secs()))
        .with_exact_leases(expiry == Expiry::Exact)
        .with_secret(if expiry == Expiry::Exact {
            secret()
        } else {
            [0; 2]
        })
        .with_jobs(agents_max())
        .with_watchdog(watchdog.filter(|it| it.can_fence()).map(Watchdog::timeout))
        .with_watchdog_lease(watchdog.and_then(Watchdog::lease))
}

/// Returns a random secret, from which the nonces are derived that let other members revoke this
/// node's leases. All zeros disables revocation.
fn secret() -> [u64; 2] {
    let mut bytes = [0; 16];
    let read =
        std::fs::File::open("/dev/urandom").and_then(|mut random| random.read_exact(&mut bytes));
    if let Err(error) = read {
        warn!("cannot read random numbers: {error}; other nodes cannot revoke this node's leases");
        return [0; 2];
    }
    let halves = bytes.as_chunks::<8>().0;
    [halves[0], halves[1]].map(u64::from_le_bytes)
}

/// Returns the maximum number of concurrent agents: two per processor, like Pacemaker.
fn agents_max() -> u32 {
    let processors = std::thread::available_parallelism();
    processors.map_or(0, |count| u32::try_from(count.get() * 2).unwrap_or(0))
}

/// Opens the journal; on failure, the node runs without one.
fn open_journal(options: &Options) -> Option<Journal> {
    let path = options.journal.as_ref()?;
    match Journal::create(path, options.journal_size.0) {
        Ok(journal) => {
            info!("the journal is {}", path.display());
            Some(journal)
        }
        Err(error) => {
            error!("cannot create the journal: {error}; the node runs without one");
            None
        }
    }
}

/// Serves clients until the node stops: by itself, cleanly after SIGTERM or SIGINT, or because it
/// was removed from the nodelist.
async fn run_until_end(
    listener: Rc<UnixListener>,
    daemon: Rc<Daemon>,
    Signals { hangups, stop }: Signals<'_>,
) -> NodeExit {
    let handle = daemon.handle.clone();
    let clients = tokio::task::spawn_local(server::serve(listener, Rc::clone(&daemon)));
    let shutdown = Rc::<Notify>::default();
    let ipc_clients =
        tokio::task::spawn_local(ipc::serve(Rc::clone(&daemon), Rc::clone(&shutdown)));
    let answering = Rc::clone(&daemon);
    let answers = tokio::task::spawn_local(async move {
        tokio::join!(
            crypto_keys::answer(&answering.handle, &answering.file),
            systemd::notify_state(&answering.handle)
        )
    });
    let stop_cancelled = async {
        daemon.resources_stopped.notified().await;
        tokio::time::sleep(STOP_WAIT).await;
    };
    // `None` if the daemon exits after it has left the ring; otherwise the reason for which it
    // leaves.
    let exit_after_leave = tokio::select! {
        ended = handle.ended() => return NodeExit::Ended(ended),
        () = stop.requested() => None,
        () = shutdown.notified() => None,
        config = reload::serve_requests(&daemon, hangups) => Some(NodeExit::Removed(config)),
        () = stop_cancelled => Some(NodeExit::StopCancelled),
    };
    let leaves = handle.shutdown();
    tokio::pin!(leaves);
    let ended = tokio::select! {
        ended = &mut leaves => match (ended, exit_after_leave) {
            (Ended::Left, Some(sequel)) => sequel,
            (ended, _) => NodeExit::Ended(ended),
        },
        // A signal while the node is leaving for another reason terminates the daemon.
        () = stop.requested(), if exit_after_leave.is_some() => NodeExit::Ended(leaves.await),
    };
    clients.abort();
    ipc_clients.abort();
    answers.abort();
    ended
}

/// Converts an error at the start of the node to a failure with the matching exit status.
fn start_failure(error: &StartError) -> Failure {
    let status = match error {
        StartError::Config(ConfigError::Quorum(_)) => status::QUORUM,
        StartError::Config(_) => status::CONFIG,
        StartError::Store(_) => status::RING_ID,
        StartError::Thread(_) => unreachable!("the daemon's node runs on the main thread"),
    };
    Failure::with_status(status, error)
}

/// Returns the seed for the random delay of `totem.send_join` and for a first ring sequence, which
/// should differ between nodes and between starts.
fn seed() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let nanos = now.map_or(0, |now| now.subsec_nanos());
    u64::from(nanos) << 32 | u64::from(std::process::id())
}
