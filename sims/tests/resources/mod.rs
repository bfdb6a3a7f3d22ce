//! Tests of the resource manager on simulated clusters: where resources run, and above all that no
//! two nodes hold the same one. This module has the helpers that the submodules share.

mod backlog;
mod changes;
mod environment_faults;
mod fence_races;
mod fence_requests;
mod fencing;
mod lasting;
mod lease_options;
mod leases;
mod operations;
mod owners;
mod patience;
mod quorums;
pub(crate) mod random;
mod running;
mod totals;
mod watchdog;

use ringwright_node::unstable::manager::Change;
use ringwright_sims::script::{ScriptCommand, Store};
use ringwright_sims::{ScriptedCluster, Settings, Step};
use ringwright_totem::NodeId;
use ringwright_totem::ring::FailureDetection;
use ringwright_totem::ring::timing::{Timing, TimingKeys};

fn n(id: u32) -> NodeId {
    NodeId(id)
}

/// Returns the settings of nodes 1 to `count`, with a token timeout of a second. Failure detection
/// is `fast`, whatever resources run.
fn settings(count: u32, seed: u64) -> Settings {
    let mut settings = Settings::new(count, seed).with_resources();
    settings.timing = timing(count, None);
    settings
}

fn timing(count: u32, detect_unreachable: Option<u32>) -> Timing {
    let keys = TimingKeys {
        token: Some(1000),
        token_coefficient: Some(0),
        failure_detection: FailureDetection::Fast,
        detect_unreachable,
        ..TimingKeys::default()
    };
    Timing::resolve(&keys, count as usize).unwrap()
}

/// Creates nodes 1 to `count`, all with a resource manager, on one settled ring.
fn settled(count: u32) -> ScriptedCluster {
    let mut cluster = started(count, &[]);
    cluster.until("settled", |c| c.is_settled() && c.manager(1).is_quorate());
    assert_eq!(cluster.manager(1).members().len(), count as usize);
    cluster
}

/// Creates nodes, some of which only vote. They haven't settled yet.
fn started(count: u32, voters: &[u32]) -> ScriptedCluster {
    let mut settings = settings(count, 7);
    settings.managers.retain(|node| !voters.contains(&node.0));
    ScriptedCluster::started(settings)
}

/// Starts a node with the contents of its disk.
fn start(cluster: &mut ScriptedCluster, id: u32) {
    cluster.start(id, Store::Kept);
}

/// Starts a node that isn't running, without processes that join groups.
fn restart(cluster: &mut ScriptedCluster, id: u32) {
    let (node, store) = (n(id), Store::Kept);
    cluster.apply(&ScriptCommand::Start { node, store });
}

/// Returns all nodes, running or not.
fn nodes(cluster: &ScriptedCluster) -> Vec<u32> {
    (1..).take(cluster.world().executors().count()).collect()
}

/// Returns all actions requested from agents, by node.
fn actions(world: &Step) -> impl Iterator<Item = &String> {
    world.executors().flat_map(|executor| &executor.actions)
}

/// Returns the requests that fence devices received.
fn fencings(cluster: &ScriptedCluster) -> &[String] {
    &cluster.world().environment().fenced
}

fn is_down(world: &Step, id: u32) -> bool {
    world.node(n(id)).is_none()
}

/// Creates a configuration with these resources, given as XML.
fn configuration(options: &[(&str, &str)], resources: &str) -> Change {
    let pair = |(name, value): &(&str, &str)| {
        format!("<nvpair id=\"{name}\" name=\"{name}\" value=\"{value}\"/>")
    };
    let pairs: Vec<String> = options.iter().map(pair).collect();
    let pairs = pairs.concat();
    let text = format!(
        "<cib validate-with=\"pacemaker-3.7\" epoch=\"0\" num_updates=\"0\" admin_epoch=\"0\"><configuration>\
<crm_config><cluster_property_set id=\"options\">{pairs}</cluster_property_set></crm_config><nodes/>\
<resources>{resources}</resources><constraints/></configuration><status/></cib>"
    );
    Change::Replace {
        text: text.into(),
        based_on: None,
    }
}

/// The address from the examples, with a monitor.
const ADDRESS: &str = "<primitive id=\"ClusterIP\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\">\
<operations><op id=\"m\" name=\"monitor\" interval=\"10s\"/></operations></primitive>";
