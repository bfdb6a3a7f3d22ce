//! The `cfg` service, as used by `corosync-cfgtool` and Pacemaker. Through it, a client reads the
//! state of the links, reloads the configuration, kills another node, or shuts this node down.

use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use ringwright_totem::cmap::Value as CmapValue;
use ringwright_totem::{KillReason, NodeId};
use tracing::{info, warn};

use super::hub::Hub;
use super::outbox::Outbox;
use super::shutdown::CfgClient;
use crate::libqb::message::Malformed;
use crate::libqb::message::cfg::{self, Done, Link, Request, Shutdown};
use crate::libqb::{Code, Message};

/// The default of `cfg.shutdown_timeout`: how long clients have to agree to a shutdown.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The MTU that corosync reports for udpu.
const UDPU_MTU: u32 = 1410;

/// One client's connection to the `cfg` service.
pub(super) struct Session {
    /// The state that all sessions share.
    hub: Rc<Hub>,
    /// This client's entry among those that may be asked about a shutdown.
    client: Rc<CfgClient>,
    /// True if the client is `pacemakerd`.
    is_pacemaker: bool,
}

impl Drop for Session {
    fn drop(&mut self) {
        self.hub.shutdowns.disconnect(&self.client);
    }
}

impl Session {
    pub(super) fn new(hub: Rc<Hub>, outbox: Rc<Outbox>, is_pacemaker: bool) -> Self {
        let client = hub.shutdowns.connect(outbox);
        Self {
            hub,
            client,
            is_pacemaker,
        }
    }

    pub(super) async fn answer(&self, request: &Bytes) -> Result<Message, Malformed> {
        let daemon = &self.hub.daemon;
        Ok(match Request::decode(request)? {
            Request::Links => {
                let addresses = daemon.file.addresses(daemon.handle.me());
                cfg::links(&addresses)
            }
            Request::Reenable => cfg::done(Done::Reenable, Code::NotSupported),
            Request::Kill(node, reason) => cfg::done(Done::Kill, self.kill(node, reason).await),
            Request::Shutdown(kind) => cfg::done(Done::Shutdown, self.shut_down(kind).await),
            Request::Answer(yes) => {
                let is_pending = self.hub.shutdowns.record_answer(&self.client, yes);
                let code = if is_pending { Code::Ok } else { Code::Access };
                cfg::done(Done::Answer, code)
            }
            Request::Addresses(node) => cfg::addresses(&self.addresses(node)),
            Request::OwnNode => cfg::own_node(daemon.handle.me()),
            Request::Reload => {
                let reloaded = daemon.reload().await;
                if let Err(why) = &reloaded {
                    warn!("a reload that a client requested has failed: {why}");
                }
                let code = reloaded.map_or(Code::InvalidParam, |_| Code::Ok);
                cfg::done(Done::Reload, code)
            }
            Request::ReopenLogs => {
                let code = if daemon.file.reopen_log().await {
                    Code::Ok
                } else {
                    Code::Access
                };
                cfg::done(Done::ReopenLogs, code)
            }
            Request::Node(node, 1)
                if daemon.file.is_knet() && daemon.file.addresses(node).is_empty() =>
            {
                cfg::unknown_node()
            }
            Request::Node(node, version) => {
                let links = self.links(node).await;
                let reachable = links.iter().any(|link| link.connected);
                cfg::node(node, version, reachable, &links)
            }
            Request::Track => {
                self.client.tracks_shutdown.set(true);
                cfg::done(Done::Track, Code::Ok)
            }
            Request::Untrack => {
                self.client.tracks_shutdown.set(false);
                // A client that stops tracking no longer holds up a pending shutdown.
                self.hub.shutdowns.record_answer(&self.client, true);
                cfg::done(Done::Untrack, Code::Ok)
            }
        })
    }

    async fn kill(&self, node: NodeId, reason: KillReason) -> Code {
        if !self.hub.view.borrow().members.contains(&node) {
            return Code::NotExist;
        }
        info!("a client requests that node {node} exits: {reason}");
        match self.hub.daemon.handle.kill(node, reason).await {
            Ok(()) => Code::Ok,
            Err(_) => Code::TryAgain,
        }
    }

    /// Stops the daemon if the other clients agree.
    async fn shut_down(&self, kind: Shutdown) -> Code {
        // If Pacemaker is refused its process groups, it treats that as a fatal error and tries to
        // stop the cluster daemon too.
        if self.is_pacemaker && self.hub.daemon.has_resources().await {
            warn!("Pacemaker may not shut this node down: ringwright runs resources here");
            return Code::Access;
        }
        if kind != Shutdown::Immediate {
            let time = self.answer_time();
            if let Err(code) = self.hub.shutdowns.ask(kind, &self.client, time).await {
                return code;
            }
        }
        info!("a client requested a shutdown of this node");
        self.hub.stop.notify_one();
        Code::Ok
    }

    /// Returns how long clients have to agree to a shutdown.
    fn answer_time(&self) -> Duration {
        let map = self.hub.daemon.map.borrow();
        match map.values().get("cfg.shutdown_timeout") {
            Some(CmapValue::U32(time)) => Duration::from_millis((*time).into()),
            _ => ANSWER_TIMEOUT,
        }
    }

    /// Returns the addresses of a node. The id 0 stands for the local node.
    fn addresses(&self, node: NodeId) -> Vec<IpAddr> {
        let daemon = &self.hub.daemon;
        let node = if node.0 == 0 {
            daemon.handle.me()
        } else {
            node
        };
        daemon.file.addresses(node)
    }

    /// Returns the links to a node. With udpu, there is one, and corosync reports the peer's
    /// address as the source.
    async fn links(&self, node: NodeId) -> Vec<Link> {
        let daemon = &self.hub.daemon;
        let states = daemon.handle.links().await.unwrap_or_default();
        let links = daemon.file.links(&states);
        let is_member = self.hub.view.borrow().members.contains(&node);
        if links.transport != "knet" {
            let address = daemon.file.addresses(node);
            let link = address.first().map(|address| Link {
                number: 0,
                connected: is_member,
                mtu: UDPU_MTU,
                source: address.to_string(),
                destination: String::new(),
            });
            return link.into_iter().collect();
        }
        let neighbour = links.nodes.iter().find(|other| other.node == node.0);
        let links = neighbour.into_iter().flat_map(|other| &other.links);
        let link = links.map(|link| Link {
            number: link.link,
            connected: link.connected,
            mtu: link.mtu.into(),
            source: link.local.clone(),
            destination: link.address.clone(),
        });
        link.collect()
    }
}
