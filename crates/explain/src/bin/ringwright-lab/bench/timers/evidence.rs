//! The stalls of real hosts, from corosync's logs or from a measurement.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use ringwright_conf::term::{Failure, UNUSABLE, counted};
use ringwright_explain::logs::Input;
use ringwright_run::bench::intervals::count_interval;
use ringwright_run::bench::parallel::stop_on_ctrl_c;

/// corosync logs a stall that exceeds this share of its token timeout.
const LOGGED_SHARE: f64 = 0.8;
/// Thresholds that differ by fewer seconds than this are the same.
const ROUNDING: f64 = 0.002;
/// How often a measurement looks at the clock.
const TICK: Duration = Duration::from_millis(5);
/// The shortest stall that a measurement records.
const MEASURED_MIN: Duration = Duration::from_millis(100);
/// The time between two reports of a measurement's progress.
const PROGRESS_INTERVAL: Duration = Duration::from_mins(1);

/// Returns the highest threshold for logging a stall that the logs name, in seconds; 0 if they name
/// none.
fn logged_threshold(input: &Input) -> f64 {
    let hosts = input.stalls.hosts.values();
    hosts.map(|host| host.threshold).fold(0.0, f64::max)
}

/// Returns the token timeout with which the logs were written, if they show it.
pub(super) fn logged_token(input: &Input) -> Option<Duration> {
    let threshold = logged_threshold(input);
    (threshold > 0.0).then(|| Duration::from_secs_f64(threshold / LOGGED_SHARE))
}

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
    /// The file and the line of the longest stall, in brackets; empty for a measurement.
    pub(super) place_of_longest: String,
    /// The token timeout with which the logs were written, if it isn't the file's.
    pub(super) other_token: Option<f64>,
    /// True if the logs show a lost token or member.
    pub(super) has_losses: bool,
}

impl Evidence {
    /// Collects the stalls in logs that were written with this `token` timeout. Each host's log
    /// `covers` that time, if it is given.
    pub(super) fn from_logs(
        input: &Input,
        token: Duration,
        covers: Option<Duration>,
    ) -> Result<Self, Failure> {
        let unusable = |why: &str| Err(Failure::with_status(UNUSABLE, why));
        if input.stalls.is_incomplete {
            return unusable(
                "the logs have too many stalls or hosts: pass a shorter time of one cluster",
            );
        }
        let hosts = || input.stalls.hosts.values();
        let (expected, logged) = (token.as_secs_f64() * LOGGED_SHARE, logged_threshold(input));
        let longest = hosts()
            .flat_map(|it| &it.stalls)
            .max_by(|one, other| one.seconds.total_cmp(&other.seconds));
        let evidence = Self {
            stalls: hosts()
                .flat_map(|it| &it.stalls)
                .map(|it| it.seconds)
                .collect(),
            threshold: expected.max(logged),
            hosts: hosts().len(),
            observed: hosts()
                .map(|host| covers.map_or_else(|| host.covered(), |it| it.as_secs_f64()))
                .sum(),
            place_of_longest: longest.map_or_else(String::new, |it| {
                format!(
                    " ({}:{})",
                    input.files[it.place.file].display(),
                    it.place.line
                )
            }),
            other_token: (logged > 0.0 && (logged - expected).abs() > ROUNDING)
                .then_some(logged / LOGGED_SHARE),
            has_losses: hosts().any(|it| it.has_losses),
        };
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
            ..Self::default()
        }
        .sorted()
    }

    fn sorted(mut self) -> Self {
        self.stalls.sort_by(|one, other| other.total_cmp(one));
        self
    }

    /// Returns the lower confidence limit of the mean time between false exclusions among `nodes`
    /// such hosts, if the timers survive all stalls but the `accepted` longest.
    pub(super) fn assured_interval(&self, nodes: u32, accepted: usize) -> f64 {
        let [_, most] =
            count_interval(u32::try_from(accepted).expect("the logs' events are limited"));
        self.observed / f64::from(nodes) / most
    }

    /// Returns the longest stall that timers have to survive, if the `accepted` longest stalls may
    /// exclude a node.
    pub(super) fn longest_after(&self, accepted: usize) -> f64 {
        self.stalls
            .get(accepted)
            .map_or(self.threshold, |it| it.max(self.threshold))
    }
}
