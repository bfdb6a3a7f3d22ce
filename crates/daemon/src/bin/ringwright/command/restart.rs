//! `ringwright resource restart`, `failcount`, `cleanup` and `refresh`: the commands for recovering
//! a resource by hand.
//!
//! The daemon has no restart operation. As in pcs, a restart disables the resource, waits until it
//! has stopped, and enables it again.

use std::io::Write;
use std::time::Duration;

use clap::Args;
use ringwright_conf::term::Failure;
use ringwright_daemon::control::Request;
use ringwright_daemon::control::resources::{Change, Resources};
use ringwright_scheduler::cib::edit::resource::{self, Relocation};
use ringwright_scheduler::cib::edit::{EditError, EditResult};
use ringwright_scheduler::cib::primitive::{base_id, primitives};
use ringwright_scheduler::cib::{Cib, Resource};
use ringwright_scheduler::{Options, ResourceOverview, overview};

use super::poller::Poller;
use crate::configuration::Configuration;

/// A resource to restart.
#[derive(Debug, Args)]
pub(super) struct Restart {
    /// Id of the resource
    resource: String,
    /// Restart only the instances of a clone on this node
    node: Option<String>,
    /// How long to wait for the stop, and again for an idle cluster, in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    wait: u64,
    // Where the configuration is: in the running cluster, or in a file.
    #[command(flatten)]
    configuration: Configuration,
}

impl Restart {
    /// Stops a resource and everything that depends on it, then lets it start again.
    pub(super) fn run(&self) -> Result<(), Failure> {
        let id = &self.resource;
        // The check for maintenance needs the time, as a rule may limit it to certain dates.
        let cib = self.configuration.read_for_scheduler()?;
        resource::check_exists(&cib, id)?;
        let inside: Vec<String> = resource::inside(&cib, id)
            .into_iter()
            .map(str::to_owned)
            .collect();
        if self.node.is_some() && !is_cloned(&cib, id) {
            return Err(Failure::new(format!(
                "{id} is not a clone: restart it without a node"
            )));
        }
        let there = self.node.as_ref().map(|node| format!(" on {node}"));
        let there = there.unwrap_or_default();
        let cluster = self.configuration.require_cluster()?;
        let runs = self.running_count(cluster.resources()?, &inside);
        if runs == 0 {
            return Err(Failure::new(format!(
                "{id} is not running{there}: see `ringwright status`"
            )));
        }
        if overview(&cib, &Options::default())
            .is_ok_and(|shown| is_unmanaged(&shown.resources, &inside))
        {
            return Err(Failure::new(format!(
                "{id} is unmanaged or in maintenance, so the cluster won't stop it"
            )));
        }
        let mut poller = Poller::new(Duration::from_secs(self.wait))?;
        let node = self.node.as_deref();
        let before = self.configuration.change(|cib| stop(cib, id, node))?;
        let stopped = poller.until(&format!("{id} has not stopped"), || {
            Ok(self.running_count(cluster.resources()?, &inside) == 0)
        });
        // Enable it again even after an error.
        let resumed = self.configuration.change(|cib| self.resume(cib, &before));
        resumed.map_err(|error| {
            let remedy = match node {
                Some(node) => format!("clear {id} {node}"),
                None => format!("enable {id}"),
            };
            Failure::new(format!(
                "{error}\n{id} may stay stopped{there} until `ringwright resource {remedy}`."
            ))
        })?;
        // After a failed start, a resource counts as running until the cluster has stopped it. So
        // the number of instances only tells the outcome once the cluster is idle.
        let idle = stopped.and_then(|()| poller.until_idle(cluster));
        let idle = idle.map_err(|error| {
            Failure::new(format!(
                "{error}\n{id} may run again, but the cluster may still stop and start it."
            ))
        })?;
        let now = self.running_count(idle, &inside);
        if now < runs {
            return Err(Failure::new(format!(
                "{id} has not started again{there} ({now} of {runs} run): see `ringwright status`"
            )));
        }
        Ok(writeln!(anstream::stdout(), "{id} was restarted{there}")?)
    }

    /// Undoes [`stop`].
    fn resume(&self, cib: &mut Cib, before: &Cib) -> EditResult {
        let id = &self.resource;
        if self.node.is_some() {
            return resource::restore_relocations(cib, id, before);
        }
        let role = resource::target_role(&mut before.clone(), id)?;
        resource::set_meta(cib, id, &[("target-role".to_owned(), role)])
    }

    /// Returns the number of running instances of the resources `inside`, only on the node if one
    /// is named.
    fn running_count(&self, mut state: Resources, inside: &[String]) -> usize {
        if let Some(node) = &self.node {
            for resource in &mut state.resources {
                resource.nodes.retain(|it| it == node);
                resource.maybe.retain(|it| it == node);
            }
        }
        possibly_running_count(&state, inside)
    }
}

/// Disables the resource, or bans it from the node. Returns the earlier configuration.
fn stop(cib: &mut Cib, id: &str, node: Option<&str>) -> EditResult<Cib> {
    let before = cib.clone();
    if node.is_none() {
        resource::set_disabled(cib, id, true)?;
    } else {
        resource::ban(cib, &Relocation::new(id, node))?;
    }
    // If nothing is new, `resume` might make the temporary state of another restart permanent.
    let is_old = |constraint| before.constraints.contains(constraint);
    if cib.resources == before.resources && cib.constraints.iter().all(is_old) {
        return Err(EditError::new(format!(
            "{id} is already disabled or banned, perhaps by another restart"
        )));
    }
    Ok(before)
}

/// Returns the number of instances of these resources that run or may run.
pub(super) fn possibly_running_count(state: &Resources, ids: &[impl AsRef<str>]) -> usize {
    let is_member = |id: &str| ids.iter().any(|it| it.as_ref() == base_id(id));
    let members = state.resources.iter().filter(|it| is_member(&it.id));
    members.map(|it| it.nodes.len() + it.maybe.len()).sum()
}

/// Returns true for a clone and for the resources inside it.
fn is_cloned(cib: &Cib, id: &str) -> bool {
    let mut all = cib.resources.iter();
    all.any(|it| matches!(it, Resource::Clone(_)) && it.ids().contains(&id))
}

/// Returns true if the cluster doesn't manage one of the resources with these ids.
fn is_unmanaged(shown: &[ResourceOverview], ids: &[String]) -> bool {
    shown.iter().any(|it| {
        let id = base_id(&it.id);
        (it.unmanaged || it.maintenance) && ids.iter().any(|one| one == id)
            || is_unmanaged(&it.children, ids)
    })
}

/// Failures to show.
#[derive(Debug, Args)]
pub(super) struct FailCount {
    /// The id of a resource, optionally after the word `show` as in pcs; by default all resources
    #[arg(value_name = "RESOURCE")]
    words: Vec<String>,
    // Where the configuration is: in the running cluster, or in a file.
    #[command(flatten)]
    configuration: Configuration,
}

impl FailCount {
    /// Prints how often each resource has failed on each node, since the last clean-up.
    pub(super) fn run(&self) -> Result<(), Failure> {
        let words = self.words.strip_prefix(&["show".to_owned()]);
        let wanted = match words.unwrap_or(&self.words) {
            [] => None,
            [id] => Some(id.as_str()),
            _ => return Err(Failure::new("expected one resource")),
        };
        let resources = self.configuration.require_cluster()?.resources()?;
        let mut out = anstream::stdout().lock();
        let mut is_empty = true;
        for node in &resources.nodes {
            for (name, value) in &node.attributes {
                // The attribute's name has the form `fail-count-ClusterIP#monitor_30000`.
                let counted = name.strip_prefix("fail-count-");
                let Some((id, operation)) = counted.and_then(|rest| rest.split_once('#')) else {
                    continue;
                };
                if wanted.is_none_or(|wanted| wanted == id) {
                    writeln!(out, "{id} on {}: {operation} {value}", node.name)?;
                    is_empty = false;
                }
            }
        }
        if is_empty {
            writeln!(out, "no failures")?;
        }
        Ok(())
    }
}

/// Histories to clear.
#[derive(Debug, Args)]
pub(super) struct Cleanup {
    /// Id of the resource, and `node=NODE`, as with pcs
    #[arg(value_name = "WORD")]
    words: Vec<String>,
    /// Name of the node
    #[arg(long)]
    node: Option<String>,
    /// Only this resource, not the rest of its group or clone
    #[arg(long)]
    strict: bool,
    // Where the configuration is: in the running cluster, or in a file.
    #[command(flatten)]
    configuration: Configuration,
}

/// Which members of a group or clone are cleaned up without being named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Members {
    /// The resources with a failed operation or a fail count.
    Failed,
    /// All of them.
    All,
}

impl Cleanup {
    /// Asks the daemon to forget the history and the failures of the named resource and of related
    /// `members`, or of all resources.
    pub(super) fn run(mut self, members: Members) -> Result<(), Failure> {
        let words = &mut self.words;
        let place = words.iter().position(|word| word.starts_with("node="));
        let place = place.map(|place| words.remove(place)["node=".len()..].to_owned());
        let node = self.node.or(place);
        if words.len() > 1 || words.iter().any(|word| word.contains('=')) {
            return Err(Failure::new(
                "expected [RESOURCE] [node=NODE]: all operations of a resource are cleaned up",
            ));
        }
        let cib = self.configuration.read()?;
        let mut resources = vec![words.pop()];
        if let [Some(id)] = &resources[..] {
            // A deleted resource may have left failures behind, so an id that has a history needn't
            // be configured.
            let mut left = cib.status.nodes.iter().flat_map(|node| &node.history);
            if !left.any(|history| history.id == **id) {
                resource::check_exists(&cib, id)?;
            }
            let mut others = related_primitives(&cib, id, self.strict);
            others.retain(|other| members == Members::All || has_failed(&cib, other));
            resources.extend(others.into_iter().map(|other| Some(other.to_owned())));
        }
        for resource in resources {
            let node = node.clone();
            let request = Request::Change(Change::Cleanup { resource, node });
            let _: String = self.configuration.require_cluster()?.ask(&request)?;
        }
        Ok(())
    }
}

/// Returns the other primitives in the outermost group or clone around a resource; with `strict`,
/// only those inside the resource itself.
fn related_primitives<'a>(cib: &'a Cib, id: &str, strict: bool) -> Vec<&'a str> {
    let mut all = cib.resources.iter();
    let outermost = all.find(|it| it.ids().contains(&base_id(id)));
    let mut ids = outermost.map(Resource::ids).unwrap_or_default();
    let all = primitives(cib);
    let is_primitive = |id: &str| all.iter().any(|(it, _)| it.attrs.id() == id);
    // With `strict`, a primitive stands for itself alone. Any other resource is a clone, a group or
    // the group in a clone, and so contains all of these primitives.
    let is_alone = strict && is_primitive(base_id(id));
    ids.retain(|other| !is_alone && *other != id && is_primitive(other));
    ids
}

/// Returns true if any node has a failed operation or a fail count of a primitive.
fn has_failed(cib: &Cib, id: &str) -> bool {
    cib.status.nodes.iter().any(|node| {
        let own = node.history.iter().filter(|it| base_id(&it.id) == id);
        let mut entries = own.flat_map(|history| &history.ops);
        let pairs = node.transient.iter().flat_map(|set| &set.pairs);
        let mut counted = pairs.filter_map(|pair| {
            let name = pair.get("name")?.strip_prefix("fail-count-")?;
            name.split(['#', ':']).next()
        });
        entries.any(|it| it.id.ends_with("_last_failure_0")) || counted.any(|it| it == id)
    })
}

#[cfg(test)]
mod tests {
    use ringwright_scheduler::cib::{Clone, Group, Primitive};

    use super::*;

    #[test]
    fn a_restart_is_refused_while_another_stops_the_same_instances() {
        let web = Primitive::new("web", "ocf:pacemaker:Dummy");
        let cib = Cib::builder().node("n1").node("n2");
        let mut cib = cib.resource(Clone::new("webs", web)).build().unwrap();
        for is_first in [true, false] {
            for node in [Some("n1"), Some("n2"), None] {
                assert_eq!(stop(&mut cib, "webs", node).is_ok(), is_first, "{node:?}");
            }
        }
    }

    #[test]
    fn a_cleanup_reaches_the_whole_group_unless_it_is_strict() {
        let dummy = |id| Primitive::new(id, "ocf:pacemaker:Dummy");
        let group = Group::new("site", [dummy("ip"), dummy("web")]);
        let cib = Cib::builder()
            .resource(Clone::new("sites", group))
            .resource(dummy("mail"));
        let cib = cib.build().unwrap();
        for (id, strict, others) in [
            ("web", false, &["ip"][..]),
            ("web", true, &[]),
            ("site", true, &["ip", "web"]),
            ("sites", false, &["ip", "web"]),
            ("mail", false, &[]),
        ] {
            assert_eq!(
                related_primitives(&cib, id, strict),
                others,
                "{id} {strict}"
            );
        }
    }
}
