//! The settings of a [`Replica`](crate::Replica): its first voters, its limits on memory, and how
//! its first start is decided.

use alloc::collections::BTreeSet;
use core::time::Duration;

use crate::format::message::Consent;
use crate::founding::Creation;

/// Reports don't wait for comparisons that are rarer than this. A voter counts as unhealthy if an
/// entry isn't reported as stored within 2 s.
const REPORT_PAUSE_MAX: Duration = Duration::from_secs(1);
/// Reports only wait for a comparison while they cover fewer commands or entries than this.
pub(crate) const FEW_UNREPORTED: u64 = 16;

/// The settings of a replica.
///
/// ```
/// use ringwright_replica::Config;
///
/// // Node 1 of three. The last argument is a random number.
/// let config = Config::new(1, [1, 2, 3], 0x5eed).with_log_bytes(1 << 20);
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct Config {
    /// This node's id.
    pub(crate) me: u32,
    /// The voters at the first start.
    pub(crate) voters: BTreeSet<u32>,
    /// The source of all random numbers.
    pub(crate) seed: u64,
    /// See [`Config::with_name`].
    pub(crate) channel: u64,
    /// See [`Config::with_timeout`].
    pub(crate) timeout: Duration,
    /// See [`Config::with_log_bytes`].
    pub(crate) log_bytes: usize,
    /// See [`Config::with_lease`].
    pub(crate) lease: Duration,
    /// See [`Config::with_read_leases`].
    pub(crate) uses_read_leases: bool,
    /// See [`Config::with_buffer_bytes`].
    pub(crate) buffer_bytes: usize,
    /// See [`Config::with_part_bytes`].
    pub(crate) part_bytes: usize,
    /// See [`Config::with_version`].
    pub(crate) version: u32,
    /// See [`Config::with_volatile_log`].
    pub(crate) is_volatile: bool,
    /// See [`Config::with_own_store`].
    pub(crate) has_own_store: bool,
    /// See [`Config::with_commands`].
    pub(crate) commands: Option<u64>,
    /// See [`Config::with_stored`].
    pub(crate) stored: u64,
    /// See [`Config::with_time_of_day`].
    pub(crate) since_1970: Duration,
    /// See [`Config::with_comparisons`].
    pub(crate) comparison_pause: Option<Duration>,
    /// See [`Config::with_time`].
    pub(crate) time: Duration,
    /// See [`Config::with_consent`].
    pub(crate) consent: Consent,
    /// See [`Config::with_recorded_creation`].
    pub(crate) needs_creation: bool,
    /// The record of the creation, once the caller has one.
    pub(crate) creation: Option<Creation>,
}

impl Config {
    /// Creates the settings of node `me`. `seed` is a random number, unique to this process.
    ///
    /// `voters` are the nodes of which a majority must store a command at the first start, the same
    /// on all members. After that, the log decides: see
    /// [`Replica::follow_voters`](crate::Replica::follow_voters).
    pub fn new(me: u32, voters: impl IntoIterator<Item = u32>, seed: u64) -> Self {
        Self {
            me,
            voters: voters.into_iter().collect(),
            seed,
            channel: 0,
            timeout: Duration::from_secs(5),
            log_bytes: 8 << 20,
            lease: Duration::from_millis(20),
            uses_read_leases: false,
            buffer_bytes: 6 << 20,
            part_bytes: 256 << 10,
            version: 0,
            is_volatile: false,
            has_own_store: false,
            commands: None,
            stored: 0,
            since_1970: Duration::ZERO,
            comparison_pause: None,
            time: Duration::ZERO,
            consent: Consent::Given,
            needs_creation: false,
            creation: None,
        }
    }

    /// Sets the replica's name. Its hash is the *channel* that tells the packets of a node's
    /// replicas apart. Default: channel 0.
    #[must_use]
    pub fn with_name(mut self, name: &str) -> Self {
        self.channel = xxhash_rust::xxh3::xxh3_64(name.as_bytes());
        self
    }

    /// Sets how long the caller waits for a command. The limits for overload and for readiness
    /// follow from it. Default: 5 s.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Sets whether this member takes part in a first start;
    /// [`Replica::set_consent`](crate::Replica::set_consent) changes that. Default:
    /// [`Consent::Given`].
    #[must_use]
    pub fn with_consent(mut self, consent: Consent) -> Self {
        self.consent = consent;
        self
    }

    /// Declares that the caller keeps an agreed record of the replica's creation, so that a
    /// majority can create the replica. The caller records
    /// [`Replica::proposed_creation`](crate::Replica::proposed_creation), and passes the record to
    /// [`Replica::set_creation`](crate::Replica::set_creation) on all members. Default: no; the
    /// first start then needs all voters.
    #[must_use]
    pub fn with_recorded_creation(mut self, needs_creation: bool) -> Self {
        self.needs_creation = needs_creation;
        self
    }

    /// Sets how many bytes of applied commands the log keeps until a snapshot replaces them, or a
    /// fifth of the last snapshot if that is more. Commands that are sent together count 128 bytes
    /// more than their length. Default: 8 MiB.
    #[must_use]
    pub fn with_log_bytes(mut self, bytes: usize) -> Self {
        self.log_bytes = bytes;
        self
    }

    /// Sets whether this member asks for read leases, under which it answers reads from its own
    /// copy. Its reads are then only linearizable while its clock keeps running, at a rate within a
    /// tenth of the other clocks. Members may differ in this setting. Default: no; each read then
    /// asks a majority, and relies on no clock.
    #[must_use]
    pub fn with_read_leases(mut self, uses_read_leases: bool) -> Self {
        self.uses_read_leases = uses_read_leases;
        self
    }

    /// Sets how long a [read lease](Config::with_read_leases) lasts after a majority has confirmed
    /// the term. Its holder can delay each command by this much, and a new sequencer waits for as
    /// long. Must be the same on all members. Default: 20 ms.
    #[must_use]
    pub fn with_lease(mut self, lease: Duration) -> Self {
        self.lease = lease;
        self
    }

    /// Sets how many bytes of entries may wait for the disk. As many bytes again may wait in memory
    /// behind those. A replica whose disk falls further behind drops committed entries, and fetches
    /// them later. The sequencer also keeps this many bytes for each follower whose link is behind,
    /// and each member keeps as many of the entries that its snapshot has replaced. Default: 6 MiB.
    #[must_use]
    pub fn with_buffer_bytes(mut self, bytes: usize) -> Self {
        self.buffer_bytes = bytes;
        self
    }

    /// Sets how many bytes of a snapshot or of archived entries are read or written at a time.
    /// Default: 256 KiB.
    #[must_use]
    pub fn with_part_bytes(mut self, bytes: usize) -> Self {
        self.part_bytes = bytes.max(1);
        self
    }

    /// Sets the newest version of the state that this program can run. It [comes into
    /// force](crate::Status::version) once all members have it. Default: 0.
    #[must_use]
    pub fn with_version(mut self, version: u32) -> Self {
        self.version = version;
        self
    }

    /// Declares that logs are only in memory. If too few of them are left, all voters together go
    /// on from the most complete one, without an operator's decision. Default: no.
    #[must_use]
    pub fn with_volatile_log(mut self, is_volatile: bool) -> Self {
        self.is_volatile = is_volatile;
        self
    }

    /// Declares that the state is stored by itself, so a snapshot is only written when another
    /// replica needs it. Default: no.
    #[must_use]
    pub fn with_own_store(mut self, has_own_store: bool) -> Self {
        self.has_own_store = has_own_store;
        self
    }

    /// Sets the index of the last command in the initial state, if that state is restored. At the
    /// first start, the state with the highest index becomes the state of all replicas, and begins
    /// a new epoch. Default: `None`.
    #[must_use]
    pub fn with_commands(mut self, commands: Option<u64>) -> Self {
        self.commands = commands;
        self
    }

    /// Sets the index of the last command that the state's own store has at the start. Default: 0.
    #[must_use]
    pub fn with_stored(mut self, index: u64) -> Self {
        self.stored = index;
        self
    }

    /// Sets the time of day at the call of [`Replica::new`](crate::Replica::new), from which new
    /// epochs get their numbers. Default: zero.
    #[must_use]
    pub fn with_time_of_day(mut self, since_1970: Duration) -> Self {
        self.since_1970 = since_1970;
        self
    }

    /// Lets the members compare [digests of their states](crate::Output::Digest), with at least
    /// this pause between two regular comparisons. Default: `None`, which only compares replies.
    #[must_use]
    pub fn with_comparisons(mut self, pause: Option<Duration>) -> Self {
        self.comparison_pause = pause;
        self
    }

    /// Returns how long a report without news of trouble may wait for the next comparison, with
    /// which it then shares its datagrams. A comparison begins within one and a half pauses.
    pub(crate) fn report_patience(&self) -> Duration {
        let pause = self.comparison_pause.unwrap_or_default();
        pause.min(REPORT_PAUSE_MAX) * 8 / 5
    }

    /// Sets the agreed time that the initial state has already seen, as after a restore. Default:
    /// zero.
    #[must_use]
    pub fn with_time(mut self, time: Duration) -> Self {
        self.time = time;
        self
    }
}
