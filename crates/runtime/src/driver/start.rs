//! [`Launch`] loads the stored state, checks the configuration, spawns the event loop, and returns
//! the [`NodeHandle`].

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ringwright_node::unstable::Setup;
use ringwright_totem::{Config, ConfigError, Engine, Instant};
use tokio::sync::{Mutex, watch};

use super::storing::StableSaver;
use super::{Driver, NodeThread};
use crate::clock::Clock;
use crate::feed::Feed;
use crate::log::Log;
use crate::news::Publisher;
use crate::optional::{Recorder, ResourceRunner};
use crate::request::channels;
use crate::sessions::Sessions;
use crate::store::DynStore;
use crate::{
    Alarm, Batch, Counters, Ended, LinkSockets, Network, NodeHandle, Program, Store, Transport,
    host,
};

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
#[must_use]
pub struct Launch {
    /// The node's parts. Its configuration has been checked.
    setup: Setup,
    store: Box<dyn DynStore>,
    /// The store's directory, which is the default for replicas.
    directory: Option<Arc<Path>>,
    resources: Option<Box<dyn ResourceRunner>>,
    /// Runs the program's own resources, if it has any.
    program: Option<Box<dyn Program>>,
    /// The sockets of knet, if they are open already.
    sockets: Option<LinkSockets>,
    /// Records the node's inputs, if that is wanted.
    journal: Option<Box<dyn Recorder>>,
    /// The thread to run on; `None` for a new thread.
    thread: Option<NodeThread>,
}

impl Launch {
    /// Loads the stored state, and checks the configuration of a node that runs no resources.
    ///
    /// `seed` is the ring's only source of randomness. It must differ from start to start, or a
    /// node that has lost its stored state repeats ring ids.
    ///
    /// # Errors
    /// If the configuration is inconsistent, or the store can't be read.
    pub fn new(config: Config, seed: u64, mut store: impl Store) -> Result<Self, StartError> {
        let stable = store.load().map_err(StartError::Store)?;
        let (config, stable) = (
            config.with_preallocation(true),
            stable.or_random_ring_seq(seed),
        );
        // Report configuration errors now, not when the address appears.
        Engine::new(config.clone(), stable, seed, Instant::ZERO).map_err(StartError::Config)?;
        Ok(Self {
            setup: Setup::new(config, stable, seed),
            directory: store.directory().map(Into::into),
            store: Box::new(store),
            resources: None,
            program: None,
            sockets: None,
            journal: None,
            thread: None,
        })
    }

    /// Like [`Launch::new`], for a node with a resource manager, whose actions `executor` carries
    /// out. This also loads the stored configuration of resources.
    #[cfg(feature = "resources")]
    pub fn with_resources(
        config: Config,
        seed: u64,
        mut store: impl Store,
        settings: ringwright_node::unstable::manager::Settings,
        executor: impl crate::Executor,
    ) -> Result<Self, StartError> {
        let stored = store.load_config().map_err(StartError::Store)?;
        let mut launch = Self::new(config, seed, store)?;
        launch.setup.resources = Some(settings.with_stored_config(stored));
        launch.resources = Some(Box::new(crate::resources::Resources::new(executor)));
        Ok(launch)
    }

    /// Adds a resource manager for the program's own resources, whose configuration isn't stored.
    /// `executor` holds the floating addresses.
    #[cfg(feature = "resources")]
    pub fn with_program(
        mut self,
        supervisor: ringwright_node::unstable::Supervisor,
        settings: ringwright_node::unstable::manager::Settings,
        executor: impl crate::Executor,
        program: Box<dyn Program>,
    ) -> Self {
        (self.setup.supervisor, self.program) = (Some(supervisor), Some(program));
        self.setup.resources = Some(settings);
        self.resources = Some(Box::new(crate::resources::Resources::new(executor)));
        self
    }

    /// Lets the node agree with its peers on the list of nodes, which it keeps in the store's
    /// directory; see [`peer_file`](crate::peer_file). `None` leaves the list to the caller.
    pub fn with_agreement(
        mut self,
        agreement: Option<ringwright_node::unstable::Agreement>,
    ) -> Self {
        self.setup.agreement = agreement.map(Box::new);
        self
    }

    /// Begins with sockets of knet that are open already, so that the caller has seen any error.
    pub fn with_sockets(mut self, sockets: LinkSockets) -> Self {
        self.sockets = Some(sockets);
        self
    }

    /// Records the node's inputs in `journal`, unless that is `None`.
    #[cfg(feature = "journal")]
    pub fn with_journal(mut self, journal: Option<crate::journal::Journal>) -> Self {
        self.setup.is_recorded = journal.is_some();
        self.journal = journal.map(|journal| Box::new(journal) as Box<dyn Recorder>);
        self
    }

    /// Runs the node on this thread. By default, the node gets a thread of its own, so that it goes
    /// on while the program blocks its runtime. In a simulation there is no other thread.
    pub fn on(mut self, thread: NodeThread) -> Self {
        self.thread = Some(thread);
        self
    }

    /// Spawns the event loop, and returns its handle.
    ///
    /// `address` reports whether the node's own address is on this machine. The node starts when
    /// the address first appears; any earlier, it would form a ring alone. The socket is closed
    /// when the address disappears and bound again when it returns; meanwhile the node keeps
    /// running and keeps its queued messages. If nothing monitors the address, pass
    /// `watch::channel(true).1`: binding is then retried every second until it succeeds.
    ///
    /// # Errors
    /// If no thread can be started.
    ///
    /// # Panics
    /// Panics outside a tokio runtime.
    pub fn start<T: Transport>(
        mut self,
        network: Network<T>,
        address: watch::Receiver<bool>,
    ) -> Result<NodeHandle, StartError> {
        let thread = match self.thread.take() {
            Some(thread) => thread,
            None => NodeThread::start(self.setup.config.me().0).map_err(StartError::Thread)?,
        };
        Ok(Driver::launch(thread, self, network, address))
    }
}

impl<T: Transport> Driver<T> {
    #[expect(clippy::too_many_lines, reason = "one line for each field")]
    fn launch(
        thread: NodeThread,
        launch: Launch,
        network: Network<T>,
        address: watch::Receiver<bool>,
    ) -> NodeHandle {
        let runtime = thread.runtime();
        let _entered = runtime.enter();
        let Launch {
            setup,
            store,
            directory,
            resources,
            program,
            sockets,
            journal,
            ..
        } = launch;
        let me = setup.config.me();
        let (outbox, inbox) = channels();
        let feed = Feed::new();
        let ended_tx = crate::watch::Sender::new(None);
        let ended = ended_tx.subscribe();
        let clock = Clock::start();
        let news = Publisher::new(&setup);
        let handle = NodeHandle {
            news: news.subscribe(),
            me,
            clock,
            outbox,
            feed: feed.source(),
            directory: directory.clone(),
            ended,
        };
        let driver = Self {
            clock,
            setup: Some(setup),
            node: None,
            node_slot: host::simulated().and_then(|machine| machine.node_slot()),
            alarm: match &network {
                Network::Udp(transport) => transport.alarm(),
                Network::Knet(_) => Alarm::kernel(),
            },
            network,
            socket: None,
            link_sockets: None,
            first_sockets: sockets,
            bind_at: None,
            bind_pause: Duration::ZERO,
            batch: Batch::new(),
            consecutive_batches: 0,
            unyielded_deliveries: 0,
            outgoing: Vec::new(),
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
            news,
            resources,
            program,
            peer_file: super::peer_file::PeerFileWriter::new(directory),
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
