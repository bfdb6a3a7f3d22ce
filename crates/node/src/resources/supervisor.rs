//! The [`Supervisor`], which stands between the resource manager and a program.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use core::net::{IpAddr, SocketAddr};
use core::time::Duration;

use ringwright_totem::NodeId;

use super::local::{Effects, LocalResource, exit_status, undeclared};
use super::placement::members;
use super::publisher::{Listed, Publisher, ResourceGate};
use super::union::RUNS;
use crate::declaration::{Constraint, Declaration, Resource, Score};
use crate::event::{DiagnosticKind, Placement};
use crate::peers::Agreement;
use crate::quorum::Rule;
use crate::stack::manager::embedded::{AVOID, SCORE};
use crate::stack::manager::resource::{Action, AttemptId, Fencing, Operation};
use crate::stack::manager::{self, Change, Manager, Settings, StoredCib};
use crate::{Event, InputError, Outcome, Output, Task, TaskId};

/// The id of the supervisor's changes, of which only one is under way. The ids of the event loop's
/// own changes count up from zero.
const CHANGE: u64 = u64::MAX - 1;

/// Submits a program's declaration, and turns the manager's requests into the program's tasks and
/// leases. Its outputs are [`Output::Run`], [`Output::Lease`], [`Event::Placement`] and
/// [`Event::Diagnostic`].
#[derive(Debug)]
pub struct Supervisor {
    me: NodeId,
    declaration: Declaration,
    /// The nodes' own addresses at this node's start, each with the node's name in the CIB.
    hosts: BTreeMap<IpAddr, String>,
    /// True if the cluster is a pair whose rule for quorum nobody has named.
    lacks_rule: bool,
    /// This node's declaration as a configuration, until the members have merged theirs.
    first_config: StoredCib,
    /// The resources that the program runs, by name. A withdrawn resource stays until it is
    /// stopped.
    resources: BTreeMap<String, LocalResource>,
    /// The names of the floating addresses, whose requests the caller carries out with the kernel.
    addresses: BTreeSet<String>,
    /// The unanswered fencings, by their targets.
    fencings: BTreeMap<u32, (TaskId, AttemptId)>,
    publisher: Publisher,
    /// When this node stops avoiding a resource next.
    review_at: Option<Duration>,
    /// The placement, as last reported.
    placement: Placement,
    /// The version of the shared state that `placement` was derived from; `None` if something else
    /// may have changed the placement.
    reported: Option<manager::CibVersion>,
    /// The queues to the program and to the manager.
    effects: Effects,
}

impl Supervisor {
    /// Creates the supervisor of a node with this list of nodes. A witness declares nothing.
    ///
    /// # Errors
    /// Names the resource or the constraint that is invalid, and says why. Also fails if two nodes
    /// with resources have no rule for quorum.
    pub fn new(agreement: &Agreement, mut declaration: Declaration) -> Result<Self, String> {
        let (me, goal) = (agreement.me(), agreement.goal());
        if goal.is_witness(me) {
            declaration = Declaration::default();
        }
        let host = |(id, peer): (NodeId, crate::Peer)| {
            let address: SocketAddr = peer.address?.parse().ok()?;
            Some((address.ip(), id.to_string()))
        };
        let listed = Listed {
            goal: goal.clone(),
            counted: agreement.counted().clone(),
            is_confirmed: false,
        };
        let mut supervisor = Self {
            me,
            declaration: Declaration::default(),
            hosts: (agreement.peer_list().peers.into_iter().filter_map(host)).collect(),
            lacks_rule: agreement.lacks_rule(),
            first_config: StoredCib::default(),
            resources: BTreeMap::new(),
            addresses: BTreeSet::new(),
            fencings: BTreeMap::new(),
            publisher: Publisher::new(me, listed, &declaration),
            review_at: None,
            placement: Placement::default(),
            reported: None,
            effects: Effects::default(),
        };
        // The program's constraints may still name a node that the cluster has removed.
        let nodes = [goal.ids(), agreement.given_ids()].concat();
        supervisor.first_config = supervisor.replace_declaration(declaration, &nodes)?;
        let names = supervisor.resources.keys();
        supervisor.placement.resources = names.map(|name| (name.clone(), None)).collect();
        Ok(supervisor)
    }

    /// Returns what this node declares.
    #[must_use]
    pub fn declaration(&self) -> &Declaration {
        &self.declaration
    }

    /// Returns the settings with which the manager has to start.
    #[must_use]
    pub fn manager_settings(&self) -> Settings {
        Settings::default()
            .with_stored_config(Some(self.first_config.clone()))
            .with_attributes(self.publisher.attributes(Duration::ZERO))
    }

    /// Checks a declaration whose constraints may name `nodes`, and makes it this node's. Returns
    /// the configuration that it would make alone.
    fn replace_declaration(
        &mut self,
        new: Declaration,
        nodes: &[u32],
    ) -> Result<StoredCib, String> {
        if self.lacks_rule && !new.is_empty() {
            return Err(
                "two nodes can't tell a dead peer from a cut: add a `witness`, or set \
                        `quorum` to `Quorum::two_node_with_fencing`, `Quorum::tie_breaker` or \
                        `Quorum::two_node_accepting_two_holders`"
                    .into(),
            );
        }
        let roster = &self.publisher.listed.goal;
        let config = new.to_cib(roster, nodes, &self.hosts)?;
        let known = self.declaration.unplaceable(roster);
        for name in new.unplaceable(roster).difference(&known) {
            let text = format!("{name} will never run: no node meets all constraints on it");
            let event = Event::diagnostic(DiagnosticKind::Unsatisfiable, text);
            self.effects.outputs.push_back(Output::Event(event));
        }
        for resource in &new.resources {
            if !self.addresses.contains(resource.name()) {
                let local = || LocalResource::new(resource.clone());
                self.resources
                    .entry(resource.name().into())
                    .or_insert_with(local);
            }
        }
        self.publisher.declare(&new);
        (self.declaration, self.reported) = (new, None);
        Ok(config)
    }

    /// Adds a resource and its constraints to this node's declaration.
    pub(crate) fn declare(
        &mut self,
        resource: Resource,
        constraints: Vec<Constraint>,
    ) -> Result<(), InputError> {
        let (name, roster) = (resource.name(), &self.publisher.listed.goal);
        // The program's agent for the withdrawn resource may still have to stop it.
        let is_withdrawn = !self.declaration.has(name) && self.may_run(name);
        if roster.is_witness(self.me) {
            return Err(InputError::Invalid("a witness runs no resources".into()));
        } else if is_withdrawn {
            let why =
                format!("resource {name:?}: a withdrawn resource of this name is still stopping");
            return Err(InputError::Invalid(why));
        }
        let nodes = [roster.ids(), self.declaration.located_nodes()].concat();
        let mut new = self.declaration.clone();
        new.resources.push(resource);
        new.constraints.extend(constraints);
        let replaced = self.replace_declaration(new, &nodes);
        replaced.map(drop).map_err(InputError::Invalid)
    }

    /// Takes a resource, and the constraints that name it, out of this node's declaration.
    pub(crate) fn withdraw(&mut self, name: &str) -> Result<(), InputError> {
        if !self.declaration.has(name) {
            let why = format!("this node doesn't declare a resource {name:?}");
            return Err(InputError::Invalid(why));
        }
        self.declaration.remove(name);
        self.publisher.declare(&self.declaration);
        self.reported = None;
        Ok(())
    }

    /// Returns true if a resource is declared here, or was withdrawn and may still run.
    pub(crate) fn may_run(&self, name: &str) -> bool {
        self.resources.contains_key(name) || self.addresses.contains(name)
    }

    /// Says why this node's resources can't run under a rule for quorum.
    pub(crate) fn check_rule(&self, rule: Rule) -> Result<(), String> {
        self.declaration.check_rule(rule)
    }

    /// Fails unless this node or the cluster has such a resource.
    fn check_known(&self, name: &str) -> Result<(), InputError> {
        if self.declaration.has(name) || self.placement.resources.contains_key(name) {
            return Ok(());
        }
        Err(InputError::Invalid(format!(
            "there is no resource {name:?}"
        )))
    }

    pub(crate) fn set_score(
        &mut self,
        now: Duration,
        manager: &Manager,
        (resource, node): (&str, NodeId),
        score: Score,
    ) -> Result<(), InputError> {
        self.check_known(resource)?;
        score.check().map_err(InputError::Invalid)?;
        if node != self.me && !manager.members().contains(&node) {
            return Err(InputError::UnknownNode(node));
        }
        let change = Change::Attribute {
            node: node.to_string(),
            name: format!("{SCORE}{resource}"),
            value: (score.0 != 0).then(|| score.0.to_string()),
        };
        self.publisher.order(now, vec![change])
    }

    pub(crate) fn clean_up(
        &mut self,
        now: Duration,
        manager: &Manager,
        resource: &str,
    ) -> Result<(), InputError> {
        self.check_known(resource)?;
        if manager.is_settled() && !manager.is_quorate() {
            return Err(InputError::NoQuorum);
        }
        let (name, mut changes) = (format!("{AVOID}{resource}"), Vec::new());
        let failed = members(manager).filter(|(id, _)| {
            let mut failures = self.placement.failures.iter();
            failures.any(|failure| failure.node == **id && failure.resource == resource)
        });
        // A cleanup makes the members probe the resource again, which healthy nodes don't need.
        for (_, status) in failed {
            changes.push(Change::Attribute {
                node: status.name.clone(),
                name: name.clone(),
                value: None,
            });
            changes.push(Change::Cleanup {
                resource: Some(resource.into()),
                node: Some(status.name.clone()),
            });
        }
        self.publisher.order(now, changes)
    }

    pub(crate) fn confirm_off(&mut self, now: Duration, node: NodeId) -> Result<(), InputError> {
        let node = node.to_string();
        self.publisher
            .order(now, vec![Change::ConfirmFenced { node }])
    }

    /// Takes note of the present list of nodes.
    pub(crate) fn follow(&mut self, agreement: &Agreement) {
        let (known, is_confirmed) = (&self.publisher.listed, agreement.is_confirmed());
        let now = (agreement.goal(), agreement.counted(), is_confirmed);
        if (&known.goal, &known.counted, known.is_confirmed) != now {
            self.publisher.listed = Listed {
                goal: now.0.clone(),
                counted: now.1.clone(),
                is_confirmed,
            };
            (self.lacks_rule, self.publisher.is_stale) = (agreement.lacks_rule(), true);
        }
    }

    pub(crate) fn gate<'a>(&'a self, manager: &'a Manager) -> ResourceGate<'a> {
        self.publisher.gate(manager)
    }

    /// Makes [`Self::on_output`] return the requests for floating addresses. By default they become
    /// tasks, as a simulation needs it.
    pub fn leave_addresses_to_caller(&mut self) {
        self.addresses.extend(
            self.resources
                .extract_if(.., |_, resource| resource.is_address())
                .map(|(name, _)| name),
        );
    }

    /// Returns the placement, as in the last [`Event::Placement`].
    #[must_use]
    pub fn placement(&self) -> &Placement {
        &self.placement
    }

    /// Sets whether this node should be on standby.
    pub fn set_standby(&mut self, is_on: bool) {
        (self.publisher.wants_standby, self.publisher.is_stale) = (is_on, true);
    }

    /// Handles an output of the manager, and returns it if the caller has to handle it.
    pub fn on_output(
        &mut self,
        now: Duration,
        output: manager::Output,
        manager: &Manager,
    ) -> Option<manager::Output> {
        match output {
            manager::Output::Act(action)
                if !(action.agent.is_address() && self.addresses.contains(&action.resource)) =>
            {
                self.on_action(now, action, manager);
            }
            manager::Output::Renew { resource, until }
                if let Some(local) = self.resources.get_mut(&resource) =>
            {
                let renewal = local.renew(now, until, &mut self.effects);
                self.effects.answers.push_back(manager::Input::Renewed {
                    resource,
                    until,
                    renewal,
                });
            }
            manager::Output::Fence { attempt, request } => self.on_fencing(attempt, &request),
            manager::Output::Changed { id: CHANGE, result } => {
                self.reported = None;
                self.publisher.on_changed(now, result.err());
            }
            // The configuration follows from the members' declarations, so no disk needs it.
            manager::Output::Store(config) => {
                let answer = manager::Input::Stored(config.mark());
                self.effects.answers.push_back(answer);
            }
            manager::Output::Cancel(attempt) => {
                self.resources
                    .values_mut()
                    .for_each(|resource| resource.cancel(attempt));
                return Some(output);
            }
            manager::Output::Event(_) => {
                self.reported = None;
                return Some(output);
            }
            output => return Some(output),
        }
        None
    }

    fn on_action(&mut self, now: Duration, action: Action, manager: &Manager) {
        if let Some(local) = self.resources.get_mut(&action.resource) {
            // Each quorate ring has a higher term than the rings before it, and within a ring, a
            // resource only moves by a new transition.
            let shared = manager.shared();
            if action.operation == Operation::Start && shared.config.term() > u32::MAX.into() {
                let why = "the ring's sequence number is too high for a fencing token";
                return self
                    .effects
                    .answer(action.attempt, exit_status(&Outcome::Failed(why.into())));
            }
            local.request(
                action,
                shared.config.term() << 32 | u64::from(shared.transition),
            );
            local.advance(now, &mut self.effects);
        } else if action.agent.is_device() && self.declaration.can_fence {
            self.effects
                .answer(action.attempt, exit_status(&Outcome::Ok));
        } else {
            self.effects
                .answer(action.attempt, undeclared(action.operation));
        }
    }

    fn on_fencing(&mut self, attempt: AttemptId, request: &Fencing) {
        let outcome = match request.target.as_ref().and_then(|name| name.parse().ok()) {
            _ if !self.declaration.can_fence => {
                Outcome::Failed("the program on this node can't fence".into())
            }
            // The other requests only ask whether the device works.
            _ if !request.operation.stops_target() => Outcome::Ok,
            None => Outcome::Failed("the target isn't a node of this program".into()),
            Some(node) if self.fencings.contains_key(&node) => {
                Outcome::Failed("the program hasn't finished its last attempt".into())
            }
            Some(node) => {
                let id = self
                    .effects
                    .run(Task::Fence { node: NodeId(node) }, request.timeout);
                self.fencings.insert(node, (id, attempt));
                return;
            }
        };
        self.effects.answer(attempt, exit_status(&outcome));
    }

    /// Handles the program's result of a task.
    ///
    /// # Errors
    /// [`InputError::NotAwaited`] if no such task is running.
    pub fn on_done(
        &mut self,
        now: Duration,
        id: TaskId,
        outcome: &Outcome,
    ) -> Result<(), InputError> {
        if let Some((_, (_, attempt))) = self
            .fencings
            .extract_if(.., |_, (task, _)| *task == id)
            .next()
        {
            self.effects.answer(attempt, exit_status(outcome));
        } else if !self
            .resources
            .values_mut()
            .any(|resource| resource.on_done(now, id, outcome, &mut self.effects))
        {
            return Err(InputError::NotAwaited);
        }
        Ok(())
    }

    /// Ends the leases of the resources whose names `which` selects.
    pub fn end_leases(&mut self, now: Duration, which: impl Fn(&str) -> bool) {
        for (_, local) in self.resources.iter_mut().filter(|(name, _)| which(name)) {
            local.set_lease(None, &mut self.effects);
            local.advance(now, &mut self.effects);
        }
    }

    /// Returns the next input for the manager. Carry out all outputs first, because the input may
    /// confirm that a lease has ended.
    pub fn poll_input(&mut self, now: Duration, manager: &Manager) -> Option<manager::Input> {
        if self.effects.answers.is_empty() {
            self.resources
                .values_mut()
                .for_each(|resource| resource.advance(now, &mut self.effects));
            self.report_placement(manager);
        }
        for (resource, why) in self.effects.failed_stops.drain(..) {
            self.publisher.on_failed_stop(now, &resource, &why);
        }
        if let Some(answer) = self.effects.answers.pop_front() {
            return Some(answer);
        }
        self.publisher.is_stale |= self.review_at.take_if(|at| *at <= now).is_some();
        let was_stale = self.publisher.is_stale;
        let change = self.publisher.next_change(now, manager);
        if was_stale {
            self.review_at = self.publisher.poll_timeout(now);
            let events = self.publisher.events.drain(..).map(Output::Event);
            self.effects.outputs.extend(events);
        }
        change.map(|change| manager::Input::Change { id: CHANGE, change })
    }

    /// Returns the next output for the program.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.effects.outputs.pop_front()
    }

    /// Returns when [`Self::poll_input`] has work at the latest. A refused change needs no timer,
    /// because the token keeps the node awake.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.resources
            .values()
            .filter_map(LocalResource::poll_timeout)
            .chain(self.review_at)
            .min()
    }

    fn report_placement(&mut self, manager: &Manager) {
        let version = Some(manager.shared().config.version());
        if core::mem::replace(&mut self.reported, version) == version {
            return;
        }
        self.publisher.is_stale = true;
        let own = manager.shared().nodes.get(&self.me);
        // Until the members know of a withdrawal, they may still plan a start here.
        let is_needed = |name: &str| {
            let is_planned = manager.running().any(|(_, step, _)| {
                matches!(&step.work, manager::Work::Agent { node, action, .. }
                    if *node == self.me && action.resource == name)
            });
            let is_known = |status: &manager::NodeStatus| {
                status.attributes.contains_key(&format!("{RUNS}{name}"))
                    || status.possibly_held().any(|id| id == name)
            };
            self.declaration.has(name)
                || !manager.is_settled()
                || is_planned
                || own.is_some_and(is_known)
        };
        self.resources
            .retain(|name, local| is_needed(name) || !local.is_idle());
        self.addresses.retain(|name| is_needed(name));
        let declared = self.declaration.resources.iter().map(Resource::name);
        let mut placement = Placement::new(manager, declared);
        // While the ring is broken, the shared state can't learn that this node has lost a lease.
        for (name, node) in &mut placement.resources {
            let has_ended = match self.resources.get(name) {
                Some(local) => local.has_lost_lease(),
                None => manager.leases().all(|(held, _)| held != name),
            };
            node.take_if(|node| *node == self.me && has_ended);
        }
        if placement != self.placement {
            self.placement = placement.clone();
            self.effects
                .outputs
                .push_back(Output::Event(Event::Placement(placement)));
        }
    }
}
