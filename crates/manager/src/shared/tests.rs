//! Tests of the shared state: its encoding, and the effects of changes and reports.

use alloc::format;

use super::*;
use crate::resource::Agent;
use crate::shared::history::tests::record;
use crate::shared::report::ActionResult;

fn shared() -> SharedState {
    let mut shared = SharedState::default();
    shared
        .nodes
        .insert(NodeId(1), NodeStatus::new("primary", 1));
    shared
}

#[test]
fn state_round_trips_with_the_recorded_bytes() {
    let mut shared = shared();
    let (resource, agent) = ("ip".into(), Agent::ocf("heartbeat", "IPaddr2"));
    let done = Some(ActionResult {
        resource,
        agent,
        record: record(1, Operation::Start, 0),
    });
    let attributes = alloc::vec![("site".into(), Some("north".into()))];
    shared.apply_report(
        NodeId(1),
        &Report {
            done,
            attributes,
            ..Report::default()
        },
    );
    shared.note_handover(NodeId(1), "ip");
    shared
        .possible_holders
        .on_lost(NodeId(2), ["ip"].into_iter());
    shared.fatal_stops.count("n3", &["db"], 10);
    shared
        .supplies_off
        .insert(NodeId(2), (NodeId(1), alloc::vec!["left".into()]));
    (shared.default_lease, shared.lease_min) = (Duration::from_secs(2), Duration::from_millis(300));
    shared.longest_announced_lease = Duration::from_secs(9);
    (shared.now, shared.transition) = (1_700_000_000, 4);
    let bytes = shared.encode();
    insta::assert_snapshot!(format!("{:x}", bytes::Bytes::from(bytes.clone())));
    assert_eq!(SharedState::decode(&bytes), Some(shared));
}

#[test]
fn stale_change_is_refused() {
    let mut shared = shared();
    let text = shared
        .config
        .text()
        .replace("<crm_config/>", "<crm_config></crm_config>");
    let replace = |config| Change::Replace {
        text: text.as_str().into(),
        based_on: config,
    };
    assert_eq!(shared.apply_change(&replace(Some((0, 0)))), Ok(()));
    let current = shared.config.version();
    assert_eq!(current.to_string(), "0.1.0");
    let refused = shared.apply_change(&replace(Some((0, 0))));
    assert_eq!(refused, Err(ChangeError::Stale { current }));
    assert_eq!(shared.apply_change(&replace(None)), Ok(()));
    assert_eq!(shared.config.version().epoch, 2);
}

#[test]
fn higher_document_version_is_kept() {
    let mut shared = shared();
    let text = shared
        .config
        .text()
        .replace("admin_epoch=\"0\"", "admin_epoch=\"3\"");
    let change = Change::Replace {
        text: text.as_str().into(),
        based_on: None,
    };
    assert_eq!(shared.apply_change(&change), Ok(()));
    assert_eq!(shared.config.version().to_string(), "3.0.0");
}

#[test]
fn started_address_clears_former_holders() {
    let mut shared = shared();
    shared.default_lease = Duration::from_secs(2);
    shared
        .nodes
        .insert(NodeId(2), NodeStatus::new("secondary", 1));
    let started = Report {
        done: Some(ActionResult {
            resource: "ClusterIP".into(),
            agent: Agent::ocf("heartbeat", "IPaddr2"),
            record: record(1, Operation::Start, 0),
        }),
        ..Report::default()
    };
    shared.apply_report(NodeId(1), &started);
    shared.on_departed(NodeId(1), false, core::iter::empty());
    assert!(shared.nodes[&NodeId(1)].resources.contains_key("ClusterIP"));
    assert!(shared.handovers.contains_key("ClusterIP"));
    shared.apply_report(NodeId(2), &started);
    assert!(shared.nodes[&NodeId(1)].resources.is_empty());
    assert!(shared.handovers.is_empty());
    assert!(shared.is_held("ClusterIP"));
}

#[test]
fn members_cannot_be_confirmed_fenced() {
    let mut shared = shared();
    let confirm = |name: &str| Change::ConfirmFenced { node: name.into() };
    let refused = shared.apply_change(&confirm("primary")).unwrap_err();
    assert_eq!(refused.to_string(), "primary is a member of the cluster");
    shared.on_departed(NodeId(1), false, ["ClusterIP"].into_iter());
    assert_eq!(shared.possible_holders.held.len(), 1);
    assert_eq!(shared.apply_change(&confirm("primary")), Ok(()));
    assert!(shared.possible_holders.held.is_empty());
    let unknown = shared.apply_change(&confirm("quartary")).unwrap_err();
    assert_eq!(unknown.to_string(), "no node is called 'quartary'");
}

#[test]
fn cib_has_current_node_names() {
    let nodes = "<nodes><node id=\"2\" uname=\"old\"/></nodes>";
    let text = StoredCib::default().text().replace("<nodes/>", nodes);
    let shared = SharedState {
        config: StoredCib::parse("cib.xml", &text).unwrap(),
        nodes: [(NodeId(2), NodeStatus::new("new", 1))].into(),
        ..SharedState::default()
    };
    let cib = shared.cib(true, None);
    let names = cib.nodes.iter().map(|node| node.attrs.get("uname"));
    assert!(names.eq([Some("new")]));
}

#[test]
fn recreated_resource_has_not_run() {
    let with = |resource: &str| {
        let text =
            format!("<cib><configuration><resources>{resource}</resources></configuration></cib>");
        let text = text.as_str().into();
        Change::Replace {
            text,
            based_on: None,
        }
    };
    let web = r#"<primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/>"#;
    let mut shared = shared();
    let report = |operation| Report {
        done: Some(ActionResult {
            resource: "web".to_string(),
            agent: Agent::ocf("heartbeat", "Dummy"),
            record: record(1, operation, 0),
        }),
        ..Report::default()
    };
    shared.apply_change(&with(web)).expect("valid test change");
    shared.apply_report(NodeId(1), &report(Operation::Start));
    assert!(shared.ever_started.contains("web"));
    // It is deleted while running, so a failed stop may still need fencing.
    shared.apply_change(&with("")).expect("valid test change");
    assert!(shared.ever_started.contains("web"));
    shared.apply_report(NodeId(1), &report(Operation::Stop));
    shared.apply_change(&with(web)).expect("valid test change");
    assert!(!shared.ever_started.contains("web"));
}
