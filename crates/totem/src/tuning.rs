//! The tuning constants of the ring, its failure detector, knet's links and the leases of
//! addresses, each with its reason.
//!
//! A tuning constant is a choice: another value would also work, with another balance of speed,
//! traffic and false alarms. Three other kinds of number stay beside their code: facts about
//! corosync, libknet and IP; the bounds on memory and on work per input; and the defaults of
//! options, which are in `timing`.
//!
//! A factor that only one file uses may stay in that file. Never share a constant between two
//! meanings.

use core::time::Duration;

// Assumptions about machines and networks, which all layers share.

/// A deadline is this many times the delay that was measured, which covers a request, its answer
/// and their variation.
pub const MARGIN: u32 = 4;
/// This many consecutive losses of pings, MTU probes or bursts are rarely chance, so they count as
/// a property of the path.
pub const LOSSES_IN_A_ROW: u8 = 4;
/// This many answered pings prove that a path works. The number exceeds the bursts of five or ten
/// pings that rate limits usually allow.
pub const PROOF_PINGS: u32 = 16;
/// A healthy process may wait this long for the processor. A longer delay is a pause or a queue.
pub const SCHEDULING_DELAY: Duration = Duration::from_millis(10);
/// The initial interval between pings to a silent host or on a silent link. At 20 % loss in each
/// direction, twenty pings in a row go unanswered once in 10⁸ times. When knet has to send a packet
/// to every node, it also spaces those packets by this interval.
pub const PING_INTERVAL: Duration = Duration::from_millis(5);
/// The period of background work: testing whether a host answers pings, and advertising knet's
/// routes. A new packet filter or a new route may go unnoticed for this long.
pub const BACKGROUND_INTERVAL: Duration = Duration::from_secs(1);
/// The shortest time between two routine changes that other programs can see: a repeated log line,
/// or a new firewall rule.
pub const QUIET_INTERVAL: Duration = Duration::from_mins(1);
/// A ping gets this many times as long if it probably waits in a queue. The result, a second by
/// default, is about the longest queue of a home router.
pub const QUEUE_FACTOR: u32 = 10;
/// Up to this many nodes, every node can afford to talk to every other node at the full rate.
pub const SMALL_CLUSTER: usize = 16;
/// The number of token rotations that it takes to form a ring and synchronise its services, rounded
/// up. A lease that the members don't acknowledge directly has to outlast these rotations. A
/// quarantine lasts twice as many, so that the ring works for half of the time.
pub const CHANGE_ROTATIONS: u32 = 20;

// The failure detector.

/// An estimator's window is this many times as long as its longest sample, so that a short delay is
/// soon forgotten.
pub const WINDOW_PER_DELAY: u32 = 128;
/// The longest window of the estimators from which the duration of leases is computed. A minute
/// after the network was slow, leases are short again, and so are failovers.
pub const WINDOW_MAX: Duration = Duration::from_secs(30);
/// Stalls are rare, so their estimators have windows that are this many times as long.
pub const LONG_MEMORY: u32 = 10;
/// The longest of those windows. A longer memory mostly delays failovers, since the lengths of
/// stalls hardly repeat.
pub const LONG_WINDOW_MAX: Duration = Duration::from_secs(90);
/// A timer that fires this late counts as a single pause of the process. Only a repetition shows
/// that the host is overloaded.
pub const PAUSE_MIN: Duration = Duration::from_millis(400);
/// A node that misses most members, but hears some, waits this many times as long for them.
/// Lifeguard has the same limit.
pub const DOUBT_FACTOR: u32 = 8;
/// Each node pings the hosts of this many of its successors in the ring, and the host of its
/// predecessor. That is few enough to stay below a host's ICMP rate limit, and enough that a host
/// rarely fails together with all nodes that ping it.
pub const SUCCESSORS: usize = 3;
/// A wait doubles at most this often. corosync's own timeouts are reached before that on all but
/// the largest rings.
pub const DOUBLINGS_MAX: u32 = 6;
/// The least time for which knet checks the report of a closed port, since anybody can forge such a
/// report.
pub const REFUSAL_CHECK: Duration = Duration::from_millis(25);

// JOINs in large rings.

/// Once all candidates agree, only one repetition of a JOIN in this many goes to all nodes. More
/// JOINs would fill the queues in front of the commit token.
pub const AGREED_FACTOR: u32 = 4;
/// Changes of the lists are sent at most this often between two repetitions of a JOIN, so that one
/// JOIN carries many changes.
pub const CHANGES_MAX: u32 = 8;

// Flow control.

/// How long a node that is sending delays the token, so that one rotation acknowledges many
/// messages.
pub const TOKEN_DELAY: Duration = Duration::from_millis(4);
/// A sender keeps the sender lease once no other node had anything to send at this many token
/// visits in a row. A single such visit is often chance.
pub const UNCONTENDED_VISITS: u32 = 2;
/// Bursts and packets grow by this fraction at each visit, so that an overflow of a queue loses few
/// datagrams.
pub const GROWTH_DIVISOR: u32 = 8;
/// Without a loss, a sender knows after this many visits that all members have a packet. With the
/// default `miss_count_const`, no packet has been resent by then.
pub const VISITS_TO_CONFIRM: u32 = 5;
/// A datagram that was lost by chance has been replaced after this many visits. If it is still
/// missing, a queue is too short.
pub const VISITS_TO_REPAIR: u32 = 12;
/// A rotation may always carry this many bytes, and so may the first rotation of a ring. They take
/// 65 ms at 2 Mbit/s.
pub const ROTATION_BYTES_MIN: usize = 16 << 10;
/// The longest time that a link is assumed to need for one byte, which corresponds to 500 kbit/s.
/// Any further delay counts as latency, so a narrower link is given more than it can carry. An
/// uplink that several paths share needs that rate for each path.
pub const BYTE_TIME_MAX: Duration = Duration::from_micros(16);
/// Under steady load, a latency that has grown looks like a narrow link. So the base latency is
/// measured again after this many rotations in a row that were slow although they carried few bytes
/// (Cardwell and others, "BBR", 2016).
pub const PROBE_AFTER: u32 = 8;
/// Such a measurement is repeated after this many rotations, which costs an eighth of the
/// throughput.
pub const PROBE_PERIOD: u32 = 32;
/// No token is resent sooner than this, because timers are only exact to a millisecond.
pub const RETRANSMIT_MIN: Duration = Duration::from_millis(2);
/// A token that is resent keeps only this many of its retransmission requests, so that it stays
/// short enough for a path that delays long datagrams.
pub const REQUESTS_RESENT: usize = 8;

// knet's links.

/// The ping interval of a busy link to a node that also has another link. After this much silence,
/// messages are sent on the other link as well. A failed link then costs less than a JOIN interval.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// The ping interval that replaces [`CHECK_INTERVAL`] if the link carries little more than an idle
/// ring's token. The ping leaves together with the next token, which saves a wakeup.
pub const IDLE_CHECK_INTERVAL: Duration = Duration::from_millis(350);
/// A link counts as busy if it carries this many messages between two pings. An idle ring sends
/// fewer within [`IDLE_CHECK_INTERVAL`].
pub const BUSY_MESSAGES: u32 = 4;
/// After this much silence on all links to a node, messages are also relayed through another
/// member. It is longer than [`CHECK_INTERVAL`], since a busy node is silent as well.
pub const RELAY_AFTER_SILENCE: Duration = Duration::from_millis(100);
/// The interval of exchanges on which no message waits yet: the pings of a link that is coming up,
/// MTU probes, and in a large cluster each node's turn to advertise a changed route. It equals
/// corosync's JOIN interval.
pub const SETUP_INTERVAL: Duration = Duration::from_millis(50);
/// The least time between two checks that a path still carries its MTU. It grows to the link's ping
/// timeout, which is half of `token`.
pub const MTU_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// A node without a cluster follows the cluster of most of its peers. A peer counts until it has
/// been silent for this long, which is longer than a restart takes.
pub const ADOPTION_TIME: Duration = Duration::from_secs(10);
/// If the reassembly buffers are full, an incomplete message is usually evicted once this many
/// later messages have begun to arrive.
pub const REASSEMBLY_EVICTION_AGE: u64 = 8;
/// If a message has at least this many fragments, the receiver combines fragments from different
/// retransmissions of it. Shorter messages soon arrive whole.
pub const FRAGMENTS_MIN: usize = 4;
/// The retransmissions of a long message get a new number after this many copies. A receiver that
/// has dropped the message needs a new number, while a receiver behind a short queue needs many
/// copies with the same number.
pub const COPIES_MIN: u16 = 32;

// Leases of addresses.

/// The largest error of the clocks and timers of the executor, which adds and removes addresses on
/// the host. Clock drift comes on top.
pub const TIMER_ERROR_MAX: Duration = Duration::from_millis(50);
/// The largest number of times that a holder asks the members to acknowledge its lease, within one
/// lease duration. Each request costs a datagram to and from every member.
pub const ACK_REQUESTS_MAX: u32 = 8;
/// A holder asks for acknowledgements while at least this much of its lease is left. The lease then
/// outlasts a round trip that suddenly takes a third of a second, as when traffic moves to a spare
/// route. Evidence from an idle token is too old to bridge such a delay.
pub const LEASE_RESERVE: Duration = Duration::from_millis(370);
/// A slow network lengthens a lease by at most this much beyond the lease of a patient ring. A
/// successor that knows nothing about the holder has to wait for that longest lease.
pub const LEASE_EXTENSION_MAX: Duration = Duration::from_secs(2);
