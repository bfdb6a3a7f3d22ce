//! Helpers for this crate's tests.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::process::Command;
use std::time::Duration;

use ringwright_node::unstable::manager::resource::{Action, AttemptId, Operation};
use ringwright_runtime::linux::Interfaces;
use tokio::sync::watch::Receiver;
use tokio::time::timeout;

pub(crate) use ringwright_testbed::alone::{Lan, PeerHost, inside, ip};

/// Time limit of a test; only reached if something is broken.
pub(crate) const TIME_LIMIT: Duration = Duration::from_mins(1);

/// Returns the addresses of an interface as printed by `ip -j`.
pub(crate) fn addresses(link: &str) -> Vec<serde_json::Value> {
    let output = Command::new("ip")
        .args(["-j", "address", "show", "dev", link])
        .output();
    let links: serde_json::Value = serde_json::from_slice(&output.unwrap().stdout).unwrap();
    let entries = links[0]["addr_info"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    // Older versions print empty objects for filtered entries.
    entries
        .into_iter()
        .filter(|entry| entry.get("local").is_some())
        .collect()
}

/// Returns the entry of one address.
pub(crate) fn entry(link: &str, ip: &str) -> Option<serde_json::Value> {
    addresses(link)
        .into_iter()
        .find(|entry| entry["local"] == ip)
}

/// Waits until the address has this state.
pub(crate) async fn until(tables: &mut Receiver<Interfaces>, address: IpAddr, state: &str) {
    let wait = tables.wait_for(|table| table.state(address).to_string() == state);
    let Ok(told) = timeout(TIME_LIMIT, wait).await else {
        panic!("the address never became: {state}");
    };
    told.unwrap();
}

/// Builds an action of an agent that isn't a clone, with parameters from a text like
/// `name=value name=value`.
pub(crate) fn action(agent: &str, operation: Operation, parameters: &str) -> Action {
    let pairs = parameters.split_whitespace().map(|pair| {
        let (name, value) = pair.split_once('=').unwrap();
        (name.to_owned(), value.to_owned())
    });
    Action {
        attempt: AttemptId(1),
        resource: "R".into(),
        agent: agent.parse().unwrap(),
        operation,
        interval: Duration::ZERO,
        timeout: TIME_LIMIT,
        parameters: pairs.collect(),
        meta: BTreeMap::new(),
        lease: None,
    }
}

/// Returns true if `exit-codes.md` contains these lines verbatim.
pub(crate) fn documented(lines: &str) -> bool {
    include_str!("../exit-codes.md").contains(lines)
}
