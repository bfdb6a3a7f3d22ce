//! Scenarios about starting a cluster: all nodes together, one after the other, before the address
//! exists, or with a different key or corosync.conf on master1.

use std::time::Duration;

use ringwright_totem::NodeId;

use super::{ALONE, CaseBuilder, Scenario, ScenarioText};
use crate::implementation::Implementation;

pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "together",
        sentence: "three nodes start together",
        implementations: &Implementation::ALL,
        story: base,
    },
    Scenario {
        name: "staggered",
        sentence: "three nodes start five seconds apart",
        implementations: &Implementation::ALL,
        story: staggered,
    },
    Scenario {
        name: "late-address",
        sentence: "master1's address comes up to half a second after its daemon",
        implementations: &Implementation::ALL,
        story: late_address,
    },
    Scenario {
        name: "other-key",
        sentence: "master1 has a different key",
        implementations: &Implementation::ALL,
        story: key,
    },
    Scenario {
        name: "lists-itself",
        sentence: "master1's file lists only master1",
        implementations: &Implementation::ALL,
        story: self_list,
    },
];

/// Starts all three at once, at time zero.
pub(super) const START: &str = "0s start 1; 0s start 2; 0s start 3\n";

fn base(draft: &mut CaseBuilder) -> ScenarioText {
    let formed = draft.formed_by();
    ScenarioText {
        script: START.into(),
        expect: format!("during {formed}..10: 1,2,3:{{1,2,3}}Q"),
        repair: None,
        until: Duration::from_secs(10),
    }
}

fn staggered(draft: &mut CaseBuilder) -> ScenarioText {
    let pair = if draft.is_safe() { 'Q' } else { '-' };
    ScenarioText {
        script: "0s start 1; 5s start 2; 10s start 3".into(),
        expect: format!(
            "during 1..5: 1:{{1}}- 2,3:off
             at 5.5: 1,2:{{1,2}}{pair} 3:off
             during 6..10: 1,2:{{1,2}}{pair} 3:off
             by 11: 1,2,3:{{1,2,3}}Q"
        ),
        repair: None,
        until: Duration::from_secs(15),
    }
}

fn late_address(draft: &mut CaseBuilder) -> ScenarioText {
    let late = draft.time("d", 0.0, 0.5);
    let pair = if draft.is_safe() { 'Q' } else { '-' };
    let assigned_at = 0.5 + late;
    let expect = match draft.implementation {
        // It waits until the address appears.
        Implementation::Ringwright => "by 2: 1,2,3:{1,2,3}Q\nend: 1,2,3:{1,2,3}Q".to_owned(),
        _ if late <= 0.1 => "by 2+T: 1,2,3:{1,2,3}Q\nend: 1,2,3:{1,2,3}Q".to_owned(),
        _ if late >= 0.3 => {
            format!(
                "during 2..20: 1:dead 2,3:{{2,3}}{pair}\nby 21: 1,2,3:{{1,2,3}}Q\nend: 1,2,3:{{1,2,3}}Q"
            )
        }
        _ => "end: 1,2,3:{1,2,3}Q".to_owned(),
    };
    ScenarioText {
        script: format!(
            "0s flush 1; 0s start 2; 0s start 3; 0.5s start 1; {assigned_at}s up 1; 20s start 1"
        ),
        expect,
        repair: Some(Duration::from_secs(20)),
        until: Duration::from_secs(25),
    }
}

fn key(draft: &mut CaseBuilder) -> ScenarioText {
    let pair = if draft.is_safe() { 'Q' } else { '-' };
    draft.setup.machine(NodeId(1)).key = Some(1);
    let expect = match draft.implementation {
        Implementation::Corosync2_3_3 | Implementation::Corosync2_4_3 => format!(
            "during 4T..20: 1:{{1}}- 2,3:{{2,3}}{pair}
             rings 1 during 4T..20: 0
             rings 2 during 4T..20: 0
             by 21.6: 1,2,3:{{1,2,3}}Q"
        ),
        // These versions don't encrypt udpu, so the key isn't read.
        Implementation::Corosync3_1_7 | Implementation::Ringwright => {
            let formed = draft.formed_by();
            format!("during {formed}..20: 1,2,3:{{1,2,3}}Q\nby 21.6: 1,2,3:{{1,2,3}}Q")
        }
    };
    ScenarioText {
        script: format!("{START}20s key 1 0; 20s restart 1"),
        expect,
        repair: Some(Duration::from_secs(20)),
        until: Duration::from_secs(25),
    }
}

fn self_list(draft: &mut CaseBuilder) -> ScenarioText {
    let pair = if draft.is_safe() { 'Q' } else { '-' };
    let alone = if draft.two_node {
        ALONE.to_owned()
    } else {
        ALONE.replace("  two_node: 1\n", "")
    };
    let whole = draft.setup.machine(NodeId(1)).conf.clone();
    draft.setup.files.insert("whole".into(), whole);
    draft.setup.machine(NodeId(1)).conf = alone.into();
    ScenarioText {
        script: format!("{START}20s file 1 whole; 20s restart 1"),
        expect: format!(
            "by 4T: 1:{{1}}Q 2,3:{{2,3}}{pair}
             during 4T..20: 1:{{1}}Q 2,3:{{2,3}}{pair}
             by 21.6: 1,2,3:{{1,2,3}}Q"
        ),
        repair: Some(Duration::from_secs(20)),
        until: Duration::from_secs(25),
    }
}
