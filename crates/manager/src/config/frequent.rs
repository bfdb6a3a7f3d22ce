//! The cluster options that are needed after every input, and so are parsed only once.

use core::time::Duration;

use ringwright_cib::Cib;
use ringwright_cib::options::LEASE;
use ringwright_cib::value::{Strictness, parse_bool, parse_duration};

#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the options are independent")]
pub(crate) struct FrequentOptions {
    pub(super) has_leases: bool,
    /// `None` if leases are off, or the members choose their length.
    pub(crate) lease: Option<Duration>,
    pub(crate) ignores_quorum: bool,
    pub(super) is_in_maintenance: bool,
    pub(super) fences: bool,
    pub(super) watchdog_timeout: Duration,
}

impl FrequentOptions {
    pub(super) fn new(cib: &Cib) -> Self {
        let lease = cib.option(LEASE);
        let switch = lease.and_then(parse_bool);
        Self {
            has_leases: switch != Some(false),
            lease: lease
                .filter(|_| switch.is_none())
                .and_then(|text| parse_duration(text, Strictness::Lenient)),
            ignores_quorum: cib.option("no-quorum-policy") == Some("ignore"),
            is_in_maintenance: cib.setting("maintenance-mode").is_on(),
            fences: cib.setting("stonith-enabled").is_on(),
            watchdog_timeout: cib.setting("stonith-watchdog-timeout").time(),
        }
    }
}
