//! The last stage of parsing: the consistency checks that corosync makes after it has read the
//! whole file.
//!
//! Each check is one function, and the tables in this module say when it runs. They decide whether
//! a single node starts; advice about a whole cluster belongs in `lint/rules`.

mod logging;
mod nodelist;
mod obsolete;
mod quorum;
mod transport;
mod words;

pub(crate) use nodelist::check_same_family;
pub use quorum::QUORUM_CONFLICT;
pub(crate) use quorum::is_two_node_disabled;

use crate::Config;
use crate::diagnostic::Report;

type Check = fn(&Config, &mut Report);

/// The checks that run for every file, ordered by subject.
const ALWAYS: &[Check] = &[
    words::last_word,
    transport::check_version,
    transport::check_timing,
    nodelist::check_present,
    nodelist::check_addresses,
    nodelist::duplicate_ids,
    quorum::check_options,
    quorum::warn_of_two_node_splits,
    logging::check_logfile,
    obsolete::check_bindnetaddr,
    obsolete::members,
];

/// The checks that only run if `transport` is valid, because their results depend on it.
const BY_TRANSPORT: &[Check] = &[
    transport::check_links,
    transport::unused_links,
    transport::multicast_only,
    transport::knet_only,
    transport::check_crypto,
    transport::check_multicast_group,
    nodelist::same_links,
    nodelist::check_address_family,
    nodelist::check_ids,
    obsolete::check_broadcast,
];

/// The checks that run again after host names have been resolved, because they depend on addresses.
const RESOLVED: &[Check] = &[
    nodelist::resolved_family,
    nodelist::check_ids,
    nodelist::duplicate_ids,
];

pub(crate) fn run(config: &Config, report: &mut Report) {
    for check in ALWAYS {
        check(config, report);
    }
    for check in BY_TRANSPORT.iter().filter(|_| transport::is_known(config)) {
        check(config, report);
    }
}

pub(crate) fn run_resolved(config: &Config, report: &mut Report) {
    for check in RESOLVED {
        check(config, report);
    }
}
