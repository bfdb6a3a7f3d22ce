//! One resource on this node.
//!
//! The resource manager was made for addresses, which the kernel removes when their lease ends, and
//! for agents, which can be killed. A program's resource has neither property. This module makes up
//! for that: it runs one task at a time, and follows each start by a stop.

use alloc::collections::VecDeque;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_totem::Instant;

use crate::declaration::Resource;
use crate::stack::manager;
use crate::stack::manager::resource::{
    self as ocf, Action, AttemptId, Execution, ExitCode, Operation, Renewal,
};
use crate::{Outcome, Output, Task, TaskId};

/// The queues to the program and to the resource manager.
#[derive(Debug, Default)]
pub(super) struct Effects {
    /// Tasks, leases and events for the program.
    pub(super) outputs: VecDeque<Output>,
    /// Answers for the manager.
    pub(super) answers: VecDeque<manager::Input>,
    /// The leased resources whose stops have failed, each with the reason. The manager takes such
    /// a stop for a success, because the end of the lease stops the resource anyway.
    pub(super) failed_stops: Vec<(String, String)>,
    /// The number of tasks so far.
    tasks: u64,
}

impl Effects {
    pub(super) fn run(&mut self, task: Task, timeout: Duration) -> TaskId {
        self.tasks += 1;
        let id = TaskId(self.tasks);
        self.outputs.push_back(Output::Run { id, task, timeout });
        id
    }

    pub(super) fn answer(&mut self, attempt: AttemptId, outcome: ocf::Outcome) {
        self.answers
            .push_back(manager::Input::Done { attempt, outcome });
    }
}

/// Converts the program's result of a task to an agent's result.
pub(super) fn exit_status(outcome: &Outcome) -> ocf::Outcome {
    match outcome {
        Outcome::Ok => ocf::Outcome::done(ExitCode::Ok),
        Outcome::NotRunning => ocf::Outcome::done(ExitCode::NotRunning),
        Outcome::Failed(why) => ocf::Outcome::done(ExitCode::Error).because(why),
    }
}

/// Returns the result of an action on a resource that this node doesn't declare. The scheduler then
/// keeps the resource off this node.
pub(super) fn undeclared(operation: Operation) -> ocf::Outcome {
    match operation {
        Operation::Stop => ocf::Outcome::done(ExitCode::Ok),
        _ => ocf::Outcome::done(ExitCode::NotInstalled)
            .because("the program on this node doesn't declare such a resource"),
    }
}

/// Returns the result of an action that the end of the lease has overtaken. The manager counts no
/// failure for it.
fn too_late() -> ocf::Outcome {
    ocf::Outcome::failed(Execution::Cancelled, ExitCode::Error, "the lease has ended")
}

/// A task that the program hasn't answered yet.
#[derive(Debug)]
struct RunningTask {
    id: TaskId,
    /// A start, a stop or a monitor.
    operation: Operation,
    /// The manager's request that the task's result answers; `None` if the manager doesn't wait for
    /// the task.
    attempt: Option<AttemptId>,
    /// When the task's timeout ends.
    deadline: Duration,
    /// True once a stop has been given up, at that time.
    is_given_up: bool,
}

/// The state of one of the program's resources on this node.
#[derive(Debug)]
pub(super) struct LocalResource {
    declared: Resource,
    /// The end of the lease that the program was last given; `None` if the resource must not run.
    until: Option<Duration>,
    /// True from the beginning of a start to the end of the next stop.
    needs_stop: bool,
    /// The task in progress.
    running: Option<RunningTask>,
    /// The manager's action that waits for that task, with the fencing token for a start.
    waiting: Option<(Action, u64)>,
}

impl LocalResource {
    pub(super) fn new(declared: Resource) -> Self {
        Self {
            declared,
            until: None,
            needs_stop: false,
            running: None,
            waiting: None,
        }
    }

    pub(super) fn is_address(&self) -> bool {
        self.declared.address.is_some()
    }

    /// Returns true if the resource is stopped, and no task is under way.
    pub(super) fn is_idle(&self) -> bool {
        !self.needs_stop && self.running.is_none() && self.waiting.is_none()
    }

    pub(super) fn has_lost_lease(&self) -> bool {
        self.declared.is_leased && self.until.is_none()
    }

    pub(super) fn request(&mut self, action: Action, token: u64) {
        let earlier = self.waiting.replace((action, token));
        assert!(
            earlier.is_none(),
            "the manager runs one action at a time on each resource"
        );
    }

    pub(super) fn cancel(&mut self, attempt: AttemptId) {
        self.waiting
            .take_if(|(action, _)| action.attempt == attempt);
        if let Some(task) = &mut self.running {
            task.attempt.take_if(|awaited| *awaited == attempt);
        }
    }

    pub(super) fn renew(
        &mut self,
        now: Duration,
        until: Instant,
        effects: &mut Effects,
    ) -> Renewal {
        let is_valid = |end: Instant| end.since(Instant::ZERO) > now;
        let of_waiting_start = self
            .waiting
            .as_mut()
            .and_then(|(action, _)| action.lease.as_mut());
        match of_waiting_start {
            Some(lease) if is_valid(lease.until) => lease.until = until,
            None if self.declared.is_leased && self.until > Some(now) => {
                self.set_lease(Some(until.since(Instant::ZERO)), effects);
            }
            // A lease that has ended never comes back, because the program may have seen its end.
            _ => return Renewal::TooLate,
        }
        Renewal::Renewed
    }

    pub(super) fn set_lease(&mut self, until: Option<Duration>, effects: &mut Effects) {
        if core::mem::replace(&mut self.until, until) != until {
            effects.outputs.push_back(Output::Lease {
                resource: self.declared.name.clone(),
                until: Instant::ZERO + until.unwrap_or_default(),
            });
        }
    }

    /// Handles the result of a task. Returns false if the task isn't this resource's.
    pub(super) fn on_done(
        &mut self,
        now: Duration,
        id: TaskId,
        outcome: &Outcome,
        effects: &mut Effects,
    ) -> bool {
        let Some(task) = self.running.take_if(|task| task.id == id) else {
            return false;
        };
        let (is_leased, mut status) = (self.declared.is_leased, exit_status(outcome));
        if task.operation == Operation::Stop {
            self.needs_stop = false;
            self.set_lease(None, effects);
            if let Outcome::Failed(why) = outcome
                && is_leased
                && !task.is_given_up
            {
                let resource = self.declared.name.clone();
                effects.failed_stops.push((resource, why.clone()));
            }
            // A leased resource's failed stop counts as a success, because the end of the lease
            // stops the resource anyway.
            if is_leased || *outcome == Outcome::NotRunning {
                status.code = ExitCode::Ok;
            }
        } else if is_leased && self.until <= Some(now) {
            status = too_late();
        } else if is_leased && *outcome != Outcome::Ok {
            // The members may now conclude that the resource is gone, and start it elsewhere
            // without waiting for this lease.
            self.set_lease(None, effects);
        }
        if let Some(attempt) = task.attempt {
            effects.answer(attempt, status);
        }
        true
    }

    /// Ends an expired lease, and begins the next task if that is possible.
    pub(super) fn advance(&mut self, now: Duration, effects: &mut Effects) {
        let is_leased = self.declared.is_leased;
        // The manager may start a resource again without a stop, if it has given up the old lease.
        let restarts = self
            .waiting
            .as_ref()
            .is_some_and(|(action, _)| action.operation == Operation::Start);
        if self.until <= Some(now) || is_leased && restarts {
            self.set_lease(None, effects);
        }
        // The lease is renewed during a stop, but not beyond the stop's timeout.
        let is_overdue = self.stop_deadline().is_some_and(|end| end <= now);
        if let Some(stop) = self.running.as_mut().filter(|_| is_overdue) {
            stop.is_given_up = true;
            let (resource, attempt) = (self.declared.name.clone(), stop.attempt.take());
            effects.failed_stops.push((resource, "it timed out".into()));
            self.set_lease(None, effects);
            if let Some(attempt) = attempt {
                effects.answer(attempt, ocf::Outcome::done(ExitCode::Ok));
            }
        }
        // The lease has ended, so the program is told to stop the resource, whether or not the
        // manager has asked for that.
        if self.running.is_none() && is_leased && self.needs_stop && self.until.is_none() {
            self.begin(now, Operation::Stop, None, 0, effects);
        }
        // Behind a task that hangs, actions are answered without the program, so that the resource
        // can move to another node.
        if self
            .running
            .as_ref()
            .is_some_and(|task| now < task.deadline)
        {
            return;
        }
        let Some((action, token)) = self.waiting.take() else {
            return;
        };
        if let Some(status) = self.answer_without_task(now, &action) {
            if is_leased {
                self.set_lease(None, effects);
            }
            return effects.answer(action.attempt, status);
        }
        if action.operation == Operation::Start {
            self.needs_stop = true;
            self.set_lease(
                Some(
                    action
                        .lease
                        .map_or(Duration::MAX, |lease| lease.until.since(Instant::ZERO)),
                ),
                effects,
            );
        }
        self.begin(now, action.operation, Some(action.attempt), token, effects);
    }

    /// Returns the result of an action that the program can't or needn't carry out.
    fn answer_without_task(&self, now: Duration, action: &Action) -> Option<ocf::Outcome> {
        let (is_leased, hangs) = (self.declared.is_leased, self.running.is_some());
        Some(match action.operation {
            // Another node's declaration is in force, and has another kind of resource under this
            // name.
            Operation::Start
                if action.lease.is_some() != is_leased
                    || action.agent.to_string() != self.declared.agent() =>
            {
                undeclared(action.operation)
            }
            Operation::Start
                if action
                    .lease
                    .is_some_and(|lease| lease.until.since(Instant::ZERO) <= now) =>
            {
                too_late()
            }
            Operation::Stop if is_leased && (hangs || !self.needs_stop) => {
                ocf::Outcome::done(ExitCode::Ok)
            }
            Operation::Monitor if is_leased && self.until.is_none() && action.is_probe() => {
                ocf::Outcome::done(ExitCode::NotRunning)
            }
            Operation::Monitor if is_leased && self.until.is_none() => too_late(),
            _ if hangs => ocf::Outcome::failed(
                Execution::TimedOut,
                ExitCode::Error,
                "the program hasn't finished an earlier task",
            ),
            Operation::Start | Operation::Stop | Operation::Monitor => return None,
            _ => ocf::Outcome::done(ExitCode::Unimplemented),
        })
    }

    fn begin(
        &mut self,
        now: Duration,
        operation: Operation,
        attempt: Option<AttemptId>,
        token: u64,
        effects: &mut Effects,
    ) {
        assert!(self.running.is_none(), "a resource has one task at a time");
        let (resource, timeout) = (self.declared.name.clone(), self.declared.timeout);
        let task = match operation {
            Operation::Start => Task::Start { resource, token },
            Operation::Stop => Task::Stop { resource },
            _ => Task::Monitor { resource },
        };
        self.running = Some(RunningTask {
            id: effects.run(task, timeout),
            operation,
            attempt,
            deadline: now + timeout,
            is_given_up: false,
        });
    }

    /// Returns the timeout of a leased resource's stop, until that stop is given up.
    fn stop_deadline(&self) -> Option<Duration> {
        let task = self.running.as_ref().filter(|_| self.declared.is_leased)?;
        (task.operation == Operation::Stop && !task.is_given_up).then_some(task.deadline)
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        let overdue = self
            .running
            .as_ref()
            .filter(|_| self.waiting.is_some())
            .map(|task| task.deadline);
        self.until
            .filter(|_| self.declared.is_leased)
            .into_iter()
            .chain(overdue)
            .chain(self.stop_deadline())
            .min()
    }
}
