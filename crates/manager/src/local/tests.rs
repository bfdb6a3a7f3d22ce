use super::*;
use crate::resource::Agent;

fn job(operation: Operation, interval: u64) -> Job {
    Job {
        step: Some((1, 1)),
        action: Action {
            attempt: AttemptId(0),
            resource: "ClusterIP".into(),
            agent: Agent::ocf("heartbeat", "IPaddr2"),
            operation,
            interval: Duration::from_secs(interval),
            timeout: Duration::from_secs(20),
            parameters: BTreeMap::new(),
            meta: BTreeMap::new(),
            lease: None,
        },
        expected: 0,
        digests: BTreeMap::new(),
        leased: false,
    }
}

fn at(s: u64) -> Instant {
    Instant::ZERO + Duration::from_secs(s)
}

fn open(_: &Job) -> Gate {
    Gate::Open { lease: None }
}

/// Formats started actions as `+operation` and cancelled ones as `-attempt`.
fn names(list: Vec<ExecutorRequest>) -> Vec<String> {
    let name = |request| match request {
        ExecutorRequest::Act(action) => alloc::format!("+{}", action.operation),
        ExecutorRequest::Cancel(attempt) => alloc::format!("-{}", attempt.0),
        ExecutorRequest::Drop((_, step)) => alloc::format!("#{step}"),
    };
    list.into_iter().map(name).collect()
}

fn ok() -> Outcome {
    Outcome::done(ExitCode::Ok)
}

#[test]
fn stop_uses_agent_and_parameters_of_start() {
    let mut local = JobQueue::default();
    let with = |operation, pidfile: &str, agent| {
        let mut job = job(operation, 0);
        job.action.agent = Agent::ocf("heartbeat", agent);
        job.action.parameters = [("pidfile".into(), pidfile.into())].into();
        job
    };
    let stop = with(Operation::Stop, "new", "Dummy").action;
    assert_eq!(local.with_started_agent(&stop), stop, "nothing was started");
    local.push(with(Operation::Start, "old", "anything"));
    local.begin(at(0), open);
    local.on_action_done(at(1), AttemptId(1), ok());
    let old = with(Operation::Stop, "old", "anything").action;
    assert_eq!(local.with_started_agent(&stop), old);
}

#[test]
fn actions_on_a_resource_are_serialised() {
    let mut local = JobQueue::default();
    local.push(job(Operation::Start, 0));
    local.push(job(Operation::Monitor, 30));
    assert_eq!(names(local.begin(at(0), open)), ["+start"]);
    assert_eq!(names(local.begin(at(0), open)), Vec::<String>::new());
    assert!(local.on_action_done(at(1), AttemptId(1), ok()).is_some());
    assert_eq!(names(local.begin(at(1), open)), ["+monitor"]);
    assert!(
        local.on_action_done(at(1), AttemptId(1), ok()).is_none(),
        "answered already"
    );
}

#[test]
fn unchanged_monitor_results_are_quiet() {
    let mut local = JobQueue::default();
    local.push(job(Operation::Monitor, 30));
    local.begin(at(0), open);
    assert!(
        !local
            .on_action_done(at(0), AttemptId(1), ok())
            .unwrap()
            .is_unchanged
    );
    assert_eq!(local.poll_timeout(), Some(at(30)));
    assert_eq!(names(local.begin(at(30), open)), ["+monitor"]);
    assert!(
        local
            .on_action_done(at(31), AttemptId(2), ok())
            .unwrap()
            .is_unchanged
    );
    assert_eq!(names(local.begin(at(61), open)), ["+monitor"]);
    let gone = Outcome::done(ExitCode::NotRunning);
    assert!(
        !local
            .on_action_done(at(61), AttemptId(3), gone)
            .unwrap()
            .is_unchanged
    );
}

#[test]
fn a_monitor_does_not_recur_after_a_stop_during_its_first_run() {
    for has_begun in [false, true] {
        let mut local = JobQueue::default();
        local.push(job(Operation::Monitor, 30));
        if has_begun {
            local.begin(at(0), open);
        }
        let ended = names(local.push(job(Operation::Stop, 0)));
        for attempt in 1..=2 {
            local.begin(at(1), open);
            local.on_action_done(at(1), AttemptId(attempt), ok());
        }
        assert_eq!(names(local.begin(at(60), open)), Vec::<String>::new());
        assert_eq!(ended[0], "#1", "the members learn that the step has ended");
    }
}

#[test]
fn stop_cancels_running_monitor() {
    let mut local = JobQueue::default();
    local.push(job(Operation::Monitor, 30));
    local.begin(at(0), open);
    local.on_action_done(at(0), AttemptId(1), ok());
    local.begin(at(30), open);
    assert_eq!(names(local.push(job(Operation::Stop, 0))), ["-2"]);
    assert_eq!(names(local.begin(at(30), open)), ["+stop"]);
    local.on_action_done(at(31), AttemptId(3), ok());
    assert_eq!(local.poll_timeout(), None);
    assert!(local.is_idle());
}

#[test]
fn silent_executor_is_an_execution_error() {
    let mut local = JobQueue::default();
    local.push(job(Operation::Start, 0));
    local.begin(at(0), open);
    assert!(local.take_overdue(at(24)).is_empty());
    let ended = local.take_overdue(at(25));
    assert_eq!(ended[0].outcome.execution, Execution::Error);
}

#[test]
fn deadlines_restart_after_a_pause() {
    let mut local = JobQueue::default();
    local.push(job(Operation::Start, 0));
    local.begin(at(0), open);
    assert!(local.take_overdue(at(40)).is_empty());
    assert_eq!(local.poll_timeout(), Some(at(45)));
    assert!(local.on_action_done(at(40), AttemptId(1), ok()).is_some());
}

#[test]
fn start_waits_until_the_gate_opens() {
    let mut local = JobQueue::default();
    local.push(job(Operation::Start, 0));
    let lease = Some(Lease {
        since: at(4),
        until: at(9),
        inherited: true,
    });
    let gate = |now| {
        move |_: &Job| {
            if now < at(5) {
                Gate::Until(at(5))
            } else {
                Gate::Open { lease }
            }
        }
    };
    assert!(local.begin(at(1), gate(at(1))).is_empty());
    assert_eq!(local.poll_timeout(), Some(at(5)));
    let begun = local.begin(at(5), gate(at(5)));
    let [ExecutorRequest::Act(action)] = begun.as_slice() else {
        panic!("{begun:?}");
    };
    assert_eq!(action.lease, lease);
}

fn watch(local: &mut JobQueue, resource: &str) {
    let mut job = job(Operation::Monitor, 10);
    job.action.resource = resource.into();
    local.push(job);
}

#[test]
fn repeated_failures_delay_the_next_start() {
    let mut local = JobQueue::default();
    local.count_failure(at(1), "ClusterIP");
    let (_, pause) = local.count_failure(at(1), "ClusterIP");
    local.push(job(Operation::Start, 0));
    assert!(local.begin(at(1), open).is_empty());
    assert_eq!(local.poll_timeout(), Some(at(1) + pause));
    assert_eq!(names(local.begin(at(1) + pause, open)), ["+start"]);
    local.reset_failure_streaks();
    assert_eq!(local.count_failure(at(2), "ClusterIP"), (1, Duration::ZERO));
}

#[test]
fn due_monitors_are_spread() {
    let mut local = JobQueue::new(2);
    for resource in ["a", "b", "c", "d", "e"] {
        watch(&mut local, resource);
    }
    // Transition steps start at once, since a transition has its own limits.
    assert_eq!(local.begin(at(0), open).len(), 5);
    for attempt in 1..=5 {
        local.on_action_done(at(0), AttemptId(attempt), ok());
    }
    assert_eq!(local.begin(at(10), open).len(), 2);
    assert_eq!(local.begin(at(10), open).len(), 0);
    // Abandoning a plan doesn't drop any repetitions.
    local.drop_waiting();
    assert_eq!(local.begin(at(11), open).len(), 2);
    local.on_action_done(at(11), AttemptId(8), ok());
    assert_eq!(local.begin(at(11), open).len(), 1);
}

#[test]
fn a_stop_does_not_wait_for_a_start_in_place() {
    let mut local = JobQueue::default();
    local.push(Job {
        step: None,
        ..job(Operation::Start, 0)
    });
    local.push(job(Operation::Stop, 0));
    assert_eq!(names(local.begin(at(0), open)), ["+stop"]);
}
