//! Explains in one line why a resource doesn't run, and which command would change that.
//! `ringwright status` shows the line below the resource.
//!
//! The explanation combines the daemon's state with the scores from running the scheduler on the
//! current CIB.

use std::collections::{BTreeMap, BTreeSet};

use ringwright_daemon::control::resources::{NodeState, Resources};
use ringwright_scheduler::cib::Cib;
use ringwright_scheduler::cib::edit::resource::inside;
use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::{
    Cause, NodeOverview, Options, Overview, Placement, Reason, ResourceKind, ResourceOverview,
    Role, overview, place,
};

/// Returns the explanation for each resource that doesn't run, by resource id. A clone only gets
/// one if no instance runs, or if none is promoted.
pub(crate) fn reasons(cib: &Cib, snapshot: &Resources) -> BTreeMap<String, String> {
    let options = Options {
        now: i64::try_from(snapshot.now).ok(),
        scores: true,
        ..Options::default()
    };
    let (Ok(shown), Ok(placed)) = (overview(cib, &options), place(cib, &options)) else {
        return BTreeMap::new();
    };
    let view = Explainer {
        cib,
        snapshot,
        placed: &placed,
        shown: &shown,
    };
    let mut reasons = BTreeMap::new();
    for resource in &shown.resources {
        view.collect(resource, &mut reasons);
    }
    reasons
}

/// Everything from which the explanations are derived.
struct Explainer<'a> {
    /// The configuration and status.
    cib: &'a Cib,
    /// The state of the daemon's resource manager.
    snapshot: &'a Resources,
    /// The scheduler's plan for `cib`, with its scores.
    placed: &'a Placement,
    /// The nodes and resources of `cib`, with their current states.
    shown: &'a Overview,
}

impl Explainer<'_> {
    /// Adds the explanations for a resource and for everything inside it.
    fn collect(&self, resource: &ResourceOverview, reasons: &mut BTreeMap<String, String>) {
        match resource.kind {
            ResourceKind::Primitive if resource.blocked || !self.runs(resource) => {
                let why = self.why(resource);
                reasons.insert(base_id(&resource.id).to_owned(), why);
            }
            ResourceKind::Clone if resource.children.iter().any(|child| self.runs(child)) => {
                reasons.extend(self.why_not_promoted(resource));
            }
            ResourceKind::Clone => {
                if let Some(first) = resource.children.first() {
                    self.collect(first, reasons);
                }
            }
            _ => {
                let children = resource.children.iter();
                children.for_each(|child| self.collect(child, reasons));
            }
        }
    }

    /// Explains why no instance is promoted, if none has a promotion score.
    fn why_not_promoted(&self, clone: &ResourceOverview) -> Option<(String, String)> {
        let id = base_id(&clone.children.first()?.id);
        let is_promoted = |child: &ResourceOverview| child.role == Role::Promoted;
        if !clone.promotable
            || clone.children.iter().any(is_promoted)
            || !self.snapshot.running.is_empty()
        {
            return None;
        }
        let score = format!("master-{id}");
        let transient = self.snapshot.nodes.iter();
        let transient = transient.filter_map(|node| node.attributes.get(&score));
        let sets = self.cib.nodes.iter().flat_map(|node| &node.attributes);
        let permanent = sets.filter_map(|set| set.get(&score));
        let mut scores = transient.map(String::as_str).chain(permanent);
        let is_positive = |score: &str| !score.starts_with('-') && !matches!(score, "" | "0");
        let why = "none is promoted: the agent has set no promotion score above 0";
        (!scores.any(is_positive)).then(|| (id.to_owned(), why.to_owned()))
    }

    /// Returns true if the resource or one of its members runs on a member.
    fn runs(&self, resource: &ResourceOverview) -> bool {
        resource.nodes.iter().any(|node| self.is_member(node))
            || resource.children.iter().any(|child| self.runs(child))
    }

    fn is_member(&self, name: &str) -> bool {
        let mut nodes = self.snapshot.nodes.iter();
        nodes.any(|node| node.name == name && node.state == NodeState::Online)
    }

    fn runs_anywhere(&self, id: &str) -> bool {
        let mut all = self.shown.resources.iter();
        let is_it = |resource: &&ResourceOverview| base_id(&resource.id) == base_id(id);
        all.find(is_it).is_some_and(|resource| self.runs(resource))
    }

    /// Returns why a primitive doesn't run. The possible causes are tried in turn, from
    /// cluster-wide ones to those of single nodes.
    fn why(&self, resource: &ResourceOverview) -> String {
        let id = base_id(&resource.id);
        let state = self.snapshot.resources.iter().find(|state| state.id == id);
        let maybe = state.map_or(&[][..], |state| &state.maybe);
        if let Some(why) = self.snapshot.standing.get(id) {
            return why.clone();
        }
        if resource.blocked {
            return format!(
                "it failed to stop and is blocked; once it is certainly stopped: `ringwright resource cleanup {id}`"
            );
        }
        if let Some(why) = &self.snapshot.no_quorum {
            return why.clone();
        }
        if resource.disabled {
            return format!("it is disabled: `ringwright resource enable {id}`");
        }
        if self.is_set("stop-all-resources") {
            return "all resources are stopped: `ringwright property set stop-all-resources=`"
                .to_owned();
        }
        if self.is_set("maintenance-mode") {
            return "nothing is started in maintenance: `ringwright property set maintenance-mode=`".to_owned();
        }
        if resource.unmanaged {
            // If the group or clone is unmanaged, changing its member doesn't help.
            let mut around = self.shown.resources.iter().filter(|it| it.unmanaged);
            let around = around.find(|it| inside(self.cib, &it.id).contains(&id));
            let id = around.map_or(id, |it| &it.id);
            return format!(
                "it is unmanaged: `ringwright resource meta {id} is-managed= maintenance=`"
            );
        }
        if let Some(start) = self.start_in_progress(id) {
            return start;
        }
        let is_device = |agent: &String| agent.starts_with("stonith:");
        if state.is_some_and(|state| is_device(&state.agent)) {
            // A device needs no fencing before it starts.
            return self
                .by_nodes(id)
                .unwrap_or_else(|| self.by_others(resource));
        }
        let mut running = self.snapshot.running.iter();
        if let Some(fence) = running.find_map(|step| step.strip_prefix("fence ")) {
            let target = fence.split(' ').next().unwrap_or_default();
            let failed = self.snapshot.unfenced.get(target);
            let failed = failed.map_or_else(String::new, |why| format!("; {why}"));
            return format!("it waits for a node to be fenced: {fence}{failed}");
        }
        if let Some((node, why)) = self.unfenced_node(maybe) {
            if self.is_member(node) {
                return format!("{node} is not fenced: {why}");
            }
            return format!(
                "{node} is not fenced: {why}; if it is certainly off: `ringwright stonith confirm {node}`"
            );
        }
        if !maybe.is_empty() {
            return format!("it waits until {} can no longer hold it", maybe.join(" "));
        }
        self.by_nodes(id)
            .unwrap_or_else(|| self.by_others(resource))
    }

    /// Returns the actions in progress that the resource's start waits for. If none of them
    /// precedes the start in the plan, returns all of them, because the next plan needs their
    /// results.
    fn awaited_actions(&self, id: &str) -> Vec<&str> {
        let steps = &self.placed.graph.steps;
        let starts = (0..steps.len()).filter(|index| {
            let step = &steps[*index];
            step.task == "start" && step.resource.as_deref() == Some(id)
        });
        let mut next: Vec<usize> = starts.collect();
        let mut before = BTreeSet::new();
        while let Some(index) = next.pop() {
            if before.insert(index) {
                next.extend(&steps[index].waits_for);
            }
        }
        let changes = self.snapshot.running.iter().map(String::as_str);
        let changes = changes.filter(|running| !running.contains(" monitor_"));
        let is_before = |running: &&str| {
            before.iter().any(|index| {
                let step = &steps[*index];
                let (Some(resource), Some(node)) = (&step.resource, &step.node) else {
                    return false;
                };
                **running == *format!("{resource} {}_{} on {node}", step.task, step.interval_ms)
            })
        };
        let awaited: Vec<&str> = changes.clone().filter(is_before).collect();
        if awaited.is_empty() {
            changes.collect()
        } else {
            awaited
        }
    }

    fn is_set(&self, option: &str) -> bool {
        self.cib.setting(option).is_on()
    }

    /// Describes a start that is in progress or delayed.
    fn start_in_progress(&self, id: &str) -> Option<String> {
        let begin = format!("{id} start_0 on ");
        let node = self
            .snapshot
            .running
            .iter()
            .find_map(|step| step.strip_prefix(&begin))?;
        let mut resources = self.snapshot.resources.iter();
        let holders = &resources.find(|resource| resource.id == id)?.maybe;
        if !holders.is_empty() {
            let holders = holders.join(" ");
            return Some(format!(
                "{node} starts it as soon as {holders} can no longer hold it"
            ));
        }
        let on = self.snapshot.nodes.iter().find(|it| it.name == node);
        let counts = on.into_iter().flat_map(|node| &node.attributes);
        let prefix = format!("fail-count-{id}#");
        let failures: u32 = counts
            .filter(|(name, _)| name.starts_with(&prefix))
            .filter_map(|(_, count)| count.parse::<u32>().ok())
            .sum();
        Some(match failures {
            0 | 1 => format!("{node} is starting it"),
            failures => {
                format!("it failed {failures} times on {node}, which starts it again after a pause")
            }
        })
    }

    /// Returns a node that waits to be fenced, with the reason why it hasn't been. It prefers a
    /// node in `maybe`, which may still run the resource.
    fn unfenced_node(&self, maybe: &[String]) -> Option<(&String, &String)> {
        let mut unfenced = self.snapshot.unfenced.iter();
        let holder = unfenced.clone().find(|(node, _)| maybe.contains(node));
        holder.or_else(|| unfenced.next())
    }

    /// Describes for each node what prevents the resource from running there. Returns `None` if
    /// some node could run it.
    fn by_nodes(&self, id: &str) -> Option<String> {
        let mut causes: BTreeMap<(String, Option<String>), Vec<&str>> = BTreeMap::new();
        for node in &self.shown.nodes {
            let cause = self.why_not_on_node(id, node)?;
            causes.entry(cause).or_default().push(&node.name);
        }
        let lines = causes.into_iter().map(|((cause, remedy), nodes)| {
            let remedy =
                remedy.map_or_else(String::new, |remedy| format!(": `ringwright {remedy}`"));
            format!("{} {cause}{remedy}", nodes.join(" "))
        });
        let lines: Vec<String> = lines.collect();
        (!lines.is_empty()).then(|| lines.join("; "))
    }

    /// Returns why the resource can't run on a node, and what would change that; `None` if it can.
    fn why_not_on_node(&self, id: &str, node: &NodeOverview) -> Option<(String, Option<String>)> {
        let name = &node.name;
        let plain_cause = |cause: &str| Some((cause.to_owned(), None));
        if !node.online {
            return plain_cause("offline");
        }
        if node.standby {
            return Some((
                "on standby".to_owned(),
                Some(format!("node unstandby {name}")),
            ));
        }
        if node.maintenance {
            return Some((
                "in maintenance".to_owned(),
                Some(format!("node unmaintenance {name}")),
            ));
        }
        if node.pending || node.shutting_down || node.unclean {
            return plain_cause("not accepting resources");
        }
        let is_named = |reason: &Reason| base_id(&reason.resource) == id && reason.node == *name;
        if self.is_asymmetric() && !self.placed.reasons.iter().any(is_named) {
            return plain_cause("not named by any constraint");
        }
        let first = self.placed.reason_against(id, name)?;
        Some(match &first.cause {
            Cause::Location(constraint) if constraint.starts_with("cli-") => (
                format!("excluded by {constraint}"),
                Some(format!("resource clear {id} {name}")),
            ),
            Cause::Location(constraint) => (
                format!("excluded by {constraint}"),
                Some(format!("constraint delete {constraint}")),
            ),
            Cause::Failure(_) | Cause::MigrationThreshold { .. } | Cause::OnFail(_) => (
                self.describe_failure(id, name),
                Some(format!("resource cleanup {id}")),
            ),
            Cause::ColocatedWith {
                constraint,
                primary,
            } if self.is_apart(constraint.as_deref()) => {
                (format!("kept apart from {primary}"), None)
            }
            Cause::ColocatedWith { primary, .. } if self.runs_anywhere(primary) => {
                (format!("without {primary} in the required role"), None)
            }
            Cause::ColocatedWith { primary, .. } => {
                (format!("without {primary}, which it must run with"), None)
            }
            other => (format!("excluded by {other}"), None),
        })
    }

    /// Describes the operation that failed on a node.
    fn describe_failure(&self, id: &str, node: &str) -> String {
        let failures = self.snapshot.failures.iter().rev();
        let mut own =
            failures.filter(|failure| base_id(&failure.resource) == id && failure.node == node);
        let last = own.clone().next();
        let tried = match last.map(|failure| failure.operation.as_str()) {
            Some("monitor_0") => "failed to check if it runs there",
            Some("stop_0") => "failed to stop it",
            _ => "failed to run it",
        };
        let reason = own.find(|failure| !failure.reason.is_empty());
        let reason = reason.map_or_else(String::new, |failure| format!(" ({})", failure.reason));
        format!("{tried}{reason}")
    }

    /// Returns true if the colocation keeps its resources apart.
    fn is_apart(&self, constraint: Option<&str>) -> bool {
        let mut all = self.cib.constraints.iter();
        let found = all.find(|it| constraint == Some(it.attrs().id()));
        let score = found.and_then(|it| it.attrs().get("score"));
        score.is_some_and(|score| score.starts_with('-'))
    }

    /// Returns true if `symmetric-cluster` is off, so that resources only run where a constraint
    /// allows them.
    fn is_asymmetric(&self) -> bool {
        let mut sets = self.cib.crm_config.iter();
        let value = sets.find_map(|set| set.get("symmetric-cluster"));
        value
            .is_some_and(|value| ["false", "no", "off", "n", "0"].contains(&&*value.to_lowercase()))
    }

    /// Describes what the start waits for, if there are nodes that could run it.
    fn by_others(&self, resource: &ResourceOverview) -> String {
        let changes = self.placed.changes.iter();
        let change = changes
            .clone()
            .find(|change| change.resource == resource.id);
        match change {
            Some(change) if change.blocked => change.reason.as_ref().map_or_else(
                || "its start waits for something impossible".to_owned(),
                |reason| waits_for(reason),
            ),
            Some(_) => match self.awaited_actions(&resource.id).as_slice() {
                [] => "it is about to be started".to_owned(),
                steps => format!(
                    "it will start after actions in progress: {}",
                    steps.join(", ")
                ),
            },
            None => format!(
                "its start waits for another resource: see `ringwright place --why {}`",
                resource.id
            ),
        }
    }
}

/// Describes what prevents a start; a plan's reason is, for example, `unrunnable db start`.
fn waits_for(reason: &str) -> String {
    let first = reason.strip_prefix("unrunnable ");
    match first.and_then(|rest| rest.split_once(' ')) {
        Some((first, action)) => {
            format!("{first} must {action} first, but cannot: see the reason for {first}")
        }
        None => format!("its start waits: {reason}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_waiting_start_names_its_prerequisite() {
        for (reason, expected) in [
            (
                "unrunnable db start",
                "db must start first, but cannot: see the reason for db",
            ),
            ("no quorum", "its start waits: no quorum"),
        ] {
            assert_eq!(waits_for(reason), expected);
        }
    }

    use ringwright_daemon::control::resources::{ClusterNode, Resource};

    /// Returns a configuration with three members and the address `ip`; the rest is XML.
    fn cib(options: &str, resources: &str, constraints: &str, failed_on: &[&str]) -> Cib {
        let state = |id: &str| {
            let failed = format!(
                "<transient_attributes id=\"{id}\"><instance_attributes id=\"t{id}\"><nvpair id=\"f{id}\" \
                 name=\"fail-count-ip#start_0\" value=\"INFINITY\"/></instance_attributes></transient_attributes>"
            );
            let failed = if failed_on.contains(&id) { &failed } else { "" };
            format!(
                "<node_state id=\"{id}\" uname=\"n{id}\" in_ccm=\"true\" crmd=\"online\" join=\"member\" expected=\"member\">\
                 {failed}</node_state>"
            )
        };
        let xml = format!(
            "<cib crm_feature_set=\"3.16.1\" \
             validate-with=\"pacemaker-3.7\" epoch=\"1\" num_updates=\"0\" admin_epoch=\"0\" have-quorum=\"1\"><configuration>\
             <crm_config><cluster_property_set id=\"o\"><nvpair id=\"s\" name=\"stonith-enabled\" value=\"false\"/>{options}\
             </cluster_property_set></crm_config><nodes><node id=\"1\" uname=\"n1\"/><node id=\"2\" uname=\"n2\"/>\
             <node id=\"3\" uname=\"n3\"/></nodes><resources><primitive id=\"ip\" class=\"ocf\" provider=\"heartbeat\" \
             type=\"IPaddr2\"/>{resources}</resources><constraints>{constraints}</constraints></configuration><status>{}{}{}</status></cib>",
            state("1"),
            state("2"),
            state("3")
        );
        Cib::parse("cib.xml", &xml).unwrap().cib
    }

    fn snapshot() -> Resources {
        let node = |id: u32| ClusterNode {
            id,
            name: format!("n{id}"),
            state: NodeState::Online,
            ..ClusterNode::default()
        };
        Resources {
            nodes: (1..=3).map(node).collect(),
            resources: vec![Resource {
                id: "ip".into(),
                ..Resource::default()
            }],
            ..Resources::default()
        }
    }

    fn ban(number: u32, id: &str) -> String {
        format!("<rsc_location id=\"{id}\" rsc=\"ip\" node=\"n{number}\" score=\"-INFINITY\"/>")
    }

    #[test]
    fn each_reason_has_a_remedy() {
        let why = |cib: &Cib, snapshot: &Resources| reasons(cib, snapshot)["ip"].clone();
        let bans = ban(1, "cli-ban-ip-on-n1") + &ban(2, "mine") + &ban(3, "mine3");
        assert_eq!(
            why(&cib("", "", &bans, &[]), &snapshot()),
            "n1 excluded by cli-ban-ip-on-n1: `ringwright resource clear ip n1`; \
             n2 excluded by mine: `ringwright constraint delete mine`; \
             n3 excluded by mine3: `ringwright constraint delete mine3`"
        );
        assert_eq!(
            why(&cib("", "", "", &["1", "2", "3"]), &snapshot()),
            "n1 n2 n3 failed to run it: `ringwright resource cleanup ip`"
        );
        let option = |name: &str| format!("<nvpair id=\"x\" name=\"{name}\" value=\"true\"/>");
        for (name, remedy) in [
            (
                "maintenance-mode",
                "`ringwright property set maintenance-mode=`",
            ),
            (
                "stop-all-resources",
                "`ringwright property set stop-all-resources=`",
            ),
        ] {
            let why = why(&cib(&option(name), "", "", &[]), &snapshot());
            assert!(why.ends_with(remedy), "{why}");
        }
        let healthy = cib("", "", "", &[]);
        let no_quorum = Resources {
            no_quorum: Some("no quorum: 1 votes of 3 expected".into()),
            ..snapshot()
        };
        assert_eq!(
            why(&healthy, &no_quorum),
            "no quorum: 1 votes of 3 expected"
        );
        let unfenced = Resources {
            unfenced: BTreeMap::from([("n4".into(), "no fence device serves it".into())]),
            ..snapshot()
        };
        assert_eq!(
            why(&healthy, &unfenced),
            "n4 is not fenced: no fence device serves it; if it is certainly off: `ringwright stonith confirm n4`"
        );
        let mut waits = snapshot();
        waits.running = vec!["ip start_0 on n2".into()];
        waits.resources[0].maybe = vec!["n1".into()];
        assert_eq!(
            why(&healthy, &waits),
            "n2 starts it as soon as n1 can no longer hold it"
        );
        assert_eq!(why(&healthy, &snapshot()), "it is about to be started");
        let fences = Resources {
            running: vec!["fence n4 (reboot)".into()],
            unfenced: BTreeMap::from([("n4".into(), "pdu: error; it is tried again".into())]),
            ..snapshot()
        };
        assert_eq!(
            why(&healthy, &fences),
            "it waits for a node to be fenced: n4 (reboot); pdu: error; it is tried again"
        );
    }

    #[test]
    fn a_waiting_start_names_the_slow_stop() {
        let web = "<primitive id=\"web\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/>";
        let order = "<rsc_order id=\"o\" first=\"web\" then=\"ip\"/>";
        let snapshot = |running: &[&str]| Resources {
            running: running.iter().map(|step| (*step).to_owned()).collect(),
            ..snapshot()
        };
        let slow = "db stop_0 on n1";
        let why = |cib: &Cib, snapshot: &Resources| reasons(cib, snapshot)["ip"].clone();
        assert_eq!(
            why(
                &cib("", "", "", &[]),
                &snapshot(&[slow, "db monitor_5000 on n2"])
            ),
            format!("it will start after actions in progress: {slow}")
        );
        // Of several actions, only those that lead to the start are named.
        let starts = ["n1", "n2", "n3"].map(|node| format!("web start_0 on {node}"));
        let running: Vec<&str> = starts.iter().map(String::as_str).chain([slow]).collect();
        let why = why(&cib("", web, order, &[]), &snapshot(&running));
        assert!(why.contains("web start_0") && !why.contains(slow), "{why}");
    }

    #[test]
    fn colocation_with_a_stopped_resource_is_explained() {
        let web = "<primitive id=\"web\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"><meta_attributes id=\"m\">\
                   <nvpair id=\"r\" name=\"target-role\" value=\"Stopped\"/></meta_attributes></primitive>";
        let with = "<rsc_colocation id=\"c\" rsc=\"ip\" with-rsc=\"web\" score=\"INFINITY\"/>";
        let all = reasons(&cib("", web, with, &[]), &snapshot());
        assert_eq!(all["ip"], "n1 n2 n3 without web, which it must run with");
        assert_eq!(
            all["web"],
            "it is disabled: `ringwright resource enable web`"
        );
    }

    #[test]
    fn missing_promotion_scores_are_explained() {
        let db = "<clone id=\"db-clone\"><meta_attributes id=\"m\"><nvpair id=\"p\" name=\"promotable\" value=\"true\"/>\
                  </meta_attributes><primitive id=\"db\" class=\"ocf\" provider=\"pacemaker\" type=\"Stateful\"/></clone>";
        let cib = cib("", db, "", &[]);
        let options = Options::default();
        let (shown, placed) = (overview(&cib, &options), place(&cib, &options));
        let (shown, placed) = (shown.unwrap(), placed.unwrap());
        let mut snapshot = snapshot();
        let why = |snapshot: &Resources| {
            let view = Explainer {
                cib: &cib,
                snapshot,
                placed: &placed,
                shown: &shown,
            };
            shown
                .resources
                .iter()
                .find_map(|it| view.why_not_promoted(it))
        };
        let (id, reason) = why(&snapshot).unwrap();
        assert_eq!(id, "db");
        assert!(reason.starts_with("none is promoted"), "{reason}");
        let score = ("master-db".to_owned(), "5".to_owned());
        snapshot.nodes[1].attributes.extend([score]);
        assert_eq!(why(&snapshot), None);
    }
}
