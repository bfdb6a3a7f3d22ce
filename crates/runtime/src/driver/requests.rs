//! The step of the event loop that handles requests from the program's handles and group sessions.
//!
//! A request that finds the node's send queue full is kept and retried, which makes the senders
//! wait.

use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker};

use ringwright_node::Node;
use ringwright_node::unstable::knet;
#[cfg(feature = "resources")]
use ringwright_node::unstable::{Request, manager};
use ringwright_totem::{Config, Engine, Input, Instant, Rejected, Target};
use tracing::{debug, info};

use super::Driver;
use crate::request::{Control, Payload, REQUESTS_MAX, SessionRequest};
use crate::sessions::{Member, SessionDropped};
use crate::{Counters, Ended, KnetTransport, Network, RequestError, Socket, Statistics, Transport};

impl<T: Transport> Driver<T> {
    fn statistics(&self) -> Statistics {
        let node = self.node.as_deref();
        let visits = node.and_then(|node| node.stack().engine().ring().visits());
        Statistics {
            since_token: visits.map(|visits| self.clock.now().since(visits.accepted)),
            failed_sends: self.failed_sends,
            knet: self
                .link_sockets
                .as_ref()
                .zip(node)
                .map(|(sockets, node)| sockets.statistics(node)),
        }
    }

    /// Retries the requests that found the node's send queue full, and then takes a bounded number
    /// of new requests.
    pub(super) fn take_requests(&mut self) {
        if self.node.is_none() {
            return;
        }
        while let Some(request) = self.blocked_requests.pop_front() {
            if let Some(refused) = self.try_request(self.clock.now(), request) {
                self.blocked_requests.push_front(refused);
                return;
            }
        }
        if self.leaving {
            // The node has accepted every request that was made before the order to leave, so it
            // can now be told to leave.
            self.input(Input::Leave);
            return;
        }
        self.take_pending(REQUESTS_MAX);
    }

    /// Handles up to `max` waiting requests, and returns their number. Taking them together wakes
    /// the blocked senders only once.
    fn take_pending(&mut self, max: usize) -> usize {
        // Polling an empty queue would replace the loop's waker in each turn.
        if self.inbox.requests.is_empty() {
            return 0;
        }
        // No waker is needed here, because the loop registers its own when it waits.
        let mut context = Context::from_waker(Waker::noop());
        let requests = &mut self.inbox.requests;
        let Poll::Ready(count) = requests.poll_recv_many(&mut context, &mut self.taken, max) else {
            return 0;
        };
        let mut taken = std::mem::take(&mut self.taken);
        let now = self.clock.now();
        for request in taken.drain(..) {
            self.on_request_at(now, request);
        }
        self.taken = taken;
        count
    }

    /// Takes all waiting requests, so that the request that is handled next can't overtake them.
    fn take_all_pending(&mut self) {
        while self.take_pending(REQUESTS_MAX) > 0 {}
    }

    pub(super) fn on_control(&mut self, control: Option<Control>) -> Result<(), Ended> {
        match control {
            Some(Control::Query(query)) => query(self.node.as_deref().map(Node::stack)),
            Some(Control::Act(act)) => {
                if let Some(node) = &mut self.node {
                    act(node, self.clock.now());
                }
            }
            Some(Control::ReconfigureLinks(knet)) => self.reconfigure_links(*knet),
            Some(Control::Until(condition)) => self.conditions.push(condition),
            Some(Control::Call(call, reply)) => {
                let answer = self.feed(call);
                // The caller may be gone.
                let _ = reply.send(answer);
            }
            Some(Control::Reconfigure(config, knet, reply)) => {
                let _ = reply.send(self.reconfigure(&config, knet));
            }
            Some(Control::Direct(datagrams)) => {
                if let Some(node) = &mut self.node {
                    for (to, message) in &datagrams {
                        let to = Target::Node(*to);
                        node.handle_link_input(self.clock.now(), knet::Input::Send { to, message });
                    }
                }
            }
            Some(Control::Attach(coordination)) => self.coordination = Some(coordination),
            #[cfg(feature = "resources")]
            Some(Control::Change(change, reply)) => self.change_resources(change, reply),
            Some(Control::Counters(reply)) => {
                let _ = reply.send(self.counters());
            }
            Some(Control::Statistics(reply)) => {
                let _ = reply.send(self.statistics());
            }
            Some(Control::Leave) => self.leave()?,
            None => {
                self.has_handles = false;
                self.leave()?;
            }
        }
        Ok(())
    }

    /// Passes a change of the resource configuration to the manager, or refuses it.
    #[cfg(feature = "resources")]
    fn change_resources(&mut self, change: manager::Change, reply: crate::request::ChangeReply) {
        // The caller may be gone, so replies may fail.
        match (&self.node, &mut self.resources) {
            (None, _) => drop(reply.send(None)),
            (_, None) => drop(reply.send(Some(Err(manager::ChangeError::NoManager)))),
            (_, Some(resources)) => {
                let change = resources.change(change, reply);
                self.input(Request::Resource(change));
            }
        }
    }

    /// Applies a new configuration, to the node first: if the node refuses it, nothing changes.
    fn reconfigure(
        &mut self,
        config: &Config,
        knet: Option<Box<KnetTransport>>,
    ) -> Result<(), RequestError> {
        let unreachable = match &self.network {
            Network::Udp(transport) => transport.lacks_address(config),
            Network::Knet(own) => own.lacks_address(knet.as_ref().unwrap_or(own), config),
        };
        if let Some(node) = unreachable {
            return Err(RequestError::NoAddress(node));
        }
        // The node hasn't started yet. A temporary engine checks the configuration, which then
        // replaces the initial one.
        if let Some(waiting) = &mut self.setup {
            Engine::new(config.clone(), waiting.stable, waiting.seed, Instant::ZERO)
                .map_err(|why| RequestError::Rejected(Rejected::Config(why)))?;
            waiting.config = config.clone().with_preallocation(true);
        }
        self.command(Input::Reconfigure(Box::new(config.clone())))
            .map_err(RequestError::Rejected)?;
        if let Network::Udp(transport) = &mut self.network {
            transport.reconfigure(config, self.socket.as_mut());
        } else if let Some(knet) = knet {
            self.reconfigure_links(*knet);
        }
        if let Some(resources) = &mut self.resources {
            resources.set_nodes(config.nodes().to_vec());
        }
        Ok(())
    }

    /// Returns the number of datagrams dropped or not sent since the start.
    pub(super) fn counters(&self) -> Counters {
        let mut counters = self.counters;
        if let Some(socket) = &self.socket {
            counters += socket.counters();
        }
        if let Some(sockets) = &self.link_sockets {
            counters += sockets.counters();
        }
        if let Some(links) = self.node.as_deref().and_then(Node::links) {
            counters.rejected += links.knet().stats().unlisted();
        }
        counters
    }

    /// Notifies handles whose condition has become true.
    pub(super) fn check_conditions(&mut self) {
        if let Some(node) = &self.node {
            self.conditions.retain_mut(|done| !done(node.stack()));
        }
    }

    /// Begins to leave the cluster. A node that hasn't started ends at once.
    pub(super) fn leave(&mut self) -> Result<(), Ended> {
        if self.node.is_none() {
            return Err(Ended::Left);
        }
        if !self.leaving {
            info!("leaving the cluster");
            // Messages that were sent before the order to leave must still go out, but the loop
            // accepts no requests once `leaving` is set.
            self.take_all_pending();
            self.leaving = true;
        }
        Ok(())
    }

    /// Makes the process of a dropped session leave its group.
    pub(super) fn on_dropped(&mut self, dropped: SessionDropped) {
        // The notice has a channel of its own, so it may overtake the session's join or its last
        // messages.
        self.take_all_pending();
        if self.sessions.remove(&dropped) {
            // A detached session stands for another program. If it is dropped without having left,
            // that program has died.
            let died = dropped.shared.detached.load(Ordering::Relaxed);
            let member = dropped.member;
            self.on_request(SessionRequest::Leave { member, died });
        }
    }

    pub(super) fn on_request(&mut self, request: SessionRequest) {
        self.on_request_at(self.clock.now(), request);
    }

    fn on_request_at(&mut self, now: Instant, request: SessionRequest) {
        // A new request must not overtake the blocked requests.
        if !self.blocked_requests.is_empty() {
            self.blocked_requests.push_back(request);
        } else if let Some(refused) = self.try_request(now, request) {
            self.blocked_requests.push_back(refused);
        }
    }

    /// Passes a request to the node. Returns the request if the node's send queue is full.
    fn try_request(&mut self, now: Instant, request: SessionRequest) -> Option<SessionRequest> {
        match request {
            SessionRequest::Join {
                member,
                mailbox,
                reply,
            } => {
                // The caller has dropped its future, so the process needn't join at all.
                if mailbox.is_closed() {
                    return None;
                }
                let Member { group, pid } = member.clone();
                match self.command_at(now, Input::JoinGroup { pid, group }) {
                    Err(Rejected::QueueFull { .. }) => {
                        return Some(SessionRequest::Join {
                            member,
                            mailbox,
                            reply,
                        });
                    }
                    Ok(()) => {
                        self.sessions.insert(member, mailbox);
                        let _ = reply.send(Ok(()));
                    }
                    Err(rejected) => {
                        let _ = reply.send(Err(rejected));
                    }
                }
            }
            SessionRequest::Leave { member, died } => {
                let Member { group, pid } = member.clone();
                if let Err(Rejected::QueueFull { .. }) =
                    self.command_at(now, Input::LeaveGroup { pid, group, died })
                {
                    return Some(SessionRequest::Leave { member, died });
                }
            }
            SessionRequest::Multicast {
                member,
                payload,
                permit,
            } => {
                let Member { group, pid } = member.clone();
                let input = match payload.clone() {
                    Payload::Whole(payload) => Input::Multicast {
                        pid,
                        group,
                        payload,
                    },
                    Payload::Part(part) => Input::MulticastPart { pid, group, part },
                };
                match self.command_at(now, input) {
                    Err(Rejected::QueueFull { .. }) => {
                        return Some(SessionRequest::Multicast {
                            member,
                            payload,
                            permit,
                        });
                    }
                    // The sender has already been told `Ok`, so there is no caller to return the
                    // error to.
                    Err(rejected) => debug!("process {}: message not sent: {rejected}", member.pid),
                    Ok(()) => {}
                }
            }
        }
        None
    }

    fn command(&mut self, input: Input) -> Result<(), Rejected> {
        self.command_at(self.clock.now(), input)
    }

    fn command_at(&mut self, now: Instant, input: Input) -> Result<(), Rejected> {
        self.feed_at(now, input).unwrap_or(Ok(()))
    }
}
