//! An operator's requests to a running cluster: reload the configuration, kill a node, change the
//! key. They are sent as messages of corosync's `cfg` service, so all members see them at the same
//! point of the total order.

use alloc::boxed::Box;

use bytes::Bytes;

use super::Engine;
use super::config::{Config, ConfigError};
use super::io::{Event, Rejected};
use super::queues::Place;
use crate::NodeId;
use crate::ring::Cause;
use crate::wire::service::{Message, Source, cfg, cmap};

impl Engine {
    /// Asks all members, including this node, to reload their configuration, at the same point of
    /// the total order.
    pub(super) fn request_reload(&mut self) -> Result<(), Rejected> {
        self.check_capacity(0)?;
        let (node, conn) = (self.me, 0);
        let reload = Message::Cfg(cfg::Message::Reload(Source { node, conn }));
        self.queue(reload.encode(), Bytes::new(), Place::LastWithoutOvertaking);
        Ok(())
    }

    /// Tells a member to exit.
    pub(super) fn kill(&mut self, node: NodeId, reason: cfg::KillReason) -> Result<(), Rejected> {
        self.check_capacity(0)?;
        let kill = Message::Cfg(cfg::Message::KillNode { node, reason });
        self.queue(kill.encode(), Bytes::new(), Place::LastWithoutOvertaking);
        Ok(())
    }

    /// Announces a step of a key change to all members, including this node. Each node takes the
    /// step once its own message is delivered: it first sends with the new key, and later refuses
    /// the old one.
    pub(super) fn announce_rekey(&mut self, phase: u32) -> Result<(), Rejected> {
        self.check_capacity(0)?;
        self.queue(
            Message::Cfg(cfg::Message::CryptoReconfig { phase }).encode(),
            Bytes::new(),
            Place::LastWithoutOvertaking,
        );
        Ok(())
    }

    /// Applies the options that can change at runtime. The ring is updated immediately, since a
    /// wrong nodelist may keep it from forming.
    pub(super) fn reconfigure(&mut self, config: Box<Config>) -> Result<(), Rejected> {
        self.check_reloaded(&config).map_err(Rejected::Config)?;
        self.ring
            .reconfigure(self.now, &config.ids(), &config.timing);
        let needs_no_majority = config
            .quorum
            .as_ref()
            .is_some_and(|options| !options.exclusivity().is_plain());
        // This also advertises the detection mode again if the new timers have changed it.
        self.set_need(Cause::Quorum, needs_no_majority);
        self.unannounced = Some(config);
        if !self.queues.synchronising {
            self.announce_config();
        }
        Ok(())
    }

    /// Returns an error if a reloaded configuration changes an option that is fixed while the node
    /// runs.
    fn check_reloaded(&self, config: &Config) -> Result<(), ConfigError> {
        for (key, same) in [
            ("nodelist.node.nodeid", config.me == self.me),
            (
                "totem.netmtu",
                config.net_mtu == self.queues.normal.net_mtu(),
            ),
            (
                "quorum.provider",
                config.quorum.is_some() == self.quorum.is_some(),
            ),
        ] {
            if !same {
                return Err(ConfigError::Fixed(key));
            }
        }
        config.check_nodes()
    }

    /// Announces the version and votes of a changed configuration to the other members.
    pub(super) fn announce_config(&mut self) {
        let Some(config) = self.unannounced.take() else {
            return;
        };
        if self.version.change(config.config_version) {
            let version = Some(config.config_version).filter(|&version| version != 0);
            let message = cmap::Message::of_config_version(cmap::Reason::NewConfigVersion, version);
            self.send(&Message::Cmap(message));
        }
        if let (Some(quorum), Some(options)) = (&mut self.quorum, &config.quorum) {
            for notice in quorum.reconfigure(options).to_vec() {
                self.event(Event::QuorumNotice(notice));
            }
        }
    }
}
