//! The `cpg` service (closed process groups), on which Pacemaker, dlm and pmxcfs are built. Through
//! it, a client joins a group and sends totally ordered messages. The module `groups` delivers the
//! group's events.

use std::cell::Cell;
use std::rc::Rc;

use bytes::Bytes;
use ringwright_runtime::{GroupSession, RequestError};
use ringwright_totem::group::{JoinError, PARTIAL_MAX, Part, PartialKind, Process as Member};
use ringwright_totem::{GroupName, Rejected};
use tracing::{debug, warn};

use super::groups::{Process, State};
use super::handles::Handles;
use super::hub::Hub;
use super::outbox::Outbox;
use super::subscribers::Subscription;
use crate::libqb::message::Malformed;
use crate::libqb::message::cpg::{self, Done, IterationType, Request};
use crate::libqb::{Code, Message};

/// One client's connection to the `cpg` service.
pub(super) struct Session {
    /// The state that all sessions share.
    hub: Rc<Hub>,
    /// The queue of events for this client.
    outbox: Rc<Outbox>,
    /// The client's membership in a group, from the moment that it asks to join.
    membership: Option<Membership>,
    /// The client's open iterations, each with its remaining groups and members.
    iterations: Handles<std::vec::IntoIter<(GroupName, Option<Member>)>>,
}

/// A process's membership in a group, removed when dropped.
struct Membership {
    /// The shared state, from which the process is removed on drop.
    hub: Rc<Hub>,
    /// The name of the group.
    group: GroupName,
    /// The process as the module `groups` knows it.
    process: Rc<Process>,
    /// The node's session in the group; `None` until the node has accepted the join.
    session: Option<GroupSession>,
    /// Keeps the ring on corosync's timeouts for as long as the client is in the group.
    _subscription: Subscription,
}

impl Drop for Membership {
    fn drop(&mut self) {
        self.hub.groups.remove(&self.group, &self.process);
    }
}

impl Session {
    pub(super) fn new(hub: Rc<Hub>, outbox: Rc<Outbox>) -> Self {
        hub.groups.connect(&outbox);
        Self {
            hub,
            outbox,
            membership: None,
            iterations: Handles::default(),
        }
    }

    /// Handles one request. Returns `None` for a request that has no response.
    pub(super) async fn answer(&mut self, request: &Bytes) -> Result<Option<Message>, Malformed> {
        Ok(Some(match Request::decode(request)? {
            Request::Join { group, pid, ring } => {
                let joined = match group {
                    Ok(group) => self.join(group, pid, ring).await,
                    Err(code) => Err(code),
                };
                cpg::done(Done::Join, Code::from(&joined))
            }
            Request::Leave => cpg::done(Done::Leave, self.leave().await),
            Request::Send(payload) => {
                // Like corosync, drop messages of processes outside the group.
                if let Some(session) = self.sending_session() {
                    self.send(session, payload).await;
                }
                return Ok(None);
            }
            Request::SendPart(part) => cpg::done(Done::SendPart, self.send_part(part).await),
            Request::Members(group) => {
                let handle = &self.hub.daemon.handle;
                let members = handle.query(move |node| {
                    let members = node.engine().groups().members(&group);
                    members.collect::<Vec<_>>()
                });
                cpg::members(&members.await.unwrap_or_default())
            }
            Request::OwnNode => cpg::own_node(self.hub.daemon.handle.me()),
            Request::Iterate(group, iteration_type) => {
                let all = self.list(group, iteration_type).await;
                cpg::iterating(self.iterations.add(all.into_iter()))
            }
            Request::Next(handle) => {
                let next = match self.iterations.get(handle) {
                    Some(iteration) => iteration.next().ok_or(Code::NoSections),
                    None => Err(Code::Library),
                };
                cpg::next(next.as_ref().map_err(|code| *code))
            }
            Request::EndIteration(handle) => {
                let code = self
                    .iterations
                    .remove(handle)
                    .map_or(Code::Library, |_| Code::Ok);
                cpg::done(Done::EndIteration, code)
            }
            Request::Finalize => {
                if let Some(membership) = &self.membership {
                    membership.process.state.set(State::Leaving);
                }
                cpg::done(Done::Finalize, Code::Ok)
            }
            Request::SharedBuffer => cpg::done(Done::SharedBuffer, Code::NotSupported),
        }))
    }

    async fn join(&mut self, group: GroupName, pid: u32, wants_ring: bool) -> Result<(), Code> {
        let handle = &self.hub.daemon.handle;
        if let Some(membership) = &self.membership {
            let is_leaving = membership.process.state.get() == State::Leaving;
            let busy = is_leaving && membership.group != group;
            return Err(if busy { Code::Busy } else { Code::Exist });
        }
        let subscription = self.hub.subscribe_to_membership().await;
        if self.hub.groups.has(&group, pid) {
            return Err(Code::Exist);
        }
        if let Err(why) = self.hub.daemon.may_join(&group).await {
            warn!("process {pid} may not join group {group:?}: {why}");
            return Err(Code::Access);
        }
        let process = Rc::new(Process {
            member: Member {
                node: handle.me(),
                pid,
            },
            outbox: Rc::clone(&self.outbox),
            state: Cell::new(State::Joining),
            wants_ring,
            has_seen_join: Cell::new(false),
        });
        self.hub.groups.add(&group, &process);
        let mut membership = Membership {
            hub: Rc::clone(&self.hub),
            group: group.clone(),
            process,
            session: None,
            _subscription: subscription,
        };
        match handle.join_as(pid, group).await {
            Ok(mut session) => {
                session.detach();
                membership.session = Some(session);
                self.membership = Some(membership);
                Ok(())
            }
            Err(RequestError::Rejected(Rejected::Join(JoinError::AlreadyIn))) => {
                Err(Code::TryAgain)
            }
            Err(refused) => {
                debug!("process {pid} cannot join: {refused}");
                Err(Code::TryAgain)
            }
        }
    }

    async fn leave(&self) -> Code {
        let Some(membership) = &self.membership else {
            return Code::NotExist;
        };
        match (membership.process.state.get(), &membership.session) {
            (State::Joining, _) => Code::Busy,
            (State::Joined, Some(session)) => {
                // The session still receives the event for its own leave.
                membership.process.state.set(State::Leaving);
                let left = session.leave().await;
                if left.is_ok() {
                    Code::Ok
                } else {
                    Code::Library
                }
            }
            _ => Code::NotExist,
        }
    }

    /// Returns the session in the group if this process may send.
    fn sending_session(&self) -> Option<&GroupSession> {
        let membership = self.membership.as_ref()?;
        let may_send = membership.process.state.get() != State::Leaving;
        membership.session.as_ref().filter(|_| may_send)
    }

    /// Sends a message. This waits while the ring's send queue is full, which holds back the
    /// client's further requests.
    async fn send(&self, session: &GroupSession, payload: Bytes) {
        self.outbox.wait_for_reader().await;
        if let Err(error) = session.send(payload).await {
            debug!("cannot send a message: {error}");
        }
    }

    /// Sends a part of a long message. After an error, libcpg gives the message up.
    async fn send_part(&self, part: Part) -> Code {
        let (Some(membership), Some(session)) = (&self.membership, self.sending_session()) else {
            return Code::NotExist;
        };
        let has_seen_join = &membership.process.has_seen_join;
        if part.kind == PartialKind::First {
            has_seen_join.set(false);
        } else if has_seen_join.get() && part.total as usize > PARTIAL_MAX {
            // No node keeps the earlier parts of so long a message, so the new member can't get it.
            // corosync gives this answer for any message in parts, after any change of the group.
            return Code::Interrupt;
        }
        match session.sender().send_part(part).await {
            Ok(()) => Code::Ok,
            Err(_) => Code::TryAgain,
        }
    }

    /// Returns groups or processes in corosync's order: the newest group first, and in a group the
    /// first member, then the others from the last to the second.
    async fn list(
        &self,
        only: GroupName,
        iteration_type: IterationType,
    ) -> Vec<(GroupName, Option<Member>)> {
        let all = self.hub.daemon.handle.query(|node| {
            let groups = node.engine().groups().all();
            let members = groups.flat_map(|(group, members)| {
                let group = group.clone();
                members
                    .into_iter()
                    .map(move |member| (member, group.clone()))
            });
            members.collect::<Vec<_>>()
        });
        let mut all = all.await.unwrap_or_default();
        all.sort();
        let mut list: Vec<(GroupName, Option<Member>)> = Vec::new();
        for (member, group) in all {
            let first = list.iter().position(|(other, _)| *other == group);
            match iteration_type {
                IterationType::Groups if first.is_some() => continue,
                IterationType::OneGroup if group != only => continue,
                _ => {}
            }
            let member = (iteration_type != IterationType::Groups).then_some(member);
            list.insert(first.map_or(0, |first| first + 1), (group, member));
        }
        list
    }
}
