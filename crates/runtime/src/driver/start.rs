//! The `start` functions of [`Driver`]: they load the stored state, check the configuration, spawn the event loop, and return the
//! [`NodeHandle`] handle.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ringwright_node::unstable::{Config, Node as Core};
use ringwright_totem::{ConfigError, Instant, Stable};
use tokio::sync::{Mutex, watch};

use super::storing::StableSaver;
use super::{Driver, NodeThread};
use crate::clock::Clock;
use crate::feed::Feed;
use crate::log::Log;
use crate::optional::{Recorder, ResourceRunner};
use crate::request::channels;
use crate::sessions::Sessions;
use crate::store::DynStore;
use crate::{Batch, Counters, Ended, NodeHandle, Store, Transport, host};

/// Why a node was not started.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The configuration is inconsistent.
    #[error("{0}")]
    Config(ConfigError),
    /// The stored state cannot be read.
    #[error("the stored state cannot be read: {0}")]
    Store(io::Error),
    /// The node's thread can't be started.
    #[error("the node's thread can't be started: {0}")]
    Thread(io::Error),
}

/// Everything that a node starts from, except its transport.
struct Launch {
    /// The node's configuration, which has been checked.
    config: Config,
    /// The node's only source of randomness.
    seed: u64,
    /// The state that was loaded from `store`.
    stable: Stable,
    /// Keeps state across restarts.
    store: Box<dyn DynStore>,
    /// The store's directory, which is the default for replicas.
    directory: Option<Arc<Path>>,
    /// Runs resources, if the node has any.
    resources: Option<Box<dyn ResourceRunner>>,
    /// Records the node's inputs, if that is wanted.
    journal: Option<Box<dyn Recorder>>,
}

impl Launch {
    /// Loads the stored state, and checks the configuration. The result has neither resources nor a journal.
    fn load(config: Config, seed: u64, mut store: impl Store) -> Result<Self, StartError> {
        let stable = store.load().map_err(StartError::Store)?;
        let stable = stable.or_random_ring_seq(seed);
        let config = config.with_preallocation(true);
        // Report configuration errors now, not when the address appears.
        Core::new(config.clone(), stable, seed, Instant::ZERO).map_err(StartError::Config)?;
        Ok(Self {
            config,
            seed,
            stable,
            directory: store.directory().map(Into::into),
            store: Box::new(store),
            resources: None,
            journal: None,
        })
    }

    /// Like [`Launch::load`], but also loads the stored configuration of resources, which `executor` will run.
    #[cfg(feature = "resources")]
    fn load_with(
        config: Config,
        seed: u64,
        mut store: impl Store,
        executor: impl crate::Executor,
        program: Option<Box<dyn crate::ProgramResources>>,
    ) -> Result<Self, StartError> {
        let config = crate::resources::load(config, &mut store).map_err(StartError::Store)?;
        Ok(Self {
            resources: Some(Box::new(crate::resources::Resources::new(
                executor, program,
            ))),
            ..Self::load(config, seed, store)?
        })
    }
}

impl<T: Transport> Driver<T> {
    /// Starts a node that runs no resources. The configuration's `resources` are ignored.
    ///
    /// The node runs on a thread of its own, so it goes on while the program blocks its runtime. In a simulation there is no other thread,
    /// and neither is there for a transport that [needs the caller's runtime](Transport::needs_callers_runtime).
    ///
    /// `address` reports whether the node's own address is on this machine. The node starts when the address first appears; any
    /// earlier, it would form a ring alone. The socket is closed when the address disappears and bound again when it returns;
    /// meanwhile the node keeps running and keeps its queued messages. If nothing monitors the address, pass
    /// `watch::channel(true).1`: binding is then retried every second until it succeeds.
    ///
    /// `seed` is the node's only source of randomness. It must differ from start to start, or a
    /// node that has lost its stored state repeats ring ids.
    ///
    /// # Errors
    /// If the configuration is inconsistent, the store can't be read, or no thread can be started.
    ///
    /// # Panics
    /// Panics outside a tokio runtime.
    pub fn start(
        config: Config,
        seed: u64,
        transport: T,
        store: impl Store,
        address: watch::Receiver<bool>,
    ) -> Result<NodeHandle, StartError> {
        let thread = Self::thread_for(&config, &transport)?;
        Self::start_on(thread, config, seed, transport, store, address)
    }

    /// Like [`Driver::start`], on a thread that is already running.
    pub fn start_on(
        thread: NodeThread,
        config: Config,
        seed: u64,
        transport: T,
        store: impl Store,
        address: watch::Receiver<bool>,
    ) -> Result<NodeHandle, StartError> {
        let launch = Launch::load(config.with_resources(None), seed, store)?;
        Ok(Self::launch(thread, launch, transport, address))
    }

    /// Starts a thread for the node, unless the transport needs the caller's runtime.
    fn thread_for(config: &Config, transport: &T) -> Result<NodeThread, StartError> {
        if transport.needs_callers_runtime() {
            Ok(NodeThread::of_caller())
        } else {
            NodeThread::start(config.me().0).map_err(StartError::Thread)
        }
    }

    /// Like [`Driver::start`], but if the configuration has `resources`, the node gets a resource manager whose actions `executor`
    /// carries out. The stored configuration of resources is loaded here. Needs the feature `resources`.
    ///
    /// # Errors
    /// As [`Driver::start`].
    ///
    /// # Panics
    /// Panics outside a tokio runtime.
    #[cfg(feature = "resources")]
    pub fn start_with(
        config: Config,
        seed: u64,
        transport: T,
        store: impl Store,
        address: watch::Receiver<bool>,
        executor: impl crate::Executor,
    ) -> Result<NodeHandle, StartError> {
        let thread = Self::thread_for(&config, &transport)?;
        let launch = Launch::load_with(config, seed, store, executor, None)?;
        Ok(Self::launch(thread, launch, transport, address))
    }

    /// Like [`Driver::start_with`], on a thread that is already running, for a program with resources of its own. The node's address isn't
    /// monitored.
    #[cfg(feature = "resources")]
    pub fn start_program(
        thread: NodeThread,
        config: Config,
        seed: u64,
        transport: T,
        store: impl Store,
        executor: impl crate::Executor,
        program: Box<dyn crate::ProgramResources>,
    ) -> Result<NodeHandle, StartError> {
        let launch = Launch::load_with(config, seed, store, executor, Some(program))?;
        Ok(Self::launch(
            thread,
            launch,
            transport,
            watch::channel(true).1,
        ))
    }

    /// Like [`Driver::start_with`], but also records the node's inputs in `journal`. With `None`, nothing is recorded.
    ///
    /// The node runs on the caller's runtime: this is for the daemon, whose main thread is the node's own.
    ///
    /// # Errors
    /// As [`Driver::start`].
    ///
    /// # Panics
    /// Panics outside a tokio runtime.
    #[cfg(feature = "journal")]
    pub fn start_recorded(
        config: Config,
        seed: u64,
        transport: T,
        store: impl Store,
        address: watch::Receiver<bool>,
        executor: impl crate::Executor,
        journal: Option<crate::journal::Journal>,
    ) -> Result<NodeHandle, StartError> {
        let launch = Launch {
            journal: journal.map(|journal| Box::new(journal) as Box<dyn Recorder>),
            ..Launch::load_with(config, seed, store, executor, None)?
        };
        Ok(Self::launch(
            NodeThread::of_caller(),
            launch,
            transport,
            address,
        ))
    }

    /// Spawns the event loop, and returns its handle.
    fn launch(
        thread: NodeThread,
        launch: Launch,
        transport: T,
        address: watch::Receiver<bool>,
    ) -> NodeHandle {
        let runtime = thread.runtime();
        let _entered = runtime.enter();
        let Launch {
            config,
            seed,
            stable,
            store,
            directory,
            resources,
            journal,
        } = launch;
        let me = config.me();
        let (outbox, inbox) = channels();
        let feed = Feed::new();
        let ended_tx = crate::watch::Sender::new(None);
        let ended = ended_tx.subscribe();
        let clock = Clock::start();
        let handle = NodeHandle {
            me,
            clock,
            outbox,
            feed: feed.source(),
            directory,
            ended,
        };
        let driver = Self {
            clock,
            seed,
            config: Some(config),
            stable,
            node: None,
            alarm: transport.alarm(),
            transport,
            socket: None,
            bind_at: None,
            bind_pause: Duration::ZERO,
            batch: Batch::new(),
            consecutive_batches: 0,
            unyielded_deliveries: 0,
            outgoing: Vec::new(),
            listener: None,
            coordination: None,
            address,
            is_address_watched: true,
            counters: Counters::default(),
            unsent_logged: None,
            failed_sends: 0,
            store: Arc::new(Mutex::new(store)),
            saver: StableSaver::default(),
            log: Log::default(),
            delayed: Vec::new(),
            inbox,
            has_handles: true,
            leaving: false,
            blocked_requests: VecDeque::new(),
            taken: Vec::new(),
            sessions: Sessions::new(me),
            conditions: Vec::new(),
            feed,
            resources,
            rekey_next: None,
            reason: None,
            journal,
        };
        driver.spawn(thread, ended_tx);
        handle
    }

    /// Runs the event loop on the current runtime, reports its end, and then ends its thread.
    fn spawn(self, thread: NodeThread, ended: crate::watch::Sender<Option<Ended>>) {
        host::spawn(async move {
            ended.send_replace(Some(self.run().await));
            drop(thread);
        });
    }
}
