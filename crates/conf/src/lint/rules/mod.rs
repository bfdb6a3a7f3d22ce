//! The lint rules that examine a whole cluster, one per file.
//!
//! Each file has a constant `RULE` with the texts for the user, and a function `check` that
//! produces the findings. A rule only runs if it is listed in [`ALL`].

mod address_contested;
mod address_differs;
mod address_duplicate;
mod address_everywhere;
mod address_link_local;
mod address_loopback;
mod address_not_here;
mod address_read;
mod address_special;
mod address_unparsable;
mod cluster_name_differs;
mod config_differs;
mod config_version_differs;
mod consensus_short;
mod crypto_differs;
mod detection_fast;
mod detection_unused;
mod device_heuristics;
mod device_member;
mod device_refused;
mod device_votes;
mod even_votes;
mod expected_votes;
mod expected_votes_low;
mod group_differs;
mod heavy_node;
mod interface_abort;
mod interface_loss;
mod key_differs;
mod key_missing;
mod key_readable;
mod key_short;
mod knet_value;
mod last_man_standing;
mod link_networks;
mod link_priority;
mod links_one_network;
mod log_folder;
mod loopback_only;
mod name_differs;
mod name_duplicate;
mod name_loopback;
mod newer_changes;
mod newer_refuses;
mod no_fencing;
mod no_quorum;
mod no_votes;
mod nodeid_differs;
mod nodelist_differs;
mod not_listed;
mod ping_timers;
mod port_differs;
mod quorum_differs;
mod ringnumber;
mod tie_breaker_node;
mod timers_differ;
mod token_short;
mod transport_differs;
mod two_node;
mod two_node_start;
mod two_sides;
mod udpu;
mod unencrypted;
mod unresolved_address;

pub use device_refused::device_starts;

use super::cluster::ClusterConfigs;
use super::compare;
use super::fix::{self, Edit};
use super::rule::{Check, Finding, Findings, Rule};
use crate::{CorosyncVersion, Severity};

/// All rules, by subject: quorum, addresses, differences between files, timing, traffic.
pub(super) const ALL: &[Rule] = &[
    two_node::RULE,
    two_node_start::RULE,
    even_votes::RULE,
    expected_votes::RULE,
    expected_votes_low::RULE,
    heavy_node::RULE,
    tie_breaker_node::RULE,
    two_sides::RULE,
    last_man_standing::RULE,
    device_refused::RULE,
    device_votes::RULE,
    no_quorum::RULE,
    no_votes::RULE,
    no_fencing::RULE,
    not_listed::RULE,
    address_not_here::RULE,
    log_folder::RULE,
    address_unparsable::RULE,
    unresolved_address::RULE,
    address_read::RULE,
    address_link_local::RULE,
    address_loopback::RULE,
    loopback_only::RULE,
    name_loopback::RULE,
    address_everywhere::RULE,
    address_duplicate::RULE,
    name_duplicate::RULE,
    address_special::RULE,
    address_contested::RULE,
    links_one_network::RULE,
    link_networks::RULE,
    device_member::RULE,
    device_heuristics::RULE,
    link_priority::RULE,
    config_version_differs::RULE,
    nodelist_differs::RULE,
    nodeid_differs::RULE,
    address_differs::RULE,
    name_differs::RULE,
    port_differs::RULE,
    transport_differs::RULE,
    group_differs::RULE,
    crypto_differs::RULE,
    key_differs::RULE,
    timers_differ::RULE,
    cluster_name_differs::RULE,
    quorum_differs::RULE,
    config_differs::RULE,
    token_short::RULE,
    consensus_short::RULE,
    detection_fast::RULE,
    detection_unused::RULE,
    ping_timers::RULE,
    knet_value::RULE,
    interface_loss::RULE,
    interface_abort::RULE,
    ringnumber::RULE,
    key_missing::RULE,
    key_short::RULE,
    key_readable::RULE,
    unencrypted::RULE,
    udpu::RULE,
    newer_refuses::RULE,
    newer_changes::RULE,
];
