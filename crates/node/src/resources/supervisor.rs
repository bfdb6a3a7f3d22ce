//! The [`Supervisor`], which stands between the resource manager and a program.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::net::IpAddr;
use core::time::Duration;

use ringwright_totem::NodeId;

use super::declaration::{Declaration, MARK};
use super::local::{Effects, LocalResource, exit_status, undeclared};
use super::placement::{QUORUM_RULE, STANDBY, differing_rules};
use crate::event::{DiagnosticKind, Placement};
use crate::stack::manager::resource::{Action, AttemptId, Fencing, Operation};
use crate::stack::manager::{self, Change, ChangeError, Manager, StoredCib};
use crate::{Event, InputError, Outcome, Output, Quorum, Task, TaskId, quorum};

/// The id of the change that submits the declaration.
const DECLARE: u64 = 1;
/// The id of the change that begins or ends standby.
const SET_STANDBY: u64 = 2;
/// The id of the change that shows this node's rule for quorum to the other members.
const SHOW_RULE: u64 = 3;
/// The pause after a refused change. The manager may refuse at once, so a retry without a pause would never end.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Submits a program's declaration, and turns the manager's requests into the program's tasks and leases. Its outputs are
/// [`Output::Run`], [`Output::Lease`], [`Event::Placement`], and [`Event::Diagnostic`] for errors.
#[derive(Debug)]
pub struct Supervisor {
    /// This node's id.
    me: NodeId,
    /// The program's declaration, until the cluster has it. It is submitted only once, or nodes of two releases would take turns for ever.
    undeclared: Option<StoredCib>,
    /// The resources that the program runs, by name.
    resources: BTreeMap<String, LocalResource>,
    /// The names of the floating addresses, whose requests the caller carries out with the kernel.
    addresses: BTreeSet<String>,
    /// True if the program can fence nodes.
    can_fence: bool,
    /// The unanswered fencings, by their targets.
    fencings: BTreeMap<u32, (TaskId, AttemptId)>,
    /// True if the program wants this node on standby.
    wants_standby: bool,
    /// This node's value of the attribute [`QUORUM_RULE`].
    rule: String,
    /// True while the members disagree on that rule, once the error has been reported.
    rules_differ: bool,
    /// The ids of the changes that the manager hasn't answered.
    changes: BTreeSet<u64>,
    /// No change is submitted before this time.
    retry_at: Duration,
    /// The placement, as last reported.
    placement: Placement,
    /// The version of the shared state that `placement` was derived from; `None` if something else may have changed the placement.
    reported: Option<manager::CibVersion>,
    /// The queues to the program and to the manager.
    effects: Effects,
}

impl Supervisor {
    /// Creates the supervisor of node `me`. `peers` has each node's id, and its IP address if that is known.
    ///
    /// # Errors
    /// Names the resource or the constraint that is invalid, and says why. Also fails if two nodes have no rule for quorum.
    pub fn new(
        me: u32,
        peers: &[(u32, Option<IpAddr>)],
        quorum: Option<Quorum>,
        declaration: &Declaration,
    ) -> Result<Self, String> {
        if quorum.is_none() && peers.len() == 2 {
            return Err("two nodes can't tell a dead peer from a cut: set `quorum` to `Quorum::two_node_with_fencing`, \
                        `Quorum::tie_breaker` or `Quorum::two_node_accepting_two_holders`"
                .into());
        }
        let declared = || declaration.resources.iter();
        let mut ids: Vec<_> = peers.iter().map(|(id, _)| *id).collect();
        ids.sort_unstable();
        let (_, rule) = quorum::resolve(quorum, &ids)?;
        Ok(Self {
            me: NodeId(me),
            undeclared: Some(declaration.to_cib(peers, &ids, rule)?),
            resources: declared()
                .map(|it| (it.name.clone(), LocalResource::new(it.clone())))
                .collect(),
            addresses: BTreeSet::new(),
            can_fence: declaration.can_fence,
            fencings: BTreeMap::new(),
            wants_standby: false,
            rule: format!("{rule} among nodes {ids:?}"),
            rules_differ: false,
            changes: BTreeSet::new(),
            retry_at: Duration::ZERO,
            placement: Placement {
                resources: declared().map(|it| (it.name.clone(), None)).collect(),
                ..Placement::default()
            },
            reported: None,
            effects: Effects::default(),
        })
    }

    /// Makes [`Self::on_output`] return the requests for floating addresses. By default they become tasks, as a simulation needs it.
    pub fn leave_addresses_to_caller(&mut self) {
        self.addresses.extend(
            self.resources
                .extract_if(.., |_, it| it.is_address())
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
        self.wants_standby = is_on;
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
            manager::Output::Changed { id, result } => self.on_changed(now, id, result.err()),
            manager::Output::Cancel(attempt) => {
                self.resources
                    .values_mut()
                    .for_each(|it| it.cancel(attempt));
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
            // Each quorate ring has a higher term than the rings before it, and within a ring, a resource only moves by a new transition.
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
        } else if action.agent.is_device() && self.can_fence {
            self.effects
                .answer(action.attempt, exit_status(&Outcome::Ok));
        } else {
            self.effects
                .answer(action.attempt, undeclared(action.operation));
        }
    }

    fn on_fencing(&mut self, attempt: AttemptId, request: &Fencing) {
        let outcome = match request.target.as_ref().and_then(|name| name.parse().ok()) {
            _ if !self.can_fence => Outcome::Failed("the program on this node can't fence".into()),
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

    fn on_changed(&mut self, now: Duration, id: u64, error: Option<ChangeError>) {
        self.changes.remove(&id);
        self.reported = None;
        match error {
            Some(error @ ChangeError::Refused(_)) => self.give_up_declaration(&error.to_string()),
            // The next attempt finds out whether the change is still needed.
            Some(_) => self.retry_at = now + RETRY_PAUSE,
            None if id == DECLARE => self.undeclared = None,
            None => {}
        }
    }

    fn give_up_declaration(&mut self, why: &str) {
        self.undeclared = None;
        self.effects
            .outputs
            .push_back(Output::Event(Event::diagnostic(
                DiagnosticKind::DeclarationRefused,
                format!("this node's resources are not in force: {why}"),
            )));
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
            .any(|it| it.on_done(now, id, outcome, &mut self.effects))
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

    /// Returns the next input for the manager. Carry out all outputs first, because the input may confirm that a lease has ended.
    pub fn poll_input(&mut self, now: Duration, manager: &Manager) -> Option<manager::Input> {
        if self.effects.answers.is_empty() {
            self.resources
                .values_mut()
                .for_each(|it| it.advance(now, &mut self.effects));
            self.report_placement(manager);
        }
        self.effects
            .answers
            .pop_front()
            .or_else(|| self.next_change(now, manager))
    }

    /// Returns the next output for the program.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.effects.outputs.pop_front()
    }

    /// Returns when [`Self::poll_input`] has work at the latest. A refused change needs no timer, because the token keeps the node awake.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.resources
            .values()
            .filter_map(LocalResource::poll_timeout)
            .min()
    }

    /// Returns a change that brings the shared state closer to what the program wants.
    fn next_change(&mut self, now: Duration, manager: &Manager) -> Option<manager::Input> {
        if now < self.retry_at || !manager.is_settled() || manager.is_leaving() {
            return None;
        }
        let (shared, config) = (manager.shared(), &manager.shared().config);
        let own = shared.nodes.get(&self.me)?;
        let attributes = [
            (SET_STANDBY, STANDBY, self.wants_standby.then_some("on")),
            (SHOW_RULE, QUORUM_RULE, Some(&*self.rule)),
        ];
        for (id, name, value) in attributes {
            if own.attributes.get(name).map(String::as_str) != value && self.changes.insert(id) {
                let change = Change::Attribute {
                    node: own.name.clone(),
                    name: name.into(),
                    value: value.map(String::from),
                };
                return Some(manager::Input::Change { id, change });
            }
        }
        let declared = self.undeclared.as_ref().filter(|_| manager.is_quorate())?;
        let version = config.version();
        if declared.text() == config.text() {
            self.undeclared = None;
        } else if version.epoch > 0 && config.option(MARK.0) != Some(MARK.1) {
            self.give_up_declaration(
                "the ring has an operator's configuration, which they would replace",
            );
        } else if self.changes.insert(DECLARE) {
            let change = Change::Replace {
                text: declared.text().into(),
                based_on: Some((version.admin_epoch, version.epoch)),
            };
            return Some(manager::Input::Change {
                id: DECLARE,
                change,
            });
        }
        None
    }

    /// Reports members that count quorum differently. Refusing such a member would itself split the cluster into two quorate parts.
    fn check_rules(&mut self, manager: &Manager) {
        let rules = differing_rules(manager);
        let other = rules.iter().find(|(_, rule)| ***rule != self.rule);
        let is_reported = core::mem::replace(&mut self.rules_differ, other.is_some());
        if let Some((node, rule)) = other
            && !is_reported
        {
            let line = format!(
                "a cut may start resources twice: node {node} has {rule}, but this node has {}",
                self.rule
            );
            self.effects
                .outputs
                .push_back(Output::Event(Event::diagnostic(
                    DiagnosticKind::QuorumDiffers(*node),
                    line,
                )));
        }
    }

    fn report_placement(&mut self, manager: &Manager) {
        let version = Some(manager.shared().config.version());
        if core::mem::replace(&mut self.reported, version) == version {
            return;
        }
        self.check_rules(manager);
        let mut placement = Placement::new(manager, self.resources.keys().chain(&self.addresses));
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
