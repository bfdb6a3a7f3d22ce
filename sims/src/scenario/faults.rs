//! Scenarios with cuts and pauses.

use std::fmt::Write;
use std::time::Duration;

use super::starts::START;
use super::{Draft, Scenario, Story};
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

fn cut(draft: &mut Draft) -> Story {
    let alone = if draft.is_safe() { '-' } else { 'Q' };
    let apart = draft.apart();
    Story {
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

fn cut_at_start(draft: &mut Draft) -> Story {
    let pair = if draft.is_safe() { 'Q' } else { '-' };
    Story {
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

fn pause(draft: &mut Draft) -> Story {
    let token = draft.token();
    let pause = draft.time("p", 0.2, 4.0 * token);
    let formed = draft.formed();
    let mut expect = format!(
        "during {formed}..10+{pause:.3}: 1:{{1,2,3}}Q
         by 10.5+{pause:.3}: 1,2,3:{{1,2,3}}Q
         end: 1,2,3:{{1,2,3}}Q"
    );
    // The times at which the others declare the token lost and at which they continue without master1, and how much earlier or
    // later that may be. An idle token rests for up to a fifth of its timeout, so it may already be that old when master1 stops.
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
    Story {
        script: format!("{START}10s pause 1; {resume:.6}s resume 1"),
        expect,
        repair: Some(Duration::from_secs_f64(resume)),
        until: Duration::from_secs(35),
    }
}
