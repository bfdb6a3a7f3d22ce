//! Finds the nodes that no configured fence device can fence, so that `status` can warn before such
//! a node is lost.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use ringwright_scheduler::cib::Cib;

use super::super::device::{self, Device};
use super::topology::levels;
use crate::config::options;
use crate::shared::SharedState;

/// Returns the nodes that a device's own parameters name; `None` if only its agent knows them.
fn listed(device: &Device) -> Option<Vec<&str>> {
    let parameter = |name: &str| device.parameters.get(name).map(String::as_str);
    let (list, map) = (parameter("pcmk_host_list"), parameter("pcmk_host_map"));
    let by_parameters = parameter("pcmk_host_check").is_none_or(|check| check == "static-list");
    if !by_parameters || (list.is_none() && map.is_none()) {
        return None;
    }
    let names = list.unwrap_or_default().split([' ', ',', ';', '\t', '\n']);
    // In `pcmk_host_map`, a comma doesn't separate entries: it is part of the device's name for a
    // node, such as a list of ports.
    let pairs = map.unwrap_or_default().split([' ', ';', '\t', '\n']);
    let mapped = pairs.map(|pair| pair.split([':', '=']).next().unwrap_or(pair));
    let names = names.chain(mapped).filter(|name| !name.is_empty());
    Some(names.collect())
}

/// Describes why a level can't be used; `None` if all its devices exist and are enabled.
fn why_unusable(level: &[String], devices: &[Device], disabled: &[String]) -> Option<String> {
    let missing = level
        .iter()
        .find(|id| devices.iter().all(|device| device.id != **id))?;
    Some(if disabled.contains(missing) {
        format!("{missing} is disabled")
    } else {
        format!("device {missing} does not exist")
    })
}

/// Returns a warning for each node that could not be fenced, and for each level that would be
/// skipped.
pub(crate) fn unserved_nodes(shared: &SharedState, cib: &Cib) -> Vec<String> {
    let nodes = || {
        shared
            .nodes
            .iter()
            .map(|(node, status)| (*node, status.name.as_str()))
    };
    let named: Vec<_> = nodes().collect();
    let now = i64::try_from(shared.now).ok();
    let devices = device::devices(cib, &named, now);
    let disabled = device::disabled(&shared.config);
    let mut warnings = Vec::new();
    // A cluster without any device gets a different warning, and so does a node without a watchdog
    // where watchdogs fence.
    if devices.is_empty() || options::watchdog_timeout(&shared.config).is_some() {
        return warnings;
    }
    for (_, name) in nodes().filter(|(_, name)| !name.is_empty()) {
        let levels = levels(cib, name);
        let mut usable = Vec::new();
        for (index, level) in levels.iter().flatten() {
            match why_unusable(level, &devices, &disabled) {
                Some(why) => {
                    warnings.push(format!("fencing level {index} of {name} is skipped: {why}"));
                }
                None => usable.push(level),
            }
        }
        let serves = |device: &&Device| {
            listed(device)
                .is_none_or(|names| names.iter().any(|entry| entry.eq_ignore_ascii_case(name)))
        };
        let serving: Vec<_> = devices
            .iter()
            .filter(serves)
            .map(|device| &device.id)
            .collect();
        let is_served = match levels {
            None => !serving.is_empty(),
            Some(_) => usable
                .iter()
                .any(|level| level.iter().all(|id| serving.contains(&id))),
        };
        if !is_served {
            warnings.push(format!(
                    "no fence device can fence {name}: if it is lost, its resources wait until an operator confirms that it is off"
                ));
        }
    }
    warnings
}
