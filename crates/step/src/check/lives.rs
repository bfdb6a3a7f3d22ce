//! A ringwright node never exits by itself, never stops receiving, and never binds a loopback
//! address.
//!
//! corosync 2.x does these things when its interface disappears, which can split a cluster whenever
//! a machine boots. Nodes that run the model of corosync are therefore not checked. Source:
//! corosync issues 36 and 348.

use super::{Violation, ensure};
use crate::history::{History, RecordKind};
use crate::implementation::Implementation;
use crate::settings::Settings;

const PROPERTY: &str = "lives";

/// Checks a history.
pub fn check(history: &History, settings: &Settings) -> Result<(), Violation> {
    for record in &history.records {
        if settings.implementation_of(record.incarnation.node) != Implementation::Ringwright {
            continue;
        }
        let (holds, does) = match &record.kind {
            RecordKind::Ended(_) => (false, "exited by itself"),
            RecordKind::SendOnly(_) => (false, "has stopped receiving"),
            RecordKind::Bound(address) => (!address.is_loopback(), "is bound to loopback"),
            _ => continue,
        };
        ensure(holds, PROPERTY, record.at, || {
            format!("{} {does}", record.incarnation)
        })?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use super::super::forge::HistoryBuilder;
    use super::*;
    use crate::host::Exit;

    #[test]
    fn an_exit_or_loopback_fallback_is_found() {
        let lo = IpAddr::V4(Ipv4Addr::LOCALHOST);
        let sound = RecordKind::Bound(IpAddr::V4(Ipv4Addr::new(192, 168, 56, 2)));
        let mut f = HistoryBuilder::ring_of(2);
        f.record(1, sound);
        assert_eq!(check(&f.history, &f.settings), Ok(()));
        for unsound in [
            RecordKind::Bound(lo),
            RecordKind::SendOnly(lo),
            RecordKind::Ended(Exit::Signal(6)),
        ] {
            let mut f = HistoryBuilder::ring_of(2);
            f.record(1, unsound);
            let violation = check(&f.history, &f.settings).unwrap_err();
            assert_eq!(violation.property, PROPERTY);
        }
    }
}
