//! Scenarios in which a machine outside the cluster (a *twin*) has the same IP address as master1.
//!
//! Once the twin is gone, the nodes are together within two seconds in nearly all cases. In the
//! rest, a node has just begun to wait for nodes that it couldn't receive from. That wait ends with
//! the consensus timeout, or with the token timeout if it is waiting for a commit token, and the
//! nodes may then have to agree again.

use std::time::Duration;

use super::starts::START;
use super::{CaseBuilder, Scenario, ScenarioText};
use crate::implementation::Implementation;

pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "twin",
        sentence: "another machine also has master1's address before the cluster starts",
        implementations: &Implementation::ALL,
        story: before,
    },
    Scenario {
        name: "twin-later",
        sentence: "another machine takes master1's address while all nodes are together, and their neighbour tables are flushed",
        implementations: &Implementation::ALL,
        story: later,
    },
];

fn before(_: &mut CaseBuilder) -> ScenarioText {
    ScenarioText {
        script: format!("0s twin 1 on\n{START}30s twin 1 off; 30s forget 1,2,3"),
        expect: "by 32+4.4T: 1,2,3:{1,2,3}Q\nend: 1,2,3:{1,2,3}Q".into(),
        repair: Some(Duration::from_secs(30)),
        until: Duration::from_secs(50),
    }
}

fn later(_: &mut CaseBuilder) -> ScenarioText {
    ScenarioText {
        script: format!("{START}10s twin 1 on; 10s forget 1,2,3; 40s twin 1 off; 40s forget 1,2,3"),
        expect: "by 42+4.4T: 1,2,3:{1,2,3}Q\nend: 1,2,3:{1,2,3}Q".into(),
        repair: Some(Duration::from_secs(40)),
        until: Duration::from_mins(1),
    }
}
