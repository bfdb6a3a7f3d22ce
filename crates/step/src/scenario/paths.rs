//! Scenarios with asymmetric network faults: paths that only work in one direction, or only between
//! some nodes. Totem assumes symmetric connectivity, so these scenarios show how often the nodes
//! re-form their ring.

use std::time::Duration;

use super::starts::START;
use super::{CaseBuilder, Scenario, ScenarioText};
use crate::implementation::Implementation;

pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "send-only",
        sentence: "master1 receives nothing for 22 seconds",
        implementations: &Implementation::ALL,
        story: send_only,
    },
    Scenario {
        name: "receive-only",
        sentence: "nothing that master1 sends arrives for a while",
        implementations: &Implementation::ALL,
        story: receive_only,
    },
    Scenario {
        name: "one-path",
        sentence: "only the path from master1 to master2 is blocked",
        implementations: &Implementation::ALL,
        story: one_path,
    },
    Scenario {
        name: "one-pair",
        sentence: "master1 and master2 cannot reach each other, master3 reaches both",
        implementations: &Implementation::ALL,
        story: one_pair,
    },
];

/// Returns the time from which rings form at equal intervals after a fault at 10 s. ringwright's
/// intervals grow at first.
fn steady_from(draft: &mut CaseBuilder) -> String {
    match draft.implementation {
        Implementation::Ringwright => "16".to_owned(),
        _ => format!("10+{}", draft.split_after()),
    }
}

fn send_only(draft: &mut CaseBuilder) -> ScenarioText {
    let alone = if draft.is_safe() { '-' } else { 'Q' };
    // In each round, the others wait for consensus with a node that can't receive from them.
    // ringwright retries at once the first time, and then backs off.
    let (period, together) = match draft.implementation {
        Implementation::Corosync2_3_3 => ("1.4T", "33.2"),
        Implementation::Ringwright => ("2.4T", "33.2+2.2T"),
        _ => ("1.3T", "33.2"),
    };
    let apart = draft.split_after();
    let from = steady_from(draft);
    ScenarioText {
        script: format!("{START}10s cut 2,3 > 1; 32s heal"),
        expect: format!(
            "at 10+{apart}: 1:{{1}}{alone} 2,3:{{2,3}}Q
             during 10.5+{apart}..32: 1:{{1}}{alone}
             rings 2 during {from}..32: every {period}
             rings 1 during 10..32: 1
             by {together}: 1,2,3:{{1,2,3}}Q"
        ),
        repair: Some(Duration::from_secs(32)),
        until: Duration::from_secs(45),
    }
}

fn receive_only(draft: &mut CaseBuilder) -> ScenarioText {
    let alone = if draft.is_safe() { '-' } else { 'Q' };
    let apart = draft.split_after();
    let (separation, given_up, period) = if draft.implementation == Implementation::Ringwright {
        // The answers of master1's host to pings are lost, and master1 learns that the others
        // exclude it.
        ("at 10.3: 1:{1}- 2,3:{2,3}Q".to_owned(), "1", "0.66T")
    } else {
        // master1 receives everything, agrees, and waits for a commit token that doesn't come back.
        let separation = format!(
            "at 10+{apart}: 2,3:{{2,3}}Q
             during 10..10+{apart}: 1:{{1,2,3}}Q
             at 10+4.2T: 1:{{1}}{alone} 2,3:{{2,3}}Q"
        );
        (separation, "4.2T", "1.3T")
    };
    ScenarioText {
        script: format!("{START}10s cut 1 > 2,3; 40s heal"),
        expect: format!(
            "{separation}
             rings 1 during 10+{given_up}..40: every {period}
             rings 2 during 10..40: 1
             by 41.2: 1,2,3:{{1,2,3}}Q"
        ),
        repair: Some(Duration::from_secs(40)),
        until: Duration::from_secs(43),
    }
}

/// In each round, master1 sends a commit token that master2 never receives, and resends it every
/// quarter of the token timeout. If the path is restored after the last of these, the round fails
/// again, and all nodes are together in the next one.
fn one_path(draft: &mut CaseBuilder) -> ScenarioText {
    let apart = draft.split_after();
    // A round is the wait for the commit token, plus the pause until master1 sends or gets an
    // answer again.
    let (period, together, left) = if draft.implementation == Implementation::Ringwright {
        // master3 forms a ring with either of the two.
        ("2.4T", "33.2+2.2T", String::new())
    } else {
        // master1 never learns that the others formed a ring without it.
        let left = format!(
            "at 10+{apart}: 2,3:{{2,3}}Q
             during 10.5+{apart}..32: 1:{{1,2,3}}Q 2,3:{{2,3}}Q"
        );
        ("2.0T", "33.2+T", left)
    };
    let from = steady_from(draft);
    ScenarioText {
        script: format!("{START}10s cut 1 > 2; 32s heal"),
        expect: format!(
            "{left}
             rings 2 during {from}..32: every {period}
             by {together}: 1,2,3:{{1,2,3}}Q"
        ),
        repair: Some(Duration::from_secs(32)),
        until: Duration::from_secs(45),
    }
}

fn one_pair(draft: &mut CaseBuilder) -> ScenarioText {
    let alone = if draft.is_safe() { '-' } else { 'Q' };
    ScenarioText {
        script: format!("{START}10s cut 1 <> 2"),
        expect: format!("end: 1:{{1}}{alone} 2,3:{{2,3}}Q | 1,3:{{1,3}}Q 2:{{2}}{alone}"),
        repair: None,
        until: Duration::from_secs(32),
    }
}
