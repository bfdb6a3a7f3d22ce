//! The cluster options that the manager needs after every input. They are parsed once, when a
//! [`StoredCib`](super::stored_cib::StoredCib) is created.

use core::time::Duration;

use ringwright_scheduler::cib::Cib;
use ringwright_scheduler::cib::options::{ACCEPT_TWO_HOLDERS, LEASE};
use ringwright_scheduler::cib::primitive::has_device;
use ringwright_scheduler::cib::value::{Strictness, parse_bool, parse_duration};

/// The parsed values of frequently used cluster options.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the options are independent")]
pub(crate) struct FrequentOptions {
    /// False if `ringwright-lease` is set to false.
    pub(super) has_leases: bool,
    /// The length that `ringwright-lease` sets; `None` if leases are off, or if the members choose
    /// the length.
    pub(crate) lease: Option<Duration>,
    /// True if `no-quorum-policy` is `ignore`.
    pub(crate) ignores_quorum: bool,
    /// The value of `ringwright-accept-two-holders`.
    pub(crate) accepts_two_holders: bool,
    /// True if fencing is enabled, and a fence device is configured.
    pub(crate) has_fence_device: bool,
    /// The value of `maintenance-mode`.
    pub(super) is_in_maintenance: bool,
    /// The value of `stonith-enabled`.
    pub(super) is_fencing_enabled: bool,
    /// The value of `stonith-watchdog-timeout`; zero if watchdogs don't fence.
    pub(super) watchdog_timeout: Duration,
}

impl FrequentOptions {
    pub(super) fn new(cib: &Cib) -> Self {
        let lease = cib.option(LEASE);
        let switch = lease.and_then(parse_bool);
        let is_fencing_enabled = cib.setting("stonith-enabled").is_on();
        Self {
            has_leases: switch != Some(false),
            lease: lease
                .filter(|_| switch.is_none())
                .and_then(|text| parse_duration(text, Strictness::Lenient)),
            ignores_quorum: cib.option("no-quorum-policy") == Some("ignore"),
            is_in_maintenance: cib.setting("maintenance-mode").is_on(),
            accepts_two_holders: cib.setting(ACCEPT_TWO_HOLDERS).is_on(),
            has_fence_device: is_fencing_enabled && has_device(cib),
            is_fencing_enabled,
            watchdog_timeout: cib.setting("stonith-watchdog-timeout").time(),
        }
    }
}
