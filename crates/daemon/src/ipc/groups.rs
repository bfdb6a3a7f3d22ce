//! Delivers the events of process groups to the local clients of the `cpg` service. It knows which
//! local process is in which group, and converts each message or membership change to corosync's
//! format.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};

use ringwright_totem::GroupName;
use ringwright_totem::group::{Event, Part, Process as Member, Reason};

use super::outbox::Outbox;
use super::view::View;
use crate::libqb::Message;
use crate::libqb::message::cpg;

/// A local process that is in a group, joining or leaving it.
pub(super) struct Process {
    /// The node id and process id by which the group knows the process.
    pub(super) member: Member,
    /// The queue of events for the process.
    pub(super) outbox: Rc<Outbox>,
    /// How far the process has got with joining or leaving.
    pub(super) state: Cell<State>,
    /// True if the client wants to be told the ring's members right after its own join.
    pub(super) wants_ring: bool,
    /// True if another process has joined the group since this process last began a long message.
    pub(super) has_seen_join: Cell<bool>,
}

/// The state of a local process in its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// The join has not been delivered yet, but the process may already send.
    Joining,
    /// The process is a member, and receives the group's events.
    Joined,
    /// The process gets no more events. As in corosync, the connection can't join again.
    Leaving,
}

/// The local processes by group, and all connections.
#[derive(Default)]
pub(super) struct Groups {
    /// The local processes in each group.
    processes: RefCell<BTreeMap<GroupName, Vec<Rc<Process>>>>,
    /// Every connection to the `cpg` service, whether it is in a group or not. All of them are told
    /// about new rings.
    connections: RefCell<Vec<Weak<Outbox>>>,
}

impl Groups {
    /// Delivers an event to the local processes of its group.
    pub(super) fn deliver(&self, event: &Event, view: &RefCell<View>) {
        let (Event::Message { group, .. } | Event::Membership { group, .. }) = event;
        let processes = self.processes.borrow();
        let Some(processes) = processes.get(group) else {
            return;
        };
        match event {
            Event::Message { from, payload, .. } => {
                push(processes, cpg::deliver(group, *from, payload));
            }
            Event::Membership {
                members,
                joined,
                left,
                ..
            } => {
                for process in processes {
                    process.notify_members(group, members, joined, left, view);
                }
            }
        }
    }

    /// Passes on a part of a message that is too long to be reassembled here.
    pub(super) fn deliver_part(&self, group: &GroupName, from: Member, part: &Part) {
        if let Some(processes) = self.processes.borrow().get(group) {
            push(processes, cpg::deliver_part(group, from, part));
        }
    }

    /// Notifies all connections of a new ring.
    pub(super) fn notify_ring(&self, view: &View) {
        let event = cpg::new_ring(view.ring, &view.members);
        self.connections.borrow_mut().retain(|outbox| {
            let outbox = outbox.upgrade();
            if let Some(outbox) = &outbox {
                outbox.push(event.clone());
            }
            outbox.is_some()
        });
    }

    /// Adds a connection, in a group or not.
    pub(super) fn connect(&self, outbox: &Rc<Outbox>) {
        self.connections.borrow_mut().push(Rc::downgrade(outbox));
    }

    /// Disconnects all processes in groups.
    pub(super) fn disconnect(&self) {
        for process in self.processes.borrow().values().flatten() {
            process.outbox.close();
        }
    }

    /// Returns true if a local process is in the group, or joining it.
    pub(super) fn has(&self, group: &GroupName, pid: u32) -> bool {
        let processes = self.processes.borrow();
        let mut processes = processes.get(group).into_iter().flatten();
        processes.any(|process| process.member.pid == pid)
    }

    pub(super) fn add(&self, group: &GroupName, process: &Rc<Process>) {
        let mut processes = self.processes.borrow_mut();
        let others = processes.entry(group.clone()).or_default();
        others.push(Rc::clone(process));
    }

    pub(super) fn remove(&self, group: &GroupName, process: &Rc<Process>) {
        let mut processes = self.processes.borrow_mut();
        if let Some(others) = processes.get_mut(group) {
            others.retain(|other| !Rc::ptr_eq(other, process));
            if others.is_empty() {
                processes.remove(group);
            }
        }
    }
}

/// Queues events for the processes that have joined.
fn push(processes: &[Rc<Process>], events: impl Iterator<Item = Message>) {
    for event in events {
        let joined = processes
            .iter()
            .filter(|it| it.state.get() == State::Joined);
        joined.for_each(|process| process.outbox.push(event.clone()));
    }
}

impl Process {
    /// Reports a change of the group's members. As in corosync, those that left and those that
    /// joined are two separate events, in this order.
    fn notify_members(
        &self,
        group: &GroupName,
        members: &[Member],
        joined: &[(Member, Reason)],
        left: &[(Member, Reason)],
        view: &RefCell<View>,
    ) {
        let is_self = |(member, _): &(Member, Reason)| *member == self.member;
        let has_joined = self.state.get() == State::Joining && joined.iter().any(is_self);
        if has_joined {
            self.state.set(State::Joined);
        }
        if !joined.iter().all(is_self) {
            self.has_seen_join.set(true);
        }
        let has_left = left.iter().any(is_self);
        if self.state.get() != State::Joined && !has_left {
            return;
        }
        if !left.is_empty() {
            let is_new = |member: &Member| joined.iter().any(|(new, _)| new == member);
            let stayed = members.iter().filter(|member| !is_new(member)).copied();
            let stayed: Vec<_> = stayed.collect();
            self.outbox.push(cpg::changed(group, &stayed, &[], left));
        }
        if !joined.is_empty() && !has_left {
            self.outbox.push(cpg::changed(group, members, joined, &[]));
        }
        if has_joined && self.wants_ring {
            let view = view.borrow();
            self.outbox.push(cpg::new_ring(view.ring, &view.members));
        }
    }
}
