//! Tests the effect of commands on a configuration, and their errors.

use super::create::{CloneOptions, Create, create};
use super::node::{self, Switch};
use super::resource::{self, Relocation};
use super::{
    EditResult, colocation, constraint, defaults, fencing, group, location, order, pairs, property,
};
use crate::cib::{Cib, Clone, Group, Primitive};
use crate::{Dates, MetaAttributes};

const START: &str = "<cib epoch='3'><configuration><crm_config/><nodes>\
<node id='1' uname='primary'/><node id='2' uname='secondary'/></nodes><resources>\
<primitive id='ip' class='ocf' provider='heartbeat' type='IPaddr2'/>\
<group id='g'><primitive id='g1' class='ocf' provider='p' type='t'/><primitive id='g2' class='ocf' provider='p' type='t'/></group>\
<clone id='c'><primitive id='db' class='ocf' provider='p' type='t'/></clone>\
</resources><constraints/></configuration><status/></cib>";

fn start() -> Cib {
    Cib::parse("start", START).unwrap().cib
}

fn refs(words: &[String]) -> Vec<&str> {
    words.iter().map(String::as_str).collect()
}

fn words(line: &str) -> Vec<String> {
    line.split(' ').map(str::to_owned).collect()
}

/// Returns the lines that an edit adds to the XML.
fn added(edit: impl FnOnce(&mut Cib) -> EditResult) -> Vec<String> {
    let (before, mut cib) = (start().to_xml(), start());
    edit(&mut cib).unwrap();
    let after = cib.to_xml();
    let read = Cib::parse("after", &after).expect("the result can be parsed");
    assert_eq!(read.cib, cib);
    let old: Vec<&str> = before.lines().collect();
    let new = after.lines().filter(|line| !old.contains(line));
    new.map(|line| line.trim().to_owned()).collect()
}

fn refused(edit: impl FnOnce(&mut Cib) -> EditResult) -> String {
    edit(&mut start()).expect_err("a refusal").to_string()
}

fn make(line: &str) -> impl FnOnce(&mut Cib) -> EditResult {
    let line = words(line);
    move |cib| create(cib, &Create::read(&line[0], &line[1], &line[2..])?, None)
}

#[test]
fn the_tutorial_command_works_unchanged() {
    let line =
        "ClusterIP ocf:heartbeat:IPaddr2 ip=192.168.56.56 cidr_netmask=24 op monitor interval=30s";
    assert_eq!(
        added(make(line)),
        [
            "<primitive id=\"ClusterIP\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\">",
            "<instance_attributes id=\"ClusterIP-instance_attributes\">",
            "<nvpair id=\"ClusterIP-instance_attributes-ip\" name=\"ip\" value=\"192.168.56.56\"/>",
            "<nvpair id=\"ClusterIP-instance_attributes-cidr_netmask\" name=\"cidr_netmask\" value=\"24\"/>",
            "</instance_attributes>",
            "<operations>",
            "<op name=\"monitor\" interval=\"30s\" id=\"ClusterIP-monitor-interval-30s\"/>",
            "</operations>",
            "</primitive>",
        ]
    );
    // The agent may also be written with a doubled colon, as `pcs status` prints it.
    let doubled = line.replace("ocf:", "ocf::");
    assert_eq!(added(make(&doubled)), added(make(line)));
}

#[test]
fn unknown_words_are_reported() {
    let cases = [
        (
            "a ocf:p:t ip=1 foo",
            "`foo`: expected NAME=VALUE, op, meta, clone, promotable or group",
        ),
        (
            "a ocf:p:t op monitr",
            "no operation named `monitr`; similar: monitor",
        ),
        (
            "a ocf:p:t op interval=3s",
            "`interval=3s` after `op` belongs to no operation; did you mean `op monitor interval=3s`?",
        ),
        (
            "a ocf:p:t op monitor interval=soon",
            "`interval=soon`: expected a time, such as 30s",
        ),
        (
            "a ocf:p:t op monitor monitor",
            "`op monitor` needs an option, such as timeout=30s",
        ),
        (
            "a ocf:p:t op monitor interval=60s monitor timeout=5s",
            "`op monitor` is given twice with the same interval",
        ),
        ("ip ocf:p:t", "`ip` already exists"),
        (
            "1a ocf:p:t",
            "`1a` is not a valid id: expected a letter or `_`, then letters, digits and `-_.`",
        ),
        ("a ocf:p:t group ip", "`ip` is not a group"),
        ("a ocf:p:t group", "`group` needs a name"),
    ];
    for (line, word) in cases {
        let message = refused(make(line));
        assert!(message.starts_with(word), "{line}: {message}");
    }
    let unknown = refused(make("a IPaddr3"));
    assert!(
        unknown.starts_with("agent `IPaddr3`: 'IPaddr3' is not an agent class"),
        "{unknown}"
    );
    let near = refused(|cib| resource::set_disabled(cib, "pi", true));
    assert_eq!(near, "no resource `pi`");
    let near = refused(|cib| resource::delete(cib, "G1").map(drop));
    assert_eq!(near, "no resource `G1`; similar: g1, g, g2");
    let near = refused(|cib| node::switch(cib, &["primry".into()], Switch::Standby, true));
    assert!(
        near.starts_with("no node named `primry`; similar: primary"),
        "{near}"
    );
    let near = refused(|cib| property::set(cib, &[("stonth-enabled".into(), "x".into())], false));
    assert!(
        near.starts_with("no cluster option named `stonth-enabled`; similar: stonith-enabled"),
        "{near}"
    );
    assert!(pairs::pairs(&["=x".into()]).is_err());
}

#[test]
fn constraints_name_existing_resources_and_nodes() {
    let location = |line: &str| {
        let line = words(line);
        move |cib: &mut Cib| location::location(cib, &refs(&line), false)
    };
    assert_eq!(
        added(location("ip prefers primary=50 secondary")),
        [
            "<constraints>",
            "<rsc_location id=\"location-ip-primary-50\" rsc=\"ip\" node=\"primary\" score=\"50\"/>",
            "<rsc_location id=\"location-ip-secondary-INFINITY\" rsc=\"ip\" node=\"secondary\" score=\"INFINITY\"/>",
            "</constraints>",
        ]
    );
    let cases = [
        (
            "ip prefers primary=lots",
            "`lots` is not a score; expected a whole number, INFINITY or -INFINITY",
        ),
        (
            "ip likes primary",
            "expected RESOURCE prefers|avoids NODE[=SCORE]…, RESOURCE rule EXPRESSION, or add ID RESOURCE NODE SCORE",
        ),
        ("add x ip nowhere 5", "no node named `nowhere`"),
        (
            "db prefers primary",
            "`db` is inside `c`: name `c` instead, or use --force",
        ),
    ];
    for (line, word) in cases {
        assert_eq!(refused(location(line)), word, "{line}");
    }
    let order = |line: &str| refused(|cib| order::order(cib, &refs(&words(line)), false));
    assert_eq!(
        order("ip then"),
        "expected [ACTION] RESOURCE on both sides of `then`"
    );
    assert_eq!(
        order("strt ip then g"),
        "no action named `strt`; similar: start, stop"
    );
    assert_eq!(
        order("ip then g kind=Some"),
        "`kind=Some`: expected one of Mandatory, Optional, Serialize"
    );
    let near = order("ip then g knd=x");
    assert!(
        near.starts_with("no option `knd` here; similar: kind"),
        "{near}"
    );
    let delete = refused(|cib| constraint::delete(cib, &["x".into()]));
    assert_eq!(delete, "no constraint or rule `x`");
}

#[test]
fn deletion_removes_all_references() {
    let mut cib = start();
    order::order(&mut cib, &["set", "ip", "g1", "set", "c"], false).unwrap();
    colocation::colocation(&mut cib, &["ip", "with", "g1", "-5"], false).unwrap();
    location::location(&mut cib, &["g1", "avoids", "primary"], false).unwrap();
    let gone = resource::delete(&mut cib, "g1").unwrap();
    assert_eq!(
        gone,
        ["g1", "colocation-ip-g1--5", "location-g1-primary--INFINITY"]
    );
    assert!(!cib.to_xml().contains("\"g1\""));
    // Deleting the last member deletes its group, too, and empty sets are removed.
    assert_eq!(resource::delete(&mut cib, "g2").unwrap(), ["g", "g2"]);
    assert_eq!(resource::delete(&mut cib, "db").unwrap(), ["db", "c"]);
    assert_eq!(
        resource::delete(&mut cib, "ip").unwrap(),
        ["ip", "order_set_ipg1cc"]
    );
    assert!(cib.resources.is_empty() && cib.constraints.is_empty());
}

#[test]
fn deleted_devices_leave_their_fencing_levels() {
    let mut cib = start();
    for device in ["f1", "f2"] {
        make(&format!("{device} stonith:fence_dummy"))(&mut cib).unwrap();
    }
    fencing::add_level(&mut cib, 1, "primary", &words("f1 f2"), false).unwrap();
    fencing::add_level(&mut cib, 2, "primary", &words("f1"), false).unwrap();
    let gone = resource::delete(&mut cib, "f1").unwrap();
    assert_eq!(gone, ["f1", "fl-primary-2"]);
    assert_eq!(fencing::levels(&cib), ["primary level 1: f2"]);
    assert!(fencing::check_exists(&cib, "f2").is_ok());
    let refused = fencing::check_exists(&cib, "ip").unwrap_err().to_string();
    assert_eq!(refused, "no fence device named `ip`");
}

#[test]
fn clear_undoes_moves_and_bans() {
    let current_nodes = ["primary".to_owned()];
    let relocation = |resource: &'static str, node: Option<&'static str>| Relocation {
        resource,
        node,
        promoted: false,
        current_nodes: &current_nodes,
        until: None,
    };
    let mut cib = start();
    let message = resource::move_to(&mut cib, &relocation("ip", None)).unwrap();
    assert_eq!(
        message,
        "ip is banned from primary until `resource clear ip`"
    );
    let message = resource::move_to(&mut cib, &relocation("ip", Some("secondary"))).unwrap();
    assert_eq!(message, "ip prefers secondary until `resource clear ip`");
    // The ban from another node stays; constraints on a resource within a clone refer to the clone.
    resource::ban(&mut cib, &relocation("db", Some("secondary"))).unwrap();
    let ids: Vec<&str> = cib.constraints.iter().map(|c| c.attrs().id()).collect();
    assert_eq!(
        ids,
        [
            "cli-ban-ip-on-primary",
            "cli-prefer-ip",
            "cli-ban-c-on-secondary"
        ]
    );
    assert!(
        resource::clear(&mut cib, "db", Some("primary"))
            .unwrap()
            .is_empty()
    );
    resource::clear(&mut cib, "db", None).unwrap();
    resource::clear(&mut cib, "ip", None).unwrap();
    assert_eq!(cib, start());
    let message =
        refused(|cib| resource::move_to(cib, &relocation("ip", Some("primary"))).map(drop));
    assert_eq!(message, "ip runs on primary already");
}

#[test]
fn bans_are_cleared_after_cloning() {
    let mut cib = start();
    let relocation = Relocation {
        resource: "ip",
        node: Some("primary"),
        promoted: false,
        current_nodes: &[],
        until: None,
    };
    resource::ban(&mut cib, &relocation).unwrap();
    group::clone(&mut cib, "ip", &CloneOptions::default()).unwrap();
    let gone = resource::clear(&mut cib, "ip", None).unwrap();
    assert_eq!(gone, ["cli-ban-ip-on-primary"]);
}

/// As `pcs resource ban ip secondary lifetime=PT1H` does, with pcs 0.11.5.
#[test]
fn bans_can_expire() {
    let mut cib = start();
    let relocation = Relocation {
        resource: "ip",
        node: Some("secondary"),
        promoted: false,
        current_nodes: &[],
        until: Some("2026-12-22 00:00:10Z"),
    };
    resource::ban(&mut cib, &relocation).unwrap();
    let xml = cib.to_xml();
    for line in [
        "<rsc_location rsc=\"ip\" id=\"cli-ban-ip-on-secondary\" role=\"Started\">",
        "<rule id=\"cli-ban-ip-on-secondary-rule\" score=\"-INFINITY\" boolean-op=\"and\">",
        "<expression id=\"cli-ban-ip-on-secondary-expr\" attribute=\"#uname\" operation=\"eq\" value=\"secondary\" type=\"string\"/>",
        "<date_expression id=\"cli-ban-ip-on-secondary-lifetime\" operation=\"lt\" end=\"2026-12-22 00:00:10Z\"/>",
    ] {
        assert!(xml.contains(line), "{line} is not in\n{xml}");
    }
    let mut clear = |now| resource::clear_expired(&mut cib, "ip", None, now).unwrap();
    assert!(clear("2026-12-22 00:00:10Z").is_empty());
    assert_eq!(clear("2026-12-22 00:00:11Z"), ["cli-ban-ip-on-secondary"]);
    resource::ban(&mut cib, &relocation).unwrap();
    resource::clear(&mut cib, "ip", Some("secondary")).unwrap();
    assert_eq!(cib, start());
}

#[test]
fn modes_can_be_set_and_cleared() {
    let mut cib = start();
    node::switch(&mut cib, &[], Switch::Maintenance, true).unwrap();
    node::switch(&mut cib, &["primary".into()], Switch::Standby, true).unwrap();
    let standby = "<nvpair id=\"nodes-1-standby\" name=\"standby\" value=\"on\"/>";
    assert!(cib.to_xml().contains(standby));
    node::switch(&mut cib, &[], Switch::Maintenance, false).unwrap();
    node::switch(&mut cib, &[], Switch::Standby, false).unwrap();
    assert!(!cib.to_xml().contains("nvpair"));
    resource::set_disabled(&mut cib, "c", true).unwrap();
    resource::set_disabled(&mut cib, "db", true).unwrap();
    assert_eq!(cib.to_xml().matches("value=\"Stopped\"").count(), 2);
    // Enabling a resource also enables its clone.
    resource::set_disabled(&mut cib, "db", false).unwrap();
    assert!(!cib.to_xml().contains("nvpair"));
}

#[test]
fn ids_of_existing_options_stay() {
    let mut cib = start();
    let option = |name: &str| [(name.to_owned(), "5min".to_owned())];
    property::set(&mut cib, &option("cluster-recheck-interval"), false).unwrap();
    let whole = "\"cib-bootstrap-options-cluster-recheck-interval\"";
    let short = "\"cib-bootstrap-options-cluster-recheck-inte\"";
    let xml = cib.to_xml();
    assert!(xml.contains(short), "{xml}");
    // Pacemaker and crmsh don't shorten ids as pcs does, and such an id must be kept.
    let mut cib = Cib::parse("cib", &xml.replace(short, whole)).unwrap().cib;
    property::set(&mut cib, &option("join-integration-timeout"), false).unwrap();
    let xml = cib.to_xml();
    assert!(xml.contains(whole), "{xml}");
    assert!(
        xml.contains("\"cib-bootstrap-options-join-integration-tim\""),
        "{xml}"
    );
}

/// Pacemaker accepts all of these, but they don't have the intended effect.
#[test]
fn settings_without_effect_are_refused() {
    let cases = [
        ("rule date gt 2027-02-31", "`2027-02-31` is not a date"),
        (
            "rule date eq 2027-01-31",
            "dates are tested with gt, lt and in_range",
        ),
        (
            "rule date in_range 2027-02-01 to 2027-01-01",
            "the range ends before it begins, at 2027-01-01",
        ),
        (
            "rule date in_range 2027-02-01 to duration monthdays=3",
            "`monthdays` has no effect here",
        ),
        (
            "rule date-spec hours=24",
            "`hours=24`: expected a number from 0 to 23",
        ),
        ("rule date-spec moon=4", "`moon` has no effect here"),
        ("rule ram gt integer x", "`x` is not of type integer"),
    ];
    for (line, word) in cases {
        let line = format!("ip {line}");
        let message = refused(|cib| location::location(cib, &refs(&words(&line)), false));
        assert!(message.starts_with(word), "{line}: {message}");
    }
    let meta = [("target-role".to_owned(), "Flying".to_owned())];
    let message = refused(|cib| resource::set_meta(cib, "ip", &meta));
    assert!(
        message.starts_with("`target-role=Flying`: it takes Started"),
        "{message}"
    );
    let message = refused(|cib| {
        defaults::change(
            cib,
            defaults::DefaultsKind::Operations,
            &["on-fail=explode"],
        )
        .map(drop)
    });
    assert!(
        message.starts_with("`on-fail=explode`: expected one of ignore"),
        "{message}"
    );
    let message = refused(make("a ocf:p:t op start interval=5s"));
    assert!(
        message.ends_with("only monitors recur, so `start` would be ignored"),
        "{message}"
    );
}

#[test]
fn all_date_formats_are_accepted() {
    for date in [
        "2027-01-31",
        "2027-01-31T12:00",
        "2027-01-31T12:00:00Z",
        "2027-031",
        "2027-W04-7",
    ] {
        let line = ["ip", "rule", "date", "gt", date];
        location::location(&mut start(), &line, false).expect(date);
    }
}

#[test]
fn unmanaging_a_cloned_group_unmanages_its_members() {
    let group = Group::new("g", [Primitive::new("member", "ocf:p:t")]);
    let mut cib = Cib::builder()
        .resource(Clone::new("c", group))
        .build()
        .unwrap();
    resource::set_managed(&mut cib, "g", false, false).unwrap();
    let meta = MetaAttributes::new(&cib, Dates::At(0));
    assert_eq!(meta.get("member", "is-managed"), Some("false"));
}

#[test]
fn renaming_a_fence_device_renames_it_in_its_levels() {
    let devices = ["pdu", "pdu2"];
    let cib = devices.iter().fold(Cib::builder().node("n1"), |cib, id| {
        cib.resource(Primitive::new(id, "stonith:fence_apc"))
    });
    let mut cib = cib.fencing_level("n1", 1, &devices).build().unwrap();
    resource::rename(&mut cib, "pdu", "left").unwrap();
    assert_eq!(
        cib.fencing_topology[0].attrs.get("devices"),
        Some("left,pdu2")
    );
}
