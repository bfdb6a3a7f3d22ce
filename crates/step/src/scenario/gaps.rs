//! Scenarios in which master1's network interface disappears for a while (the *gap*): it goes down,
//! loses its addresses, and comes up again. Vagrant does this at every start of a virtual machine.
//! corosync 2.x may abort as a result; see `implementation::interface_poll`.

use std::fmt::Write;
use std::time::Duration;

use super::starts::START;
use super::{CaseBuilder, Scenario, ScenarioText};
use crate::implementation::Implementation;

pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "gap-alone",
        sentence: "master1 is alone when its interface goes away for up to three seconds, then the others start",
        implementations: &Implementation::ALL,
        story: alone,
    },
    Scenario {
        name: "gap-member",
        sentence: "master1 is a member of three when its interface goes away for up to six seconds",
        implementations: &Implementation::ALL,
        story: member,
    },
    Scenario {
        name: "gap-long",
        sentence: "master1 is a member of three when its interface goes away for up to twelve seconds",
        implementations: &[Implementation::Corosync3_1_7, Implementation::Ringwright],
        story: longer,
    },
];

fn alone(draft: &mut CaseBuilder) -> ScenarioText {
    let phase = draft.time("phi", 0.0, 1.0);
    let gap = draft.time("g", 0.1, 3.0);
    let pair = if draft.is_safe() { 'Q' } else { '-' };
    let gone = 3.0 + phase;
    let back = gone + gap;
    let (second, third) = (6.5 + gap, 8.5 + gap);
    let settled = third + 1.2;
    let together = format!(
        "by {settled:.3}: 1,2,3:{{1,2,3}}Q\nend: 1,2,3:{{1,2,3}}Q\nrings 1 during 0..30: 3-4"
    );
    let dead = format!("by {settled:.3}: 1:dead 2,3:{{2,3}}{pair}\nend: 1:dead 2,3:{{2,3}}{pair}");
    let expect = match draft.implementation {
        Implementation::Corosync2_3_3 | Implementation::Corosync2_4_3 if gap <= 1.0 => together,
        Implementation::Corosync2_3_3 | Implementation::Corosync2_4_3 if gap >= 2.0 => dead,
        // Depends on the phase of the poll.
        Implementation::Corosync2_3_3 | Implementation::Corosync2_4_3 => {
            format!("end: 1,2,3:{{1,2,3}}Q | 1:dead 2,3:{{2,3}}{pair}")
        }
        _ => format!("by {settled:.3}: 1,2,3:{{1,2,3}}Q\nend: 1,2,3:{{1,2,3}}Q"),
    };
    ScenarioText {
        script: format!(
            "0s start 1; {gone:.6}s down 1; {gone:.6}s flush 1; {back:.6}s up 1
             {second:.6}s start 2; {third:.6}s start 3"
        ),
        expect,
        repair: None,
        until: Duration::from_secs(20),
    }
}

fn gap_of_a_member(gap: f64) -> String {
    let back = 10.0 + gap;
    format!("{START}10s down 1; 10s flush 1; {back:.6}s up 1")
}

/// The margin in seconds around a threshold within which either result is accepted, because it
/// depends on where the token is when the gap begins.
const MARGIN: f64 = 0.5;

/// The scenario `gap-member`. It has no repair time, so sweeps count the final state, which shows
/// whether master1 survived the gap.
fn member(draft: &mut CaseBuilder) -> ScenarioText {
    let gap = draft.time("g", 0.1, 6.0);
    ScenarioText {
        expect: if draft.implementation.falls_back_to_loopback() {
            falls_back(gap, draft.token())
        } else {
            keeps_address(gap, draft)
        },
        script: gap_of_a_member(gap),
        repair: None,
        until: Duration::from_secs(30),
    }
}

fn longer(draft: &mut CaseBuilder) -> ScenarioText {
    let gap = draft.time("g", 0.1, 12.0);
    ScenarioText {
        expect: keeps_address(gap, draft),
        script: gap_of_a_member(gap),
        repair: Some(Duration::from_secs_f64(10.0 + gap)),
        until: Duration::from_secs(30),
    }
}

/// Returns the expectations for corosync 2.x, which falls back to 127.0.0.1 during the gap.
fn falls_back(gap: f64, token: f64) -> String {
    if gap < token - MARGIN {
        "during 1+T..30: 1,2,3:{1,2,3}Q\nrings 1 during 10..30: 0\nrings 2 during 10..30: 0"
            .to_owned()
    } else if gap < token {
        "end: 1,2,3:{1,2,3}Q".to_owned()
    } else if gap < token + 1.0 - MARGIN {
        "by 20: 1,2,3:{1,2,3}Q\nend: 1,2,3:{1,2,3}Q\nrings 1 during 10..30: 1".to_owned()
    } else if gap < token + 1.0 + MARGIN {
        "end: 1,2,3:{1,2,3}Q | 1:dead 2,3:{2,3}Q".to_owned()
    } else {
        // The checks that find nothing are at 10+T, 10+T+1 and so on.
        let found = 10.0 + token + (gap - token).ceil();
        let close = (gap - token - (gap - token).round()).abs() < MARGIN;
        let end = found + 1.2 * token;
        let abort = if close {
            String::new()
        } else {
            format!("\nat {end:.3}: 1:dead")
        };
        format!(
            "at 10+2.2T: 2,3:{{2,3}}Q\nduring 1+T..{found}: 1:{{1,2,3}}Q\nend: 1:dead 2,3:{{2,3}}Q{abort}"
        )
    }
}

/// Returns the expectations for ringwright, which the kernel notifies when its address is gone.
/// Whatever the token timeout, the node is alone after 0.4 s, which is twice the time that it
/// allows the others for an answer. It rejoins them as soon as the address is back.
fn notices_at_once(gap: f64) -> String {
    let back = 10.0 + gap;
    let together = format!(
        "by {:.3}: 1,2,3:{{1,2,3}}Q\nend: 1,2,3:{{1,2,3}}Q",
        back + 1.0
    );
    let alone = format!("\nat 10.4: 1:{{1}}-\nduring 10.9..{back:.3}: 1:{{1}}-");
    // The others need about as long to notice its silence, so a very short gap excludes nobody.
    if gap < 0.2 {
        // It contacts the others as soon as they can receive from it.
        together + "\nrings 1 during 10..30: 1\nrings 2 during 10..30: 1"
    } else if gap < 0.4 + MARGIN {
        together
    } else {
        together
            + &alone
            + "\nat 10.3: 2,3:{2,3}Q\nrings 1 during 10..30: 2\nrings 2 during 10..30: 2"
    }
}

/// Returns the expectations for ringwright and corosync 3, which don't fall back to 127.0.0.1.
fn keeps_address(gap: f64, draft: &CaseBuilder) -> String {
    if draft.implementation == Implementation::Ringwright {
        return notices_at_once(gap);
    }
    let (token, back) = (draft.token(), 10.0 + gap);
    let alone = if draft.is_safe() { '-' } else { 'Q' };
    let mut expect = format!(
        "by {:.3}: 1,2,3:{{1,2,3}}Q\nend: 1,2,3:{{1,2,3}}Q",
        back + 2.0
    );
    if gap < token - MARGIN {
        expect += "\nrings 1 during 10..30: 0\nrings 2 during 10..30: 0";
    } else if gap > token + MARGIN && gap < 2.2 * token - MARGIN {
        expect += "\nrings 1 during 10..30: 1\nrings 2 during 10..30: 1";
    } else if gap > 2.2 * token + MARGIN {
        let _ = write!(expect, "\nat 10+2.2T: 1:{{1}}{alone} 2,3:{{2,3}}Q");
    }
    expect
}
