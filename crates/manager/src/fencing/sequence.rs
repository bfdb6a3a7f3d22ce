//! The state machine that orders the requests to fence devices within one fencing. It has no clock:
//! the `Fencer` waits and asks as [`FenceSequence::next`] says.
//!
//! ```text
//! Query ─all of the level serve the node─► Wait ─► Act ─next device─► Wait …
//!   │ one does not                                │ failed     │ all have done it
//!   ▼                                             ▼            ▼
//! next level                                  next level     Restore (power back on) ─► Over
//! ```
//!
//! If the last level fails too, power supplies that were switched off are switched on again.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use super::super::device::{Device, FenceLevels};
use crate::resource::{Execution, ExitCode, FenceOperation, Fencing, Outcome};

/// How often each device is tried, unless a parameter such as `pcmk_reboot_retries` sets another
/// number.
const TRIES: u32 = 2;
/// The pause before a device is asked again.
const PAUSE: Duration = Duration::from_secs(1);

/// The next step of a fencing.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum NextStep {
    /// Ask an agent.
    Ask(Fencing),
    /// Wait for a random time between these two.
    Wait(Duration, Duration),
    /// Nothing is left to do.
    Over,
}

/// Reason why a node wasn't fenced.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct NotFenced {
    /// The reason, as a message for the operator.
    pub(crate) why: String,
    /// True if no device can fence the node. Another attempt is then only useful after a change of
    /// the configuration.
    pub(crate) no_device: bool,
}

/// What the sequence does with the current device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum Phase {
    /// Ask whether the device can fence the target.
    Query,
    /// Wait for the device's configured delay.
    Wait,
    /// Tell the device to switch off or reboot the target.
    Act,
    /// Tell the device to switch a power supply on again.
    Restore,
    /// Nothing is left to do.
    Over,
}

/// The progress of one fencing through its levels and devices.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct FenceSequence {
    /// The name of the node to fence.
    target: String,
    /// Whether the target is to be rebooted or switched off.
    operation: FenceOperation,
    /// Timeout of a request, unless its device overrides it.
    timeout: Duration,
    /// An extra delay that is added to the delay of the first device that acts. It is zero once
    /// that delay is over.
    extra_delay: Duration,
    /// The levels to try, in order.
    levels: FenceLevels,
    level: usize,
    /// The index of the current device within its level.
    device: usize,
    /// What is done with the current device next.
    phase: Phase,
    /// Devices that have switched off one of the target's power supplies, and have to switch it on
    /// again.
    to_restore: Vec<Device>,
    /// True if at least one device can fence the target, or has failed to say whether it can.
    served: bool,
    /// The message of the last failure; `None` once the target has been fenced.
    failure: Option<String>,
    /// The message about a device that failed to switch its power supply on again.
    unrestored: Option<String>,
    /// True if the target has come back, so that no further device acts on it.
    is_back: bool,
    /// The number of failed attempts of the current device.
    tries: u32,
    /// The time that these failed attempts took together.
    spent: Duration,
    /// True while the sequence waits before it tries the current device again.
    is_pausing: bool,
}

impl FenceSequence {
    pub(super) fn new(
        target: &str,
        operation: FenceOperation,
        levels: FenceLevels,
        timeout: Duration,
        head_start: Duration,
    ) -> Self {
        let levels: FenceLevels = levels
            .into_iter()
            .filter(|level| !level.is_empty())
            .collect();
        let phase = if levels.is_empty() {
            Phase::Over
        } else {
            Phase::Query
        };
        Self {
            target: target.to_string(),
            operation,
            timeout,
            extra_delay: head_start,
            levels,
            level: 0,
            device: 0,
            phase,
            to_restore: Vec::new(),
            served: false,
            failure: Some("no fence device can fence it".to_string()),
            unrestored: None,
            is_back: false,
            tries: 0,
            spent: Duration::ZERO,
            is_pausing: false,
        }
    }

    /// Creates a sequence that only switches on the power supplies that another member's fencing
    /// has left off.
    pub(super) fn for_restoring_power(
        target: &str,
        devices: Vec<Device>,
        timeout: Duration,
    ) -> Self {
        let levels = alloc::vec![devices.clone()];
        let mut sequence = Self::new(
            target,
            FenceOperation::Reboot,
            levels,
            timeout,
            Duration::ZERO,
        );
        sequence.is_back = true;
        sequence.to_restore = devices;
        sequence.restore_power();
        sequence
    }

    /// Returns the ids of the devices that have switched off a power supply and have yet to switch
    /// it on again.
    pub(super) fn switched_off(&self) -> Vec<String> {
        self.to_restore
            .iter()
            .map(|device| device.id.clone())
            .collect()
    }

    /// Appends the ids of disabled devices to the failure message that applies if no other device
    /// can fence the target.
    pub(super) fn name_disabled(&mut self, disabled: &[String]) {
        if let Some(failure) = self.failure.as_mut().filter(|_| !disabled.is_empty()) {
            *failure = format!("{failure}; disabled: {}", disabled.join(" "));
        }
    }

    /// The devices of the current level, all of which are needed.
    fn level_devices(&self) -> &[Device] {
        self.levels.get(self.level).map_or(&[], Vec::as_slice)
    }

    /// Returns true if a node with several power supplies is rebooted. All supplies are then
    /// switched off first, and switched on afterwards.
    fn is_off_then_on(&self) -> bool {
        self.operation == FenceOperation::Reboot && self.level_devices().len() > 1
    }

    /// Returns the device that is asked next.
    fn current(&self) -> Option<&Device> {
        match self.phase {
            Phase::Restore => self.to_restore.first(),
            Phase::Over => None,
            _ => self.level_devices().get(self.device),
        }
    }

    /// Returns what has to be done next.
    pub(super) fn next(&self) -> NextStep {
        let Some(device) = self.current() else {
            return NextStep::Over;
        };
        let ask = |operation| NextStep::Ask(device.request(operation, &self.target, self.timeout));
        match self.phase {
            Phase::Query => ask(FenceOperation::Serves),
            Phase::Wait => {
                let (least, most) = device.delay(&self.target);
                NextStep::Wait(least + self.extra_delay, most + self.extra_delay)
            }
            Phase::Act | Phase::Restore if self.is_pausing => NextStep::Wait(PAUSE, PAUSE),
            Phase::Act => {
                let mut request =
                    device.request(self.device_operation(), &self.target, self.timeout);
                // The node may come back between two attempts, so each attempt is a separate
                // request.
                for name in ["pcmk_reboot_retries", "pcmk_off_retries"] {
                    request.parameters.insert(name.into(), "1".into());
                }
                NextStep::Ask(request)
            }
            Phase::Restore => ask(FenceOperation::On),
            Phase::Over => NextStep::Over,
        }
    }

    /// Returns the operation that each device of the level is asked for.
    fn device_operation(&self) -> FenceOperation {
        if self.is_off_then_on() {
            FenceOperation::Off
        } else {
            self.operation
        }
    }

    /// Counts a failed attempt. Returns true if the same device is to be asked again.
    fn should_retry(&mut self, outcome: &Outcome) -> bool {
        self.tries += 1;
        self.spent += outcome.took;
        let retries = format!("pcmk_{}_retries", self.device_operation());
        let device = self.current();
        let most = device.and_then(|device| device.parameters.get(&retries)?.parse().ok());
        // As in Pacemaker, a device is tried twice, unless a parameter such as
        // `pcmk_reboot_retries` says otherwise, and only if about a third of its timeout is left.
        // Once the target is back, only the restoring of power is retried.
        self.tries < most.unwrap_or(TRIES)
            && (!self.is_back || self.phase == Phase::Restore)
            && outcome.execution == Execution::Done
            && self.spent < self.time_limit().mul_f32(0.7)
    }

    /// Returns the maximum time for a single request.
    pub(super) fn time_limit(&self) -> Duration {
        let device = self.current();
        device.map_or(self.timeout, |device| device.time_limit(self.timeout))
    }

    /// Returns true if an agent was asked to act on the node.
    pub(super) fn has_begun(&self) -> bool {
        let acts = matches!(self.phase, Phase::Act | Phase::Restore);
        acts || !self.to_restore.is_empty() || self.failure.is_none()
    }

    /// Continues after the wait that [`Self::next`] asked for.
    pub(super) fn on_wait_over(&mut self) {
        self.is_pausing = false;
        if self.phase == Phase::Wait {
            self.phase = Phase::Act;
            self.extra_delay = Duration::ZERO;
        }
    }

    /// Handles an agent's answer to the last request.
    pub(super) fn on_answer(&mut self, outcome: &Outcome) {
        let ok = outcome.execution == Execution::Done && outcome.code == ExitCode::Ok;
        let name = self.current().map_or("", |device| &device.id);
        match self.phase {
            // The device only serves other nodes, which is no failure worth reporting.
            Phase::Query if outcome.code == ExitCode::NotConfigured => self.next_level(),
            Phase::Query | Phase::Act if !ok => {
                self.failure = Some(format!("{name}: {outcome}"));
                self.served = true;
                if self.phase == Phase::Query || !self.should_retry(outcome) {
                    self.next_level();
                } else {
                    self.is_pausing = true;
                }
            }
            Phase::Query => {
                self.served = true;
                self.device += 1;
                if self.device == self.level_devices().len() {
                    (self.device, self.phase) = (0, Phase::Wait);
                }
            }
            Phase::Act => self.on_success(),
            Phase::Restore => {
                if !ok {
                    self.unrestored = Some(format!("{name} did not restore its power: {outcome}"));
                }
                if ok || !self.should_retry(outcome) {
                    self.to_restore.remove(0);
                    self.restore_next_supply();
                } else {
                    self.is_pausing = true;
                }
            }
            Phase::Wait | Phase::Over => {}
        }
    }

    /// Continues after the current device has succeeded.
    fn on_success(&mut self) {
        (self.tries, self.spent) = (0, Duration::ZERO);
        if self.device_operation() == FenceOperation::Off {
            self.to_restore.extend(self.current().cloned());
        }
        self.device += 1;
        if self.device < self.level_devices().len() {
            // The target came back while this device was acting, so the remaining supplies stay on.
            if self.is_back {
                self.restore_power();
            } else {
                self.phase = Phase::Wait;
            }
            return;
        }
        self.failure = None;
        if self.operation == FenceOperation::Off {
            // The target was to be switched off, so its power supplies stay off.
            self.to_restore.clear();
        }
        self.restore_next_supply();
    }

    /// Moves on to switching the next power supply on again, or ends the sequence. After a
    /// successful fencing, devices that are configured to leave the node off are skipped.
    fn restore_next_supply(&mut self) {
        if self.failure.is_none() {
            self.to_restore.retain(|device| !device.stays_off());
        }
        (self.tries, self.spent) = (0, Duration::ZERO);
        self.is_pausing = false;
        self.phase = if self.to_restore.is_empty() {
            Phase::Over
        } else {
            Phase::Restore
        };
    }

    /// Gives up the current level and tries the next level, if there is one.
    fn next_level(&mut self) {
        self.level += 1;
        self.device = 0;
        (self.tries, self.spent) = (0, Duration::ZERO);
        if self.level < self.levels.len() && !self.is_back {
            self.phase = Phase::Query;
        } else {
            self.restore_next_supply();
        }
    }

    /// Stops fencing because the target is online again. A request that is in progress (`is_asked`)
    /// completes, but no other is started.
    pub(super) fn cancel_for_returned_node(&mut self, is_asked: bool) {
        self.is_back = true;
        if self.phase == Phase::Restore {
            // Power is still to be restored. A device that has failed to do that is retried at
            // once.
            self.is_pausing = false;
        } else if !is_asked || self.phase == Phase::Query {
            self.restore_power();
        }
    }

    /// Ends the fencing as failed, and switches on the power supplies that were switched off.
    fn restore_power(&mut self) {
        self.failure = Some("the node came back".to_string());
        self.restore_next_supply();
    }

    /// Describes a supply that couldn't be switched on again.
    pub(super) fn unrestored(&self) -> Option<&str> {
        self.unrestored.as_deref()
    }

    pub(super) fn failure(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    /// Returns the result, once the fencing is over.
    pub(super) fn result(&self) -> Result<(), NotFenced> {
        match &self.failure {
            None => Ok(()),
            Some(why) => Err(NotFenced {
                why: why.clone(),
                no_device: !self.served,
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::{BTreeMap, BTreeSet};
    use alloc::vec;

    use super::*;

    fn device(id: &str, parameters: &[(&str, &str)]) -> Device {
        let pairs = parameters.iter();
        let pairs = pairs.map(|(name, value)| ((*name).to_string(), (*value).to_string()));
        Device {
            id: id.to_string(),
            agent: "fence_x".to_string(),
            parameters: pairs
                .chain([("id".to_string(), id.to_string())])
                .collect::<BTreeMap<_, _>>(),
            users: BTreeSet::new(),
        }
    }

    /// Runs a fencing operation to its end. `fails` lists the requests that fail, such as `p2 off`.
    /// Returns all requests except the checks of whether a device can fence the node.
    fn play(levels: FenceLevels, fails: &[&str]) -> (Vec<String>, Result<(), NotFenced>) {
        let minute = Duration::from_mins(1);
        let mut sequence =
            FenceSequence::new("n3", FenceOperation::Reboot, levels, minute, Duration::ZERO);
        let mut asked = Vec::new();
        loop {
            match sequence.next() {
                NextStep::Over => return (asked, sequence.result()),
                NextStep::Wait(..) => sequence.on_wait_over(),
                NextStep::Ask(request) => {
                    let name = format!("{} {}", request.parameters["id"], request.operation);
                    let code = if fails.contains(&&*name) {
                        ExitCode::Error
                    } else {
                        ExitCode::Ok
                    };
                    // A second attempt isn't listed.
                    if request.operation != FenceOperation::Serves && asked.last() != Some(&name) {
                        asked.push(name);
                    }
                    sequence.on_answer(&Outcome::done(code));
                }
            }
        }
    }

    #[test]
    fn failed_device_is_retried_unless_node_is_back() {
        for returns in [false, true] {
            let levels = vec![vec![device("p", &[])]];
            let minute = Duration::from_mins(1);
            let mut sequence =
                FenceSequence::new("n3", FenceOperation::Off, levels, minute, Duration::ZERO);
            sequence.on_answer(&Outcome::done(ExitCode::Ok));
            sequence.on_wait_over();
            assert!(matches!(sequence.next(), NextStep::Ask(_)));
            if returns {
                sequence.cancel_for_returned_node(true);
            }
            sequence.on_answer(&Outcome::done(ExitCode::Error));
            assert_eq!(matches!(sequence.next(), NextStep::Over), returns);
        }
    }

    /// Requests that Pacemaker's fencer 2.1.5 made to agents that log their input.
    #[test]
    fn devices_are_asked_in_pacemakers_order() {
        let levels = || {
            vec![
                vec![device("p1", &[]), device("p2", &[])],
                vec![device("p3", &[])],
            ]
        };
        let cases: [(&[&str], &[&str]); 7] = [
            (&[], &["p1 off", "p2 off", "p1 on", "p2 on"]),
            // Pacemaker leaves p1 off.
            (&["p2 off"], &["p1 off", "p2 off", "p3 reboot", "p1 on"]),
            (&["p1 off"], &["p1 off", "p3 reboot"]),
            (&["p2 on"], &["p1 off", "p2 off", "p1 on", "p2 on"]),
            (&["p1 off", "p3 reboot"], &["p1 off", "p3 reboot"]),
            (
                &["p2 off", "p3 reboot"],
                &["p1 off", "p2 off", "p3 reboot", "p1 on"],
            ),
            // Pacemaker switches p1 off before it finds that p2 doesn't serve the node.
            (&["p2 serves"], &["p3 reboot"]),
        ];
        for (fails, asked) in cases {
            let (requests, result) = play(levels(), fails);
            assert_eq!(requests, asked, "{fails:?}");
            let all_fail = fails.contains(&"p3 reboot");
            assert_eq!(result.is_err(), all_fail, "{fails:?}");
        }
    }

    #[test]
    fn stay_off_supply_is_not_restored() {
        let off = [("pcmk_reboot_action", "off")];
        let both = vec![vec![device("p1", &off), device("p2", &off)]];
        assert_eq!(
            play(both, &[]),
            (vec!["p1 off".into(), "p2 off".into()], Ok(()))
        );
        let one = vec![vec![device("p1", &off), device("p2", &[])]];
        assert_eq!(play(one, &[]).0, ["p1 off", "p2 off", "p2 on"]);
    }

    #[test]
    fn unserved_node_differs_from_failed_device() {
        let minute = Duration::from_mins(1);
        for (answer, is_nobody) in [(ExitCode::NotConfigured, true), (ExitCode::Error, false)] {
            let levels = vec![vec![device("p1", &[])]];
            let mut sequence =
                FenceSequence::new("n3", FenceOperation::Off, levels, minute, Duration::ZERO);
            sequence.on_answer(&Outcome::done(answer));
            assert_eq!(sequence.next(), NextStep::Over);
            assert_eq!(sequence.result().unwrap_err().no_device, is_nobody);
        }
        let (_, result) = play(vec![vec![device("p1", &[])]], &["p1 reboot"]);
        assert_eq!(
            result,
            Err(NotFenced {
                why: "p1: error".into(),
                no_device: false
            })
        );
        assert!(play(vec![], &[]).1.unwrap_err().no_device);
    }

    #[test]
    fn head_start_applies_to_any_device() {
        let levels = vec![vec![device("p1", &[])], vec![device("p2", &[])]];
        let (minute, second) = (Duration::from_mins(1), Duration::from_secs(1));
        let mut sequence = FenceSequence::new("n3", FenceOperation::Reboot, levels, minute, second);
        sequence.on_answer(&Outcome::done(ExitCode::NotConfigured));
        sequence.on_answer(&Outcome::done(ExitCode::Ok));
        assert_eq!(sequence.next(), NextStep::Wait(second, second));
        sequence.on_wait_over();
        sequence.on_answer(&Outcome::done(ExitCode::Error));
        assert_eq!(sequence.result().unwrap_err().why, "p2: error");
    }

    #[test]
    fn returned_node_only_gets_its_power_back() {
        let levels = vec![vec![device("p1", &[]), device("p2", &[])]];
        let second = Duration::from_secs(1);
        let mut sequence =
            FenceSequence::new("n3", FenceOperation::Reboot, levels.clone(), second, second);
        let ok = Outcome::done(ExitCode::Ok);
        sequence.on_answer(&ok);
        sequence.on_answer(&ok);
        assert_eq!(sequence.next(), NextStep::Wait(second, second));
        assert!(!sequence.has_begun());
        sequence.on_wait_over();
        sequence.on_answer(&ok);
        sequence.cancel_for_returned_node(false);
        let NextStep::Ask(request) = sequence.next() else {
            panic!("{sequence:?}");
        };
        assert_eq!(request.operation, FenceOperation::On);
        sequence.on_answer(&ok);
        assert_eq!(sequence.next(), NextStep::Over);
        assert!(sequence.result().is_err());
    }

    #[test]
    fn node_returning_between_attempts_gets_its_power_back() {
        let levels = vec![vec![device("p1", &[]), device("p2", &[])]];
        let minute = Duration::from_mins(1);
        let mut sequence =
            FenceSequence::new("n3", FenceOperation::Reboot, levels, minute, Duration::ZERO);
        let (ok, refused) = (Outcome::done(ExitCode::Ok), Outcome::done(ExitCode::Error));
        for outcome in [&ok, &ok, &ok, &refused] {
            sequence.on_wait_over();
            sequence.on_answer(outcome);
        }
        assert_eq!(sequence.next(), NextStep::Wait(PAUSE, PAUSE));
        // The device fails at first here, too, while the ring reports the node online.
        for outcome in [&refused, &refused] {
            sequence.cancel_for_returned_node(false);
            assert!(
                matches!(sequence.next(), NextStep::Ask(request) if request.operation == FenceOperation::On)
            );
            sequence.on_answer(outcome);
        }
        assert_eq!(sequence.next(), NextStep::Over);
        assert!(sequence.unrestored().is_some());
    }

    #[test]
    fn delay_is_common_or_per_node() {
        let delay = |parameters: &[(&str, &str)]| {
            let (least, most) = device("p1", parameters).delay("n3");
            (least.as_secs(), most.as_secs())
        };
        assert_eq!(delay(&[]), (0, 0));
        assert_eq!(delay(&[("pcmk_delay_base", "5s")]), (5, 5));
        assert_eq!(delay(&[("pcmk_delay_base", "N3:1s;n2:4")]), (1, 1));
        assert_eq!(delay(&[("pcmk_delay_base", "n2:4")]), (0, 0));
        assert_eq!(delay(&[("pcmk_delay_max", "9")]), (0, 9));
        let both = [("pcmk_delay_base", "3"), ("pcmk_delay_max", "1")];
        assert_eq!(delay(&both), (1, 1));
    }
}
