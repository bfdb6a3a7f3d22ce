//! How a [`Node`] starts. A program's [`Config`] and a corosync.conf both become a [`Setup`].

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_totem::{self as totem, ConfigError, GroupName, Instant, Stable};
use xxhash_rust::xxh3::xxh3_64;

use super::departures::Departures;
use super::{Node, PID, TIME_MAX};
use crate::StartError;
use crate::config::{Config, link_config};
use crate::event::Members;
use crate::io::{InputError, Output};
use crate::links::Links;
use crate::peers::Agreement;
use crate::stack::{Stack, manager};
use crate::stored::{Storage, StoredState};

/// The checked parts of a node.
#[derive(Debug)]
#[non_exhaustive]
pub struct Setup {
    /// The nodelist, the ring's timers and votequorum's options.
    pub config: totem::Config,
    /// The state that the last [`totem::Output::Store`] has made durable.
    pub stable: Stable,
    /// The ring's only randomness.
    pub seed: u64,
    /// The links; `None` for udp and udpu. Default: none.
    pub links: Option<Links>,
    /// The settings of the resource manager; `None` for a node that only votes. Default: none.
    pub resources: Option<manager::Settings>,
    /// The supervisor of a program's own resources. Default: none.
    #[cfg(feature = "resources")]
    pub supervisor: Option<crate::resources::Supervisor>,
    /// The node's part in changes of the list of nodes; `None` if the caller decides on that list.
    /// Default: none.
    pub agreement: Option<Box<Agreement>>,
    /// True if the caller takes the node's requests for a journal. Default: false.
    pub is_recorded: bool,
}

impl Setup {
    /// Returns the parts of a node that has only a ring.
    #[must_use]
    pub fn new(config: totem::Config, stable: Stable, seed: u64) -> Self {
        Self {
            config,
            stable,
            seed,
            links: None,
            resources: None,
            #[cfg(feature = "resources")]
            supervisor: None,
            agreement: None,
            is_recorded: false,
        }
    }

    /// Sets [`Setup::resources`].
    #[must_use]
    pub fn with_resources(mut self, settings: Option<manager::Settings>) -> Self {
        self.resources = settings;
        self
    }

    /// Starts a node whose caller sends pings, and carries out [`Output::Unstable`](crate::Output).
    ///
    /// # Errors
    /// If the nodelist, the packet size or the quorum options are invalid.
    pub fn start(self, now: Instant) -> Result<Node, ConfigError> {
        let stack = Stack::new(self.config, self.resources, self.stable, self.seed, now)?;
        let notice = self
            .agreement
            .as_ref()
            .and_then(|agreement| agreement.override_notice());
        Ok(Node {
            links: self.links,
            agreement: self.agreement,
            outputs: notice.map(Output::Event).into_iter().collect(),
            #[cfg(feature = "resources")]
            supervisor: self.supervisor,
            recorded: self.is_recorded.then(Vec::new),
            now,
            ..stack.into_node()
        })
    }
}

impl Stack {
    /// Returns a node with only this stack, which may come from a journal's snapshot.
    #[must_use]
    pub fn into_node(self) -> Node {
        Node {
            links: None,
            stack: self,
            #[cfg(feature = "resources")]
            supervisor: None,
            agreement: None,
            storage: None,
            group: None,
            has_pings: true,
            shows_effects: true,
            recorded: None,
            departures: Departures::default(),
            members: Members::default(),
            now: Instant::ZERO,
            has_timeout: false,
            has_left: false,
            outputs: VecDeque::new(),
        }
    }
}

impl Node {
    /// Creates a node. Its first outputs are ready at once.
    ///
    /// * `stored` has the bytes of the last completed [`Output::Store`](crate::Output::Store), or
    ///   is `None` if there are none.
    /// * `seed` is the node's only randomness. The encryption needs it to be secret and new at each
    ///   start. A node without stored state also draws its ring ids from it.
    /// * `now` is the time on the clock that all inputs will use. It may begin at zero.
    /// * `since_1970` is the time of day. It dates failures and pings; no guarantee depends on it.
    ///
    /// # Errors
    /// Fails if the configuration is invalid, or the stored state isn't usable.
    pub fn new(
        config: &Config,
        stored: Option<&[u8]>,
        seed: [u8; 32],
        now: Instant,
        since_1970: Duration,
    ) -> Result<Self, StartError> {
        if now.max(Instant::ZERO + since_1970) > TIME_MAX {
            return Err(StartError::invalid(InputError::TimeTooLarge));
        }
        // Beside corosync, the list of nodes is fixed by the configuration, so a stored list is
        // ignored.
        let kept = stored.filter(|_| !config.is_beside_corosync);
        let agreement = Agreement::new(config.agreement()?, kept)?;
        let ring = agreement.ring_config();
        let state = stored.map(|bytes| StoredState::decode(ring.me().0, bytes));
        let state = state.transpose()?.unwrap_or_default();
        let group = config.group.as_deref().map(GroupName::try_from).transpose();
        let group =
            group.map_err(|_| StartError::invalid("the group's name is longer than 128 bytes"))?;
        let paths = agreement.add_paths(link_config(ring.me(), ring.timing()));
        let links = Links::new(config.links(paths)?, &seed, now, since_1970);
        let seed = xxh3_64(&seed);
        let stable = Stable {
            ring_seq: state.ring_seq,
        }
        .or_random_ring_seq(seed);
        let setup = Setup {
            links: Some(links.map_err(StartError::invalid)?),
            ..Setup::new(ring, stable, seed)
        };
        #[cfg(feature = "resources")]
        let setup = {
            let at_zero = since_1970.saturating_sub(now.since(Instant::ZERO));
            super::supervising::add_resources(setup, config, &agreement, at_zero)?
        };
        let setup = Setup {
            agreement: (!config.is_beside_corosync).then(|| Box::new(agreement)),
            ..setup
        };
        let mut node = Self {
            storage: Some(Storage::new(state)),
            group: group.clone(),
            has_pings: config.has_pings,
            shows_effects: false,
            ..setup.start(now).map_err(StartError::invalid)?
        };
        if let Some(group) = group {
            node.feed(totem::Input::JoinGroup { pid: PID, group });
        }
        Ok(node)
    }
}
