//! The stalls of real hosts, from corosync's logs or from a measurement.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use ringwright_logs::Input;
use ringwright_logs::event::LogEvent;
use ringwright_logs::host::{self, HostEvidence};
use ringwright_term::{Failure, UNUSABLE, counted};
use ringwright_trace::bench::parallel::stop_on_ctrl_c;
use ringwright_trace::bench::sample::count_interval;

/// corosync logs a stall that exceeds this share of its token timeout.
const LOGGED_SHARE: f64 = 0.8;
/// Lines within this many seconds are about the same stall: corosync's main loop and its ring both report it.
const SAME_STALL: f64 = 1.5;
/// How often a measurement looks at the clock.
const TICK: Duration = Duration::from_millis(5);
/// The shortest stall that a measurement records.
const MEASURED_MIN: Duration = Duration::from_millis(100);
/// The time between two reports of a measurement's progress.
const PROGRESS_INTERVAL: Duration = Duration::from_mins(1);

/// The stalls that some hosts have had in some time. All times are in seconds.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    /// The lengths of the stalls, the longest first.
    pub(super) stalls: Vec<f64>,
    /// Shorter stalls than this may have gone unnoticed.
    pub(super) threshold: f64,
    /// The number of hosts.
    pub(super) hosts: usize,
    /// The sum of the times for which the hosts were observed.
    pub(super) observed: f64,
}

impl Evidence {
    /// Collects the stalls in logs that were written with this `token` timeout. Each host's log `covers` that time, if it is given.
    pub(super) fn from_logs(
        mut input: Input,
        token: Duration,
        covers: Option<Duration>,
    ) -> Result<Self, Failure> {
        let unusable = |why: &str| Err(Failure::with_status(UNUSABLE, why));
        if input.is_shortened {
            return unusable(
                "the logs are too long: pass only the lines with `not scheduled`, and --covers",
            );
        }
        let mut evidence = Self {
            threshold: token.as_secs_f64() * LOGGED_SHARE,
            ..Self::default()
        };
        for host in host::hosts(&mut input, &BTreeMap::new())
            .iter()
            .filter(|it| !it.log.is_empty())
        {
            let times = || host.log.iter().filter_map(|it| Some(it.at?.0));
            let span = times().fold(0.0, f64::max) - times().fold(f64::INFINITY, f64::min);
            evidence.observed += covers.map_or(span.max(0.0), |it| it.as_secs_f64());
            evidence.hosts += 1;
            evidence.stalls.extend(stalls_of(host));
        }
        if evidence.hosts == 0 {
            return unusable("these files have no log of corosync; --measure needs none");
        }
        if evidence.stalls.contains(&0.0) {
            return unusable(
                "ringwright's log doesn't say how long its pauses were: use --measure",
            );
        }
        Ok(evidence.sorted())
    }

    /// Measures how long this process is kept from running, for `time` or until Ctrl-C.
    #[expect(clippy::disallowed_methods, reason = "it measures the real host")]
    pub(super) fn measure(time: Duration) -> Self {
        let (stop, begin, mut stalls) = (stop_on_ctrl_c(), Instant::now(), Vec::new());
        let (mut last, mut next_report) = (Duration::ZERO, Duration::ZERO);
        while last < time && !stop.load(Ordering::Relaxed) {
            if last >= next_report {
                let [done, all] = [last, time]
                    .map(|it| humantime::format_duration(Duration::from_secs(it.as_secs())));
                anstream::eprintln!(
                    "measured {done} of {all}: {}",
                    counted(stalls.len(), "stall")
                );
                next_report = last + PROGRESS_INTERVAL;
            }
            std::thread::sleep(TICK);
            let gap = begin.elapsed().saturating_sub(last);
            stalls.extend((gap >= MEASURED_MIN).then_some(gap.as_secs_f64()));
            last += gap;
        }
        Self {
            stalls,
            threshold: MEASURED_MIN.as_secs_f64(),
            hosts: 1,
            observed: last.as_secs_f64(),
        }
        .sorted()
    }

    fn sorted(mut self) -> Self {
        self.stalls.sort_by(|one, other| other.total_cmp(one));
        self
    }

    /// Returns the lower confidence limit of the mean time between false exclusions among `nodes` such hosts, if the timers survive all
    /// stalls but the `accepted` longest.
    pub(super) fn assured_interval(&self, nodes: u32, accepted: usize) -> f64 {
        let [_, most] =
            count_interval(u32::try_from(accepted).expect("the logs' events are limited"));
        self.observed / f64::from(nodes) / most
    }

    /// Returns the longest stall that timers have to survive, if the `accepted` longest stalls may exclude a node.
    pub(super) fn longest_after(&self, accepted: usize) -> f64 {
        self.stalls
            .get(accepted)
            .map_or(self.threshold, |it| it.max(self.threshold))
    }
}

/// Returns the lengths of a host's stalls. corosync logs the time since its last check, which is never shorter than the stall.
fn stalls_of(host: &HostEvidence) -> impl Iterator<Item = f64> {
    let mut stalls: Vec<(Option<f64>, f64)> = Vec::new();
    for entry in &host.log {
        let (LogEvent::Paused(ms), at) = (&entry.event, entry.at.map(|it| it.0)) else {
            continue;
        };
        match (stalls.last_mut(), at) {
            (Some((Some(before), length)), Some(at)) if (at - *before).abs() < SAME_STALL => {
                *length = length.max(*ms);
            }
            _ => stalls.push((at, *ms)),
        }
    }
    stalls.into_iter().map(|(_, ms)| ms / 1000.0)
}
