//! Whole journals: several incidents, and the lines of other programs.

use ringwright_conf::lint::ClusterConfigs;

use super::{first, text};
use crate::answer::Confidence;
use crate::causes::OtherClaims;
use crate::logs::Input;
use crate::logs::time::RequestedTime;

/// Node 3 of three loses the others at this day, hour and minute.
fn cut(minute: &str) -> String {
    [
        "00 hv3 corosync[7]:   [QUORUM] Members[3]: 1 2 3",
        "11 hv3 corosync[7]:   [KNET  ] link: host: 1 link: 0 is down",
        "11 hv3 corosync[7]:   [KNET  ] link: host: 2 link: 0 is down",
        "13 hv3 corosync[7]:   [TOTEM ] A processor failed, forming new configuration.",
        "17 hv3 corosync[7]:   [QUORUM] Sync members[1]: 3",
        "17 hv3 corosync[7]:   [TOTEM ] A new membership (3.4d) was formed. Members left: 1 2",
        "17 hv3 corosync[7]:   [TOTEM ] Failed to receive the leave message. failed: 1 2",
        "17 hv3 corosync[7]:   [QUORUM] This node is within the non-primary component and will NOT provide any services.",
    ]
    .map(|line| format!("{minute}:{line}\n"))
    .concat()
}

/// Returns the first cause, and what is printed below it.
fn shown(log: &str, at: Option<&str>) -> String {
    let mut input = Input::default();
    input.text("journal".into(), log);
    let asked = at.map(|it| RequestedTime::parse(it).expect("a time"));
    let (answers, facts) = crate::causes::in_logs(
        input,
        &ClusterConfigs::default(),
        asked,
        &OtherClaims::default(),
    );
    let mut out = Vec::from(
        answers
            .first()
            .map_or(facts.story.without_cause(), |it| &it.cause),
    );
    facts
        .story
        .write(&mut out, !answers.is_empty(), false)
        .expect("memory");
    String::from_utf8(out).expect("text")
}

#[test]
fn an_old_incident_explains_no_later_one() {
    let old = "Mar 10 03:00:05 hv3 kernel: Out of memory: Killed process 7 (corosync)\n";
    let log = format!(
        "{old}{}Jun 02 23:00:00 hv3 corosync[7]:   [TOTEM ] Retransmit List: 1f\n",
        cut("Jun 02 22:05")
    );
    let latest = shown(&log, None);
    assert!(
        latest.starts_with("hv3 was cut off")
            && latest.contains("Mar 10 03:00:05  corosync died on hv3"),
        "{latest}"
    );
    for at in ["Mar 10", "2026-03-10 03:00", "03:01"] {
        assert!(
            shown(&log, Some(at)).starts_with("corosync died on hv3"),
            "{at}"
        );
    }
    assert!(RequestedTime::parse("soon").is_none());
}

#[test]
fn the_chain_is_told_to_its_end() {
    let hang =
        "Jun 02 22:04:59 hv3 kernel: e1000e 0000:00:19.0 eno1: Detected Hardware Unit Hang:\n";
    let reset =
        "Jun 02 22:06:10 hv3 watchdog-mux[9]: client watchdog expired - disable watchdog updates\n";
    let log = [hang, &cut("Jun 02 22:05"), reset].concat();
    assert_eq!(text(&log)[0].confidence(), Confidence::Certain);
    let story = shown(&log, None);
    let places = [
        "card eno1 of hv3 hangs",
        "Links between",
        "no quorum",
        "watchdog has reset hv3",
    ]
    .map(|it| story.find(it));
    assert!(places[0].is_some() && places.is_sorted(), "{story}");
}

#[test]
fn other_programs_only_count_at_that_time_and_host() {
    let down = "kernel: igb 0000:03:00.0 eno1: igb: eno1 NIC Link is Down";
    for (before, is_cause) in [
        (format!("Jun 02 22:04:59 hv3 {down}\n"), true),
        (format!("Jun 02 22:01:00 hv3 {down}\n"), false),
        (format!("Jun 02 22:04:59 hv1 {down}\n"), false),
        (
            format!(
                "Jun 02 22:04:30 hv3 {down}\nJun 02 22:04:33 hv3 kernel: eno1 NIC Link is Up\n"
            ),
            false,
        ),
        (
            "Jun 02 22:04:59 hv3 kernel: tap100i0: Link is Down\n".into(),
            false,
        ),
    ] {
        let found = text(&(before.clone() + &cut("Jun 02 22:05")));
        assert_eq!(
            first(&found).starts_with("The interface"),
            is_cause,
            "{before}"
        );
    }
}

#[test]
fn an_uncertain_answer_has_a_rival_and_the_check_between_them() {
    let found = text(&cut("Jun 02 22:05"));
    assert_eq!(
        [found[0].confidence(), found[1].confidence()],
        [Confidence::Possible, Confidence::Rival]
    );
    assert!(
        found[1].cause.starts_with("All nodes lost")
            && found[0].check.contains("is it alone, too?"),
        "{found:#?}"
    );
}

#[test]
fn a_line_alone_is_explained_and_a_strange_warning_shown() {
    let alone = shown("[TOTEM ] Retransmit List: 2a1\n", None);
    assert!(
        alone.starts_with("These files have warnings") && alone.contains("missed a message"),
        "{alone}"
    );
    let strange = shown(
        "Jun 02 22:05:00 hv3 corosync[7]:   [CPG   ] frobnication failed\x1b]0;x\x07\n",
        None,
    );
    assert!(
        strange.starts_with("These files have warnings")
            && strange.contains("frobnication failed ]0;x"),
        "{strange}"
    );
}

#[test]
fn late_messages_are_not_lost() {
    let lists = |number| {
        let list = format!("  [TOTEM ] Retransmit List: {number}");
        format!(
            "Feb 11 08:30:10 db1 corosync[8]: {list}\nFeb 11 08:30:10 db1 corosync[8]: message repeated 27 times: [ {list}]\n"
        )
    };
    assert!(first(&text(&["2a1", "2a7", "2b0"].map(lists).concat())).contains("arrive late"));
    assert!(first(&text(&["2a1"; 3].map(lists).concat())).starts_with("Long packets"));
}

#[test]
fn another_version_is_no_other_key() {
    let line = |text| format!("Sep 14 09:00:01 web1 corosync[6]:   [TOTEM ] {text}\n");
    let digest = line("Received message has invalid digest... ignoring.");
    for version in [
        "Message received from 192.0.2.7 has bad magic number (probably sent by Corosync 2.3+).. Ignoring",
        "Unsupported incoming packet (probably sent by Corosync 3.0+). Rejecting",
    ] {
        let found = text(&(line(version) + &digest).repeat(3));
        assert!(
            found.len() == 1 && first(&found).contains("runs corosync"),
            "{found:#?}"
        );
    }
}
