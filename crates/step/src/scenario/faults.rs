//! Scenarios in which master1 is cut off from the network, or its process is paused. Each function
//! returns the script and the expectations of one scenario.

use std::fmt::Write;
use std::time::Duration;

use super::starts::START;
use super::{CaseBuilder, Scenario, ScenarioText};
use crate::implementation::Implementation;

pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "cut",
        sentence: "three nodes together, then master1 is cut off for ten seconds",
        implementations: &Implementation::ALL,
        story: cut,
    },
    Scenario {
        name: "cut-at-start",
        sentence: "master1 is cut off when the cluster starts",
        implementations: &Implementation::ALL,
        story: cut_at_start,
    },
    Scenario {
        name: "pause",
        sentence: "master1's process is paused for a while",
        implementations: &Implementation::ALL,
        story: pause,
    },
];

fn cut(draft: &mut CaseBuilder) -> ScenarioText {
    let alone = if draft.is_safe() { '-' } else { 'Q' };
    let apart = draft.split_after();
    ScenarioText {
        script: format!("{START}10s cut 1 <> 2,3; 20s heal"),
        expect: format!(
            "at 10+{apart}: 1:{{1}}{alone} 2,3:{{2,3}}Q
             during 10.5+{apart}..20: 1:{{1}}{alone} 2,3:{{2,3}}Q
             by 22: 1,2,3:{{1,2,3}}Q"
        ),
        repair: Some(Duration::from_secs(20)),
        until: Duration::from_secs(25),
    }
}

fn cut_at_start(draft: &mut CaseBuilder) -> ScenarioText {
    let pair = if draft.is_safe() { 'Q' } else { '-' };
    ScenarioText {
        script: format!("0s cut 1 <> 2,3\n{START}10s heal"),
        expect: format!(
            "by 1: 1:{{1}}- 2,3:{{2,3}}{pair}
             during 1..10: 1:{{1}}- 2,3:{{2,3}}{pair}
             by 12: 1,2,3:{{1,2,3}}Q"
        ),
        repair: Some(Duration::from_secs(10)),
        until: Duration::from_secs(15),
    }
}

fn pause(draft: &mut CaseBuilder) -> ScenarioText {
    let token = draft.token();
    let pause = draft.time("p", 0.2, 4.0 * token);
    let formed = draft.formed_by();
    let mut expect = format!(
        "during {formed}..10+{pause:.3}: 1:{{1,2,3}}Q
         by 10.5+{pause:.3}: 1,2,3:{{1,2,3}}Q
         end: 1,2,3:{{1,2,3}}Q"
    );
    // `lost` is when the others declare the token lost, and `apart` when they continue without
    // master1. Both may be `early` or `late` by that many seconds. An idle ring holds its token for
    // up to a fifth of the timeout, so the token may already be that old when master1 stops.
    let (lost, apart, early, late) = match draft.implementation {
        Implementation::Ringwright => (2.1, 2.3, 0.4, 0.4),
        _ => (token, 2.2 * token, 0.3 * token, 0.1 * token),
    };
    if pause < lost - early {
        expect += "\nrings 2 during 10..30: 0";
    } else if pause > lost + late && pause < apart - early {
        expect += "\nrings 2 during 10..30: 1";
    } else if pause > apart + late {
        let (apart, back) = (10.0 + apart + late, 10.0 + pause);
        let _ = write!(
            expect,
            "\nduring {apart:.3}..{back:.3}: 2,3:{{2,3}}Q\nrings 2 during 10..30: 2"
        );
    }
    let resume = 10.0 + pause;
    ScenarioText {
        script: format!("{START}10s pause 1; {resume:.6}s resume 1"),
        expect,
        repair: Some(Duration::from_secs_f64(resume)),
        until: Duration::from_secs(35),
    }
}
