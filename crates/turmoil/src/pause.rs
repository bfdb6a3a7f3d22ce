//! Stops the tasks from `tokio::spawn` while their process is paused.
//!
//! turmoil runs each host's runtime in every step, and tokio can't suspend a task. But tokio
//! documents that its current-thread runtime takes tasks from two FIFO queues, and looks at its
//! timers after 61 tasks. So a pause fills both queues with empty tasks, and moves the clock to the
//! end of the step before each such round. The program's tasks wake as usual, but queue behind the
//! empty tasks.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::Notify;

/// The number of tasks in one round, which is tokio's default `event_interval`.
const TASKS_PER_ROUND: u128 = 61;
/// The most tasks of a round that were woken from outside the runtime. tokio's default
/// `global_queue_interval` is 31.
const REMOTE_TASKS_PER_ROUND: u128 = 2;
/// The rounds that are added to each pause, for its first and its last step.
const SPARE_ROUNDS: u128 = 3;

/// The timing of a pause.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pause {
    /// The longest time that the pause is expected to last. After each such time, the waiting tasks
    /// run once.
    pub(crate) length_max: Duration,
    /// The length of turmoil's steps, or a divisor of that length.
    pub(crate) tick: Duration,
}

impl Pause {
    fn rounds(self) -> u128 {
        self.length_max.as_nanos() / self.tick.as_nanos() + SPARE_ROUNDS
    }

    /// Queues this many empty tasks for each round.
    fn fill_queue(self, runtime: &Handle, tasks: u128) {
        for _ in 0..self.rounds() * tasks {
            runtime.spawn(async {});
        }
    }
}

/// Pauses the tasks of one boot of a host.
#[derive(Debug)]
pub(crate) struct TaskBlocker {
    runtime: Handle,
    /// Each of ringwright's own tasks has a clone. These tasks stop by themselves.
    pub(crate) own_tasks: Arc<()>,
    /// The current pause, if there are other tasks to stop.
    pause: Mutex<Option<Pause>>,
    /// Signals the beginning of a pause.
    begun: Notify,
}

impl TaskBlocker {
    /// Creates the blocker for the current runtime.
    pub(crate) fn new() -> Self {
        Self {
            runtime: Handle::current(),
            own_tasks: Arc::default(),
            pause: Mutex::new(None),
            begun: Notify::new(),
        }
    }

    /// Begins, changes or ends the pause. The caller is outside the host, so its tasks go to the
    /// runtime's remote queue.
    pub(crate) fn set(&self, pause: Option<Pause>) {
        let has_other_tasks =
            self.runtime.metrics().num_alive_tasks() >= Arc::strong_count(&self.own_tasks);
        let pause = pause.filter(|_| has_other_tasks);
        let before = std::mem::replace(&mut *self.pause.lock().expect("no panic"), pause);
        if let (None, Some(pause)) = (before, pause) {
            pause.fill_queue(&self.runtime, REMOTE_TASKS_PER_ROUND);
            self.begun.notify_one();
        }
    }

    fn current(&self) -> Option<Pause> {
        *self.pause.lock().expect("no panic")
    }

    /// Carries out the pauses. This has to be a local task, because turmoil polls the local tasks
    /// before each round.
    pub(crate) async fn run(&self) {
        loop {
            let Some(pause) = self.current() else {
                self.begun.notified().await;
                continue;
            };
            pause.fill_queue(&self.runtime, TASKS_PER_ROUND);
            // The tasks that were queued before the pause run before the clock moves.
            tokio::task::yield_now().await;
            for _ in (1..pause.rounds()).take_while(|_| self.current().is_some()) {
                tokio::time::advance(pause.tick).await;
            }
        }
    }
}
