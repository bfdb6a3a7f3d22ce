//! The tuning constants of failure detection, each with its reason.

use core::time::Duration;

/// A deadline is this many times the delay that was measured, which covers a request, its answer and their variation.
pub(crate) const MARGIN: u32 = 4;
/// An estimator's window is this many times as long as its longest sample, so that a short delay is soon forgotten.
pub(crate) const WINDOW_PER_DELAY: u32 = 128;
/// The longest window of the estimators that leases follow, so that a failover is quick again a minute after a slow spell.
pub(crate) const WINDOW_MAX: Duration = Duration::from_secs(30);
/// Stalls are rare, so their estimators have windows that are this many times as long: five minutes at most.
pub(crate) const LONG_MEMORY: u32 = 10;
/// A process that is this late once was paused. Only a repetition shows that its host is busy.
pub(crate) const PAUSE_MIN: Duration = Duration::from_millis(400);
/// A node that misses most members, but hears some, waits this many times as long for them. Lifeguard has the same limit.
pub(crate) const DOUBT_FACTOR: u32 = 8;
/// The first time between two pings to a silent host. At 20 % loss in each direction, twenty pings in a row go unanswered once in
/// 10⁸ times.
pub(crate) const PING_INTERVAL: Duration = Duration::from_millis(5);
/// The number of following members that a node watches, besides the one before it. So few askers don't exceed a host's rate
/// limit, and all of a host's watchers are rarely lost with it.
pub(crate) const SUCCESSORS: usize = 3;
/// The pings with which a host is first tried. Rate limits usually allow bursts of five or ten.
pub(crate) const TRIAL_BURST: u32 = 16;
/// The time between two trials of a host, which is how long a new packet filter may go unnoticed.
pub(crate) const TRIAL_PAUSE: Duration = Duration::from_secs(1);
/// A host gets this many times as long to answer pings if they probably wait in a queue. The result, a second by default, is
/// about the longest queue of a home router.
pub(crate) const QUEUE_FACTOR: u32 = 10;
/// A wait doubles at most this often. corosync's own timeouts are reached before that on all but the largest rings.
pub(crate) const DOUBLINGS_MAX: u32 = 6;
/// The shortest quarantine, in rotations. A ring needs about half as many to synchronise its services, and works in the rest.
pub(crate) const QUARANTINE_ROTATIONS: u32 = 32;
/// A JOIN is repeated at least this often within `consensus`, so that losses alone exclude no node.
pub(crate) const JOIN_REPEATS_MIN: u32 = 16;
/// Once all have agreed, only one repetition of a JOIN in this many goes to all nodes of a large ring. The rest would bury the
/// commit token.
pub(crate) const AGREED_FACTOR: u32 = 4;
