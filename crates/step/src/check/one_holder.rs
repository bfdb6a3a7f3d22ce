//! At no time do two machines hold the same resource.
//!
//! A machine holds an address until the end of its lease, even if the node's process ends, and
//! everything else until it is stopped. Source: docs/internals/invariants.md, which also lists the
//! exceptions, such as leases that are switched off.

use ringwright_map::VecMap;
use ringwright_totem::{Instant, NodeId};

use super::{Violation, ensure};
use crate::history::{History, RecordKind};
use crate::settings::Settings;

const PROPERTY: &str = "one_holder";

/// Checks a history.
pub fn check(history: &History, settings: &Settings) -> Result<(), Violation> {
    if settings.managers.is_empty() {
        return Ok(());
    }
    // For each resource and holder, the end of the lease; `None` if the resource is held without
    // one.
    let mut held: VecMap<(&str, NodeId), Option<Instant>> = VecMap::new();
    for record in &history.records {
        let node = record.incarnation.node;
        match &record.kind {
            RecordKind::Holds { resource, until } => {
                let all = (resource.as_str(), NodeId(0))..=(resource.as_str(), NodeId(u32::MAX));
                let mut others = held.range(all).filter(|((_, other), _)| *other != node);
                let other = others.find(|(_, until)| until.is_none_or(|until| until > record.at));
                ensure(other.is_none(), PROPERTY, record.at, || {
                    let other = other.map(|((_, other), _)| *other);
                    format!("{resource} on {node:?} and {other:?}")
                })?;
                held.insert((resource, node), *until);
            }
            RecordKind::Loses(resource) => {
                held.remove(&(resource.as_str(), node));
            }
            _ => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::forge::HistoryBuilder;
    use super::*;

    fn holds(until: Option<u64>) -> RecordKind {
        RecordKind::Holds {
            resource: "ClusterIP".into(),
            until: until.map(Instant::from_nanos),
        }
    }

    fn forge() -> HistoryBuilder {
        let mut f = HistoryBuilder::ring_of(3);
        f.settings = f.settings.with_resources();
        f
    }

    #[test]
    fn an_address_moves_after_release_or_lease_expiry() {
        let mut f = forge();
        f.record(1, holds(None));
        f.record(1, RecordKind::Loses("ClusterIP".into()));
        let end = f.history.records.last().unwrap().at.as_nanos() + 2;
        f.record(2, holds(Some(end))).record(2, holds(Some(end)));
        f.record(3, holds(None));
        assert_eq!(check(&f.history, &f.settings), Ok(()));
    }

    #[test]
    fn two_holders_are_found() {
        let mut f = forge();
        f.record(1, holds(Some(u64::MAX))).record(2, holds(None));
        assert_eq!(
            check(&f.history, &f.settings).unwrap_err().property,
            PROPERTY
        );
        f.settings.managers.clear();
        assert_eq!(check(&f.history, &f.settings), Ok(()));
    }
}
