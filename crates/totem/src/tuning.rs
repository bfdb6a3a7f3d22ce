//! The tuning constants of the ring, its failure detector, knet's links and the leases of addresses, each with its reason.
//!
//! A tuning constant is a choice: another value would also work, with another balance of speed, traffic and false alarms. Three other
//! kinds of number stay beside their code: facts about corosync, libknet and IP; the bounds on memory and on work per input; and the
//! defaults of options, which are in `timing`.
//!
//! The table is limited to 45 constants. Before you add a constant, look for an existing constant with the same meaning.

use core::time::Duration;

// Assumptions about machines and networks, which all layers share.

/// A deadline is this many times the delay that was measured, which covers a request, its answer and their variation. Likewise, a
/// measured load is only extrapolated this far.
pub const MARGIN: u32 = 4;
/// A request is repeated this often within its deadline, so that losses alone don't make it fail: a JOIN within `consensus`, a lost
/// ping of knet within the ping interval, and a renewal within its lease.
pub const REPEATS: u32 = 16;
/// So many pings, MTU probes or bursts in a row are rarely lost by chance.
pub const LOSSES_IN_A_ROW: u8 = 4;
/// So many answered pings prove that a path works. They exceed the bursts of five or ten pings that rate limits usually allow.
pub const PROOF_PINGS: u32 = 16;
/// A healthy process may wait this long for the processor. A longer delay is a pause or a queue.
pub const SCHEDULING_DELAY: Duration = Duration::from_millis(10);
/// The first time between two pings to a silent host or on a silent link. At 20 % loss in each direction, twenty pings in a row go
/// unanswered once in 10⁸ times. Where knet has a packet for each node, it spaces these packets equally far apart.
pub const PING_INTERVAL: Duration = Duration::from_millis(5);
/// The period of work in the background: the trial of a host's pings, and the advertisement of knet's routes. It is how long a new
/// packet filter or a new route may go unnoticed.
pub const BACKGROUND_INTERVAL: Duration = Duration::from_secs(1);
/// The shortest time between two routine changes that other programs can see: a repeated log line, or a new firewall rule.
pub const QUIET_INTERVAL: Duration = Duration::from_mins(1);
/// A ping gets this many times as long if it probably waits in a queue. The result, a second by default, is about the longest queue
/// of a home router.
pub const QUEUE_FACTOR: u32 = 10;
/// Up to this many nodes, every node can afford to talk to every other node at the full rate.
pub const SMALL_CLUSTER: usize = 16;
/// The rotations of the token that it takes to form a ring and synchronise its services, rounded up. A lease without vouchers has to
/// outlast them. A quarantine lasts twice as many, so that the ring works for half of the time.
pub const CHANGE_ROTATIONS: u32 = 20;

// The failure detector.

/// An estimator's window is this many times as long as its longest sample, so that a short delay is soon forgotten.
pub const WINDOW_PER_DELAY: u32 = 128;
/// The longest window of the estimators that leases follow, so that a failover is quick again a minute after a slow spell.
pub const WINDOW_MAX: Duration = Duration::from_secs(30);
/// Stalls are rare, so their estimators have windows that are this many times as long: five minutes at most.
pub const LONG_MEMORY: u32 = 10;
/// A process that is this late once was paused. Only a repetition shows that its host is busy.
pub const PAUSE_MIN: Duration = Duration::from_millis(400);
/// A node that misses most members, but hears some, waits this many times as long for them. Lifeguard has the same limit.
pub const DOUBT_FACTOR: u32 = 8;
/// The number of following members that a node watches, besides the one before it. So few askers don't exceed a host's rate
/// limit, and all of a host's watchers are rarely lost with it.
pub const SUCCESSORS: usize = 3;
/// A wait doubles at most this often. corosync's own timeouts are reached before that on all but the largest rings.
pub const DOUBLINGS_MAX: u32 = 6;
/// The least time for which knet checks the report of a closed port, since anybody can forge such a report.
pub const REFUSAL_CHECK: Duration = Duration::from_millis(25);

// JOINs in large rings.

/// Once all have agreed, only one repetition of a JOIN in this many goes to all nodes. The rest would bury the commit token.
pub const AGREED_FACTOR: u32 = 4;
/// Changes of the lists are sent at most this often between two repetitions of a JOIN, so that one JOIN carries many changes.
pub const CHANGES_MAX: u32 = 8;

// Flow control.

/// How long a node that is sending keeps the token waiting, so that one rotation confirms many messages.
pub const LINGER: Duration = Duration::from_millis(4);
/// A sender keeps the floor once no other node had anything to send at this many visits in a row. One calm visit is often chance.
pub const CALM_VISITS: u32 = 2;
/// Bursts and packets grow by this fraction at each visit, so that an overflow of a queue loses few datagrams.
pub const GROWTH_DIVISOR: u32 = 8;
/// Without a loss, a sender knows after this many visits that all members have a packet. With the default `miss_count_const`, no
/// packet has been resent by then.
pub const VISITS_TO_CONFIRM: u32 = 5;
/// A datagram that was lost by chance has been replaced after this many visits. If it is still missing, a queue is too short.
pub const VISITS_TO_REPAIR: u32 = 12;
/// A rotation may always carry this many bytes, and so may the first rotation of a ring. They take 65 ms at 2 Mbit/s.
pub const ROTATION_BYTES_MIN: usize = 16 << 10;
/// No link is expected to be narrower than 500 kbit/s. Any further delay counts as distance, so a narrower link is given more than
/// it can carry. An uplink that several paths share needs that rate for each path.
pub const BYTE_TIME_MAX: Duration = Duration::from_micros(16);
/// Under steady load, a distance that has grown looks like a narrow link. So the distance is measured anew once few bytes seem to
/// have slowed this many rotations in a row (Cardwell and others, "BBR", 2016).
pub const PROBE_AFTER: u32 = 8;
/// Such a measurement is repeated after this many rotations, which costs an eighth of the throughput.
pub const PROBE_PERIOD: u32 = 32;
/// A token that is resent keeps this many of its requests, so that it passes a path which holds up long datagrams.
pub const REQUESTS_RESENT: usize = 8;

// knet's links.

/// The ping interval of a busy link that has an alternative, and the silence after which messages also take the alternative. A
/// failed link then costs less than a JOIN interval.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// The ping interval of such a link if it carries little more than an idle ring's token. The ping leaves with the next token, which
/// saves a wakeup.
pub const IDLE_CHECK_INTERVAL: Duration = Duration::from_millis(350);
/// So many messages between two pings make a link busy. An idle ring sends fewer within [`IDLE_CHECK_INTERVAL`].
pub const BUSY_MESSAGES: u32 = 4;
/// The silence on all links after which messages also take a detour over another member. It is longer than [`CHECK_INTERVAL`], since
/// a busy node is silent as well.
pub const DETOUR_SILENCE: Duration = Duration::from_millis(100);
/// The pace of exchanges on which no message waits yet: the pings of a link that is coming up, MTU probes, and in a large cluster
/// each node's turn to advertise a change. It is corosync's JOIN interval.
pub const SETUP_INTERVAL: Duration = Duration::from_millis(50);
/// The time between two checks that a path still carries its MTU. It is shorter than the default `token`.
pub const MTU_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// A node without a cluster belongs to the first cluster that answers it, until that cluster has been silent for this long. A
/// restart of its members takes less.
pub const ADOPTION_TIME: Duration = Duration::from_secs(10);
/// If the buffers for reassembly are full, most messages give way once this many later messages have begun to arrive.
pub const REASSEMBLY_PATIENCE: u64 = 8;
/// The fragments of retransmissions add up if a message has at least this many fragments. Shorter messages soon arrive whole.
pub const FRAGMENTS_MIN: usize = 4;
/// The retransmissions of a long message get a new number after this many copies. A receiver that has dropped the message needs a
/// new number, while a receiver behind a short queue needs many copies with the same number.
pub const COPIES_MIN: u16 = 32;

// Leases of addresses.

/// The largest error of an executor's clocks and timers, besides drift.
pub const GRAIN: Duration = Duration::from_millis(50);
/// The most requests for vouchers per lease. Each request costs a datagram to and from every member.
pub const VOUCH_REQUESTS: u32 = 8;
/// A holder asks for vouchers while at least this much of its lease is left. The lease then outlasts a round trip that suddenly takes
/// a third of a second, as when traffic moves to a spare route. Evidence from an idle token is too old to bridge such a delay.
pub const LEASE_RESERVE: Duration = Duration::from_millis(370);
/// A slow network lengthens a lease by at most this much beyond the lease of a patient ring. A successor that knows nothing about
/// the holder has to wait for that longest lease.
pub const LEASE_EXTENSION_MAX: Duration = Duration::from_secs(2);
