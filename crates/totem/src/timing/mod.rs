//! The ring's timers and constants.
//!
//! [`TimingKeys`] has the values as an operator writes them in the `totem` section of
//! corosync.conf. [`Timing::resolve`] fills in corosync's defaults, applies its formulas and
//! checks, and returns the [`Timing`] with which the ring runs. The defaults are in the table in
//! `keys.rs`.

mod detection;
pub(crate) mod keys;
pub(crate) mod mode;

use core::time::Duration;

pub use detection::Detection;
use mode::{Cause, FailureDetection, Mode};

/// The `totem` keys of corosync.conf for the ring's timing, as configured. `None` selects the
/// default. So does 0, except where 0 disables a feature.
///
/// Times are in milliseconds, and each timer must be at least 30. `failure_detection` and the keys
/// that start with `detect_` exist only in ringwright. [`Timing::resolve`] checks all keys
/// together. Source: corosync.conf(5) and the `totem` section's validation in corosync 3.1.7.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TimingKeys {
    /// Time without a token after which the ring is declared lost. Default 3000.
    pub token: Option<u32>,
    /// Added to `token` for each node beyond two, in ms. Default 650; 0 for none.
    pub token_coefficient: Option<u32>,
    /// Percentage of the token timeout after which a slow token is reported. Default 75, at most
    /// 100; 0 disables it.
    pub token_warning: Option<u32>,
    /// How often the token is resent before it is lost. Default 4; only used for the default of
    /// `token_retransmit`.
    pub token_retransmits_before_loss_const: Option<u32>,
    /// Time without accepting a token after which a node resends its last one. Default
    /// `token / 4.2`.
    pub token_retransmit: Option<u32>,
    /// How long the representative holds the token on an idle ring. Default
    /// `0.8 · token_retransmit − 10`, at least 14.
    pub hold: Option<u32>,
    /// Interval between JOINs while gathering. Default 50.
    pub join: Option<u32>,
    /// Maximum random delay before a JOIN or LEAVE. Default 0, for none; any other value is valid.
    pub send_join: Option<u32>,
    /// Time after which silent nodes are declared failed while gathering. Default `1.2 · token`, at
    /// least `join`.
    pub consensus: Option<u32>,
    /// Delay before merge detection on an idle ring. Default 200.
    pub merge: Option<u32>,
    /// Interval between checks of the local interface while alone. Default 1000.
    pub downcheck: Option<u32>,
    /// The number of rotations for which a node may lack a message before it declares itself
    /// failed. Default 2500.
    pub fail_recv_const: Option<u32>,
    /// The number of idle rotations before the token is held. Default 30; a ring of ringwright
    /// nodes needs only two. If any member sets this key, the ring has no sender lease: only the
    /// node that has the token may send, as with corosync.
    pub seqno_unchanged_const: Option<u32>,
    /// Maximum number of messages that the whole ring may send per rotation. Default 50.
    pub window_size: Option<u32>,
    /// The number of messages that a node may always send per token visit. Default 17. If neither
    /// this key nor `window_size` is set, a node may send up to 170 while no message is lost.
    pub max_messages: Option<u32>,
    /// Token visits for which a message must be missing before it is requested. Default 5.
    pub miss_count_const: Option<u32>,
    /// Lost token rotations allowed before the heartbeat declares the token lost. Default 0, which
    /// disables it.
    pub heartbeat_failures_allowed: Option<u32>,
    /// Additional delay allowed by the heartbeat. Default 50.
    pub max_network_delay: Option<u32>,
    /// If true, a retransmission request also releases a held token. Default no.
    pub cancel_token_hold_on_retransmit: Option<bool>,
    /// Whether failures are detected early (fast) or with corosync's timeouts (patient). Default:
    /// [`FailureDetection::Auto`].
    pub failure_detection: FailureDetection,
    /// See [`Detection::refused`]. Default yes.
    pub detect_refused: Option<bool>,
    /// See [`Detection::unplugged`]. Default yes.
    pub detect_unplugged: Option<bool>,
    /// See [`Detection::unreachable`]. Default 100; 0 disables it.
    pub detect_unreachable: Option<u32>,
    /// See [`Detection::silence`], which also gives the default; 0 disables it.
    pub detect_silence: Option<u32>,
    /// See [`Detection::suspect_timeout`]. Default 200; 0 disables it.
    pub detect_suspect_timeout: Option<u32>,
    /// See [`Detection::hold_limit`]. Default 100; 0 disables it.
    pub detect_pulse: Option<u32>,
}

/// Error for a timing key whose effective value corosync refuses at startup (exit status 8).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{key} is {value}, {}", match rule {
    TimingRule::AtLeast(min) => alloc::format!("less than the minimum {min}"),
    TimingRule::AtMost(max) => alloc::format!("more than the maximum {max}"),
    TimingRule::AtLeastJoin(join) => alloc::format!("less than join ({join})"),
})]
pub struct TimingError {
    /// The corosync.conf key, such as `token_retransmit`.
    pub key: &'static str,
    /// The effective value in milliseconds (percent for `token_warning`).
    pub value: u32,
    /// The rule it violates.
    pub rule: TimingRule,
}

/// The rule that a [`TimingError`] reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimingRule {
    /// The value must be at least this.
    AtLeast(u32),
    /// The value must be at most this.
    AtMost(u32),
    /// `consensus` must not be below `join`, given here.
    AtLeastJoin(u32),
}

/// The effective timers and constants of a ring, from [`TimingKeys`]. They have passed corosync's
/// checks.
///
/// Methods return the values that other crates need; [`TIMING_KEYS`](keys::TIMING_KEYS) reads any
/// value by name.
///
/// ```
/// use ringwright_totem::ring::timing::Timing;
///
/// // corosync's defaults for three nodes.
/// let timing = Timing::new(3);
/// assert_eq!(timing.token().as_millis(), 3650);
/// assert_eq!(timing.consensus().as_millis(), 4380);
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Timing {
    /// The time without a token after which the ring is declared lost, including
    /// `token_coefficient`.
    pub(crate) token: Duration,
    /// The percentage of `token` after which a late token is logged; 0 for never.
    pub(crate) token_warning: u32,
    /// The time without a token after which a node resends its last token.
    pub(crate) token_retransmit: Duration,
    /// How long the representative holds the token on an idle ring, unless the hold limit is
    /// shorter.
    pub(crate) hold: Duration,
    /// The interval between JOINs.
    pub(crate) join: Duration,
    /// The longest random delay before a JOIN.
    pub(crate) send_join: Duration,
    /// The time after which corosync's gather phase declares silent nodes failed.
    pub(crate) consensus: Duration,
    /// The interval between merge detection frames on an idle ring.
    pub(crate) merge: Duration,
    /// The interval between checks of the local interface. The transport uses it, not the ring.
    pub(crate) downcheck: Duration,
    /// The number of rotations for which a node may lack a message before it declares itself
    /// failed.
    pub(crate) fail_recv_const: u32,
    /// The number of idle rotations before the token is held, on a ring without a sender lease.
    pub(crate) seqno_unchanged_const: u32,
    /// True if this node agrees to a ring with a [sender lease](crate::wire::SenderLease).
    pub(crate) has_sender_lease: bool,
    /// The number from which each ring counts its messages, tokens and changes of the sender lease.
    pub(crate) seq_origin: u32,
    /// The number of messages that the whole ring may send per rotation.
    pub(crate) window_size: u32,
    /// The number of messages that a node may always send per visit.
    pub(crate) max_messages: u32,
    /// Maximum number of messages per visit while none is lost; 0 if `max_messages` or
    /// `window_size` is configured.
    pub(crate) burst_max: u32,
    /// The number of visits for which a message must be missing before it is requested.
    pub(crate) miss_count_const: u32,
    /// A missing message is resent at this many visits in a row. After that, it is only resent once
    /// per token retransmission timeout.
    pub(crate) resends_unpaced: u32,
    /// While a member lacks a message, the representative still holds an idle token for this many
    /// visits.
    pub(crate) holds_while_missing: u32,
    /// Losses don't shorten packets below this many bytes.
    pub(crate) packet_min: usize,
    /// Other nodes may only join a new ring once its token has returned this often, which shows
    /// that all members have installed it.
    pub(crate) visits_to_install: u32,
    /// True if a node goes on repeating its JOIN until the commit token has been round, so that no
    /// node takes it for dead meanwhile.
    pub(crate) repeats_join_in_commit: bool,
    /// With each this many candidates, the time between JOINs and the wait for suspects grow by
    /// their configured length.
    pub(crate) candidates_per_step: usize,
    /// The number of missed rotations after which the heartbeat declares the token lost; 0 disables
    /// the heartbeat.
    pub(crate) heartbeat_failures_allowed: u32,
    /// The additional delay that the heartbeat allows.
    pub(crate) max_network_delay: Duration,
    /// True if the token isn't held while it carries a retransmission request.
    pub(crate) cancel_token_hold_on_retransmit: bool,
    /// The settings of early failure detection.
    pub(crate) detection: Detection,
    /// The operator's choice between fast and patient failure detection.
    pub(crate) failure_detection: FailureDetection,
    /// The reason why this configuration alone makes the ring patient; `None` if it allows a fast
    /// ring.
    patience: Option<Cause>,
}

/// Maximum number of messages per visit, without a configured limit.
const BURST_MAX: u32 = 170;
/// Minimum timer value in ms that corosync accepts: three ticks of a 100 Hz clock.
const TIMER_MIN: u32 = 30;
/// Minimum for `hold`, which may be shorter because it is a fraction of `token_retransmit`.
const HOLD_MIN: u32 = 14;
/// The default of `detect_silence` is capped at the configured `token`, but the cap is never below
/// this many milliseconds.
const SILENCE_CAP_MIN: u32 = 1000;

impl Timing {
    /// Returns the effective timing for a nodelist with `nodes` entries.
    ///
    /// Source: corosync.conf(5) and `totem_volatile_config_read` of corosync 3.1.7 as measured:
    /// with three nodes and no keys, token 3650 ms, `token_retransmit` 869, hold 685,
    /// consensus 4380.
    ///
    /// # Errors
    ///
    /// Returns a [`TimingError`] for the first key whose effective value corosync would refuse.
    pub fn resolve(keys: &TimingKeys, nodes: usize) -> Result<Self, TimingError> {
        // Bursts are only allowed if no limit is configured.
        let bounded = [keys.max_messages, keys.window_size]
            .iter()
            .any(|key| key.is_some_and(|messages| messages != 0));
        let has_sender_lease = keys.seqno_unchanged_const.unwrap_or(0) == 0;
        let patience = patience(keys);
        let keys = keys.with_defaults();
        let value = Option::<u32>::unwrap_or_default;
        let beyond_two = u32::try_from(nodes.saturating_sub(2)).unwrap_or(u32::MAX);
        let written = value(keys.token);
        let token =
            written.saturating_add(value(keys.token_coefficient).saturating_mul(beyond_two));
        let retransmits = value(keys.token_retransmits_before_loss_const);
        // token / (retransmits + 0.2) and 0.8 · token_retransmit − 10, in integer arithmetic
        let retransmit_default = u64::from(token) * 5 / (u64::from(retransmits) * 5 + 1);
        let follows =
            |key: Option<u32>, from: u64| key.unwrap_or(u32::try_from(from).unwrap_or(u32::MAX));
        let retransmit = follows(keys.token_retransmit, retransmit_default);
        let hold_default = (u64::from(retransmit) * 4 / 5).saturating_sub(10);
        let hold = follows(keys.hold, hold_default);
        let consensus = follows(keys.consensus, u64::from(token) * 6 / 5);
        let (join, merge) = (value(keys.join), value(keys.merge));
        let (downcheck, max_network_delay) = (value(keys.downcheck), value(keys.max_network_delay));
        let token_warning = value(keys.token_warning);

        check_minimums(&[
            ("token", token, TIMER_MIN),
            ("token_retransmit", retransmit, TIMER_MIN),
            ("hold", hold, HOLD_MIN),
            ("join", join, TIMER_MIN),
            ("consensus", consensus, TIMER_MIN),
            ("merge", merge, TIMER_MIN),
            ("downcheck", downcheck, TIMER_MIN),
            ("max_network_delay", max_network_delay, TIMER_MIN),
        ])?;
        check_detection(&keys)?;
        check_relations(consensus, join, token_warning)?;
        let ms = |v: u32| Duration::from_millis(u64::from(v));
        Ok(Self {
            token: ms(token),
            token_warning,
            token_retransmit: ms(retransmit),
            hold: ms(hold),
            join: ms(join),
            send_join: ms(value(keys.send_join)),
            consensus: ms(consensus),
            merge: ms(merge),
            downcheck: ms(downcheck),
            fail_recv_const: value(keys.fail_recv_const),
            seqno_unchanged_const: value(keys.seqno_unchanged_const),
            has_sender_lease,
            seq_origin: 0,
            window_size: value(keys.window_size),
            max_messages: value(keys.max_messages),
            burst_max: if bounded { 0 } else { BURST_MAX },
            miss_count_const: value(keys.miss_count_const),
            resends_unpaced: 8,
            holds_while_missing: u32::MAX,
            packet_min: 0,
            visits_to_install: 2,
            repeats_join_in_commit: true,
            candidates_per_step: crate::tuning::SMALL_CLUSTER,
            heartbeat_failures_allowed: value(keys.heartbeat_failures_allowed),
            max_network_delay: ms(max_network_delay),
            cancel_token_hold_on_retransmit: keys.cancel_token_hold_on_retransmit == Some(true),
            detection: detection(&keys, written, token),
            failure_detection: keys.failure_detection,
            patience,
        })
    }

    /// Returns the default timing for a nodelist with `nodes` entries.
    ///
    /// # Panics
    /// Never: the defaults satisfy every rule for any number of nodes.
    #[must_use]
    pub fn new(nodes: usize) -> Self {
        Self::resolve(&TimingKeys::default(), nodes).expect("the defaults are valid")
    }

    /// Returns the time without a token after which the ring is declared lost: `token`, plus
    /// `token_coefficient` for each node beyond two.
    #[must_use]
    pub fn token(&self) -> Duration {
        self.token
    }

    /// Returns the time without accepting a token after which a node resends its last one.
    #[must_use]
    pub fn token_retransmit(&self) -> Duration {
        self.token_retransmit
    }

    /// Returns the configured time for which the representative holds the token on an idle ring.
    /// The hold limit may shorten it; see [`Timing::hold_time`].
    #[must_use]
    pub fn hold(&self) -> Duration {
        self.hold
    }

    /// Returns the interval between JOINs while gathering.
    #[must_use]
    pub fn join(&self) -> Duration {
        self.join
    }

    /// Returns the time after which silent nodes are declared failed while gathering.
    #[must_use]
    pub fn consensus(&self) -> Duration {
        self.consensus
    }

    /// Returns the delay before merge detection on an idle ring.
    #[must_use]
    pub fn merge(&self) -> Duration {
        self.merge
    }

    /// Returns the interval between a transport's checks of the local interface while the node is
    /// alone.
    #[must_use]
    pub fn downcheck(&self) -> Duration {
        self.downcheck
    }

    /// Returns the settings of early failure detection.
    #[must_use]
    pub fn detection(&self) -> &Detection {
        &self.detection
    }

    /// Returns the operator's choice of the mode.
    #[must_use]
    pub fn failure_detection(&self) -> FailureDetection {
        self.failure_detection
    }

    /// Returns the reason why a node with this configuration is patient, whatever runs on it;
    /// `None` if the node may be fast.
    #[must_use]
    pub fn patience(&self) -> Option<Cause> {
        self.patience
    }

    /// Returns the timers that apply in a patient ring, in which no member is suspected early. The
    /// limit on the token's hold time stays.
    #[must_use]
    pub fn patient(&self) -> Self {
        let detection = Detection {
            hold_limit: self.detection.hold_limit,
            ..Detection::OFF
        };
        Self {
            detection,
            ..self.clone()
        }
    }

    /// Returns the timers that apply in a mode.
    #[must_use]
    pub fn in_mode(&self, mode: Mode) -> Self {
        if mode.is_patient() {
            self.patient()
        } else {
            self.clone()
        }
    }

    /// Returns the longest time for which a whole host may stand still or be cut off without losing
    /// its place. A slow ring allows more. Without early detection, the token may just have been
    /// due when the pause began.
    #[must_use]
    pub fn pause_survived(&self) -> Duration {
        match (self.detection.unreachable, self.suspect_timeout()) {
            (_, None) => self.outage().saturating_sub(self.hold),
            (Duration::ZERO, _) => self.outage().saturating_sub(self.hold_time()),
            (unreachable, _) => unreachable,
        }
    }

    /// Returns the timing with which the ring behaves like corosync, for simulations: no early
    /// detection, no bursts, no sender lease, and no advertised mode.
    #[must_use]
    pub fn as_corosync(self) -> Self {
        Self {
            burst_max: 0,
            has_sender_lease: false,
            resends_unpaced: u32::MAX,
            // This stands for programs that keep sending, and so keep the token moving while a
            // message is missing.
            holds_while_missing: 0,
            packet_min: usize::MAX,
            visits_to_install: 0,
            repeats_join_in_commit: false,
            candidates_per_step: usize::MAX,
            detection: Detection::OFF,
            failure_detection: FailureDetection::Auto,
            patience: Some(Cause::Corosync),
            ..self
        }
    }

    /// Returns true if this timing is the result of [`Timing::as_corosync`].
    pub(crate) fn simulates_corosync(&self) -> bool {
        self.patience == Some(Cause::Corosync)
    }

    /// Makes each ring count its messages, tokens and changes of the sender lease from `origin`
    /// instead of 0, so that tests reach the counters' wrap. All nodes need the same value.
    #[doc(hidden)]
    #[must_use]
    pub fn with_seq_origin(mut self, origin: u32) -> Self {
        self.seq_origin = origin;
        self
    }

    /// Returns how long a representative with these timers really holds the token of an idle ring:
    /// `hold`, or the hold limit if that is shorter.
    #[must_use]
    pub fn hold_time(&self) -> Duration {
        match self.detection.hold_limit {
            Duration::ZERO => self.hold,
            limit => self.hold.min(limit),
        }
    }

    /// Returns the retransmission timeout of the token, not counting its hold time.
    pub(crate) fn retransmit(&self) -> Duration {
        match self.detection.hold_limit {
            Duration::ZERO => self.token_retransmit,
            limit => self.token_retransmit.min(limit / 4),
        }
    }

    /// Returns the token loss timeout, given the longest recent rotation.
    pub(crate) fn token_loss_timeout(&self, longest: Duration) -> Duration {
        match self.detection.silence {
            Duration::ZERO => self.token,
            silence => self.token.min(silence.max(longest * 3 / 2)),
        }
    }

    /// Returns how long to wait for silent suspects if other nodes answer.
    pub(crate) fn suspect_timeout(&self) -> Option<Duration> {
        let suspect_timeout = self.detection.suspect_timeout;
        let three_joins = (self.join + self.send_join) * 3;
        (!suspect_timeout.is_zero()).then(|| suspect_timeout.max(three_joins))
    }

    /// Returns how long the token of an idle ring may be absent before it is declared lost, if
    /// recent rotations were short.
    #[must_use]
    pub fn silence(&self) -> Duration {
        (self.token_loss_timeout(Duration::ZERO) + self.hold_time()).min(self.token)
    }

    /// Returns how long a ring has no token after a silent member failure, if the other members
    /// hear each other.
    #[must_use]
    pub fn outage(&self) -> Duration {
        let suspect_timeout = self.suspect_timeout().unwrap_or(self.consensus);
        self.silence() + suspect_timeout.min(self.consensus)
    }
}

/// Returns the reason why these keys make a node patient. An operator who sets a timeout relies on
/// that timeout, so by default it switches early detection off.
fn patience(keys: &TimingKeys) -> Option<Cause> {
    let is_set = |key: Option<u32>| key.is_some_and(|value| value != 0);
    let has_timers =
        is_set(keys.token) || is_set(keys.consensus) || keys.token_coefficient.is_some();
    match keys.failure_detection {
        FailureDetection::Auto => has_timers.then_some(Cause::Timers),
        FailureDetection::Patient => Some(Cause::Chosen),
        FailureDetection::Fast => None,
    }
}

/// Returns the settings of early detection. `written` is the configured token timeout or its
/// default, and `token` includes the addition for the number of nodes. Both are in milliseconds.
fn detection(keys: &TimingKeys, written: u32, token: u32) -> Detection {
    let ms = |value: u32| Duration::from_millis(u64::from(value));
    let silence = written.max(SILENCE_CAP_MIN).min(token / 20 * 11);
    Detection {
        refused: keys.detect_refused == Some(true),
        unplugged: keys.detect_unplugged == Some(true),
        unreachable: ms(keys.detect_unreachable.unwrap_or_default()),
        silence: ms(keys.detect_silence.unwrap_or(silence)),
        suspect_timeout: ms(keys.detect_suspect_timeout.unwrap_or_default()),
        hold_limit: ms(keys.detect_pulse.unwrap_or_default()),
    }
}

/// Checks triples of a key, its value and its minimum.
fn check_minimums(values: &[(&'static str, u32, u32)]) -> Result<(), TimingError> {
    match values.iter().find(|(_, value, min)| value < min) {
        Some(&(key, value, min)) => Err(TimingError {
            key,
            value,
            rule: TimingRule::AtLeast(min),
        }),
        None => Ok(()),
    }
}

/// Checks the `detect_` keys. Zero disables them; values below corosync's shortest timer would only
/// add load.
fn check_detection(keys: &TimingKeys) -> Result<(), TimingError> {
    let written = |key: Option<u32>| key.filter(|&value| value != 0).unwrap_or(u32::MAX);
    check_minimums(&[
        (
            "detect_unreachable",
            written(keys.detect_unreachable),
            TIMER_MIN,
        ),
        ("detect_silence", written(keys.detect_silence), TIMER_MIN),
        (
            "detect_suspect_timeout",
            written(keys.detect_suspect_timeout),
            TIMER_MIN,
        ),
        ("detect_pulse", written(keys.detect_pulse), TIMER_MIN),
    ])
}

fn check_relations(consensus: u32, join: u32, token_warning: u32) -> Result<(), TimingError> {
    if consensus < join {
        return Err(TimingError {
            key: "consensus",
            value: consensus,
            rule: TimingRule::AtLeastJoin(join),
        });
    }
    if token_warning > 100 {
        return Err(TimingError {
            key: "token_warning",
            value: token_warning,
            rule: TimingRule::AtMost(100),
        });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(nodes: usize) -> [u128; 4] {
        let t = Timing::new(nodes);
        [t.token, t.token_retransmit, t.hold, t.consensus].map(|d| d.as_millis())
    }

    #[test]
    fn defaults_match_corosync() {
        assert_eq!(ms(1), [3000, 714, 561, 3600]);
        assert_eq!(ms(2), [3000, 714, 561, 3600]);
        assert_eq!(ms(3), [3650, 869, 685, 4380]);
        assert_eq!(ms(4), [4300, 1023, 808, 5160]);
        assert_eq!(ms(5), [4950, 1178, 932, 5940]);
        assert_eq!(ms(8), [6900, 1642, 1303, 8280]);
        assert_eq!(ms(16), [12100, 2880, 2294, 14520]);
    }

    #[test]
    fn values_below_the_minimum_are_refused_by_name() {
        let keys = TimingKeys {
            token: Some(100),
            ..TimingKeys::default()
        };
        let error = Timing::resolve(&keys, 2).unwrap_err();
        assert_eq!((error.key, error.value), ("token_retransmit", 23));
        let keys = TimingKeys {
            consensus: Some(40),
            ..TimingKeys::default()
        };
        assert_eq!(
            Timing::resolve(&keys, 2).unwrap_err().rule,
            TimingRule::AtLeastJoin(50)
        );
    }

    #[test]
    fn zero_means_the_default() {
        let keys = TimingKeys {
            token: Some(0),
            ..TimingKeys::default()
        };
        assert_eq!(Timing::resolve(&keys, 3).unwrap(), Timing::new(3));
        let keys = TimingKeys {
            token: Some(500),
            token_coefficient: Some(0),
            ..TimingKeys::default()
        };
        let t = Timing::resolve(&keys, 3).unwrap();
        assert_eq!(
            [t.token_retransmit, t.hold, t.consensus].map(|d| d.as_millis()),
            [119, 85, 600]
        );
    }
}
