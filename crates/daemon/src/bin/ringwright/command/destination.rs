//! `ringwright resource move`, `ban` and `clear`, which steer a resource to or away from a node.
//!
//! As in pcs, `move` and `ban` work by adding a location constraint, and `clear` removes such
//! constraints.

use std::io::Write;
use std::time::Duration;

use clap::Args;
use ringwright_conf::term::Failure;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::resources::{ClusterNode, NodeState};
use ringwright_scheduler::cib::Cib;
use ringwright_scheduler::cib::edit::EditResult;
use ringwright_scheduler::cib::edit::resource::{self, Relocation};
use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::{Options, Role, Verb, active, place};

use crate::configuration::Target;

/// Default time limit of a move, in seconds.
const MOVE_MAX: u64 = 600;

/// A resource and an optional node.
#[derive(Debug, Args)]
pub(super) struct Destination {
    /// Id of the resource
    resource: String,
    /// Name of the node
    node: Option<String>,
    /// How long this applies, after the word `lifetime=`: PT1H, P1D; not for `move`
    #[arg(value_name = "lifetime=DURATION")]
    lifetime: Option<String>,
    /// Only the promoted instances
    #[arg(long, visible_alias = "master")]
    promoted: bool,
    // The configuration to change, and whether to wait for the result.
    #[command(flatten)]
    target: Target,
}

impl Destination {
    /// Moves a resource and waits until it has moved. Removes the constraint afterwards if the
    /// resource stays without it.
    pub(super) fn move_and_wait(mut self) -> Result<(), Failure> {
        let id = self.resource.clone();
        if self.node.iter().any(|word| word.starts_with("lifetime=")) || self.lifetime.is_some() {
            return Err(Failure::new(
                "`ringwright resource move-with-constraint` supports a lifetime",
            ));
        }
        let limit = Duration::from_secs(self.target.wait.take().unwrap_or(MOVE_MAX));
        let cluster = self.target.configuration.require_cluster().map_err(|_| {
            Failure::new("`move` needs a running cluster; `ringwright resource move-with-constraint` can change a file")
        })?;
        // The new constraint replaces that of an earlier move, so even a hopeless attempt could
        // send the resource to another node.
        if let Some(node) = self.find_node(cluster)?
            && let Some(obstacle) = obstacle(&node)
        {
            return Err(Failure::new(format!("{} is {obstacle}", node.name)));
        }
        let cib = self.target.configuration.read()?;
        resource::check_exists(&cib, &id)?;
        let promoted = self.applies_to_promoted(&cib);
        let (before, runs) = (self.current_nodes(&cib, promoted), resource::runs(promoted));
        if before.is_empty() {
            return Err(Failure::new(format!(
                "{id} {runs} nowhere: see `ringwright status`"
            )));
        }
        self.apply_edit(None, resource::move_to)?;
        cluster.wait_idle(limit).map_err(|error| {
            Failure::new(format!(
                "{error}\nThe move's constraint stays until `ringwright resource clear {id}`."
            ))
        })?;
        let now = self.target.configuration.read()?;
        let mut after = self.current_nodes(&now, promoted);
        // A node that was lost meanwhile has never reported its stop.
        after.retain(|node| {
            let mut states = now.status.nodes.iter();
            !states.any(|it| {
                it.attrs.get("uname") == Some(node) && it.attrs.get("crmd") == Some("offline")
            })
        });
        let has_moved = after != before && !after.is_empty();
        // A resource that fails to start on its target goes on to any other node.
        let missed = self.node.as_ref().filter(|it| !after.contains(it));
        if !has_moved || missed.is_some() {
            self.target
                .configuration
                .change(|now| resource::restore_relocations(now, &id, &cib))?;
            let outcome = match missed.filter(|_| has_moved) {
                Some(target) => format!("went to {} instead of {target}", after.join(", ")),
                None => "has not moved".to_owned(),
            };
            return Err(Failure::new(format!(
                "{id} {outcome}, and its constraint is removed: `ringwright place --why {id}` says why"
            )));
        }
        let mut out = anstream::stdout().lock();
        let after = after.join(", ");
        write!(out, "{}", describe_lifted_bans(&cib, &now))?;
        // The constraint prefers the target, or else bans the node that the resource has left.
        // Earlier bans from other nodes must stay.
        let node = self.node.as_ref().unwrap_or(&before[0]);
        if stays_without_constraint(self.target.configuration.read_for_scheduler()?, &id, node)? {
            self.target
                .configuration
                .change(|cib| resource::clear(cib, &id, Some(node)))?;
            writeln!(out, "{id} {runs} on {after}")?;
        } else {
            writeln!(
                out,
                "{id} {runs} on {after} until `ringwright resource clear {id} {node}`"
            )?;
        }
        Ok(())
    }

    /// Adds the constraint that `edit` makes. It remains until it is cleared, or until its lifetime
    /// ends.
    pub(super) fn add_constraint(
        mut self,
        edit: fn(&mut Cib, &Relocation<'_>) -> EditResult<String>,
    ) -> Result<(), Failure> {
        if let Ok(cluster) = self.target.configuration.require_cluster() {
            self.find_node(cluster)?;
        }
        let until = self.expiry()?;
        let description = self.apply_edit(until.as_deref(), edit)?;
        Ok(writeln!(anstream::stdout(), "{description}")?)
    }

    /// Returns the named node, if the cluster knows it. Fails if that node never runs resources.
    fn find_node(&self, cluster: &Control) -> Result<Option<ClusterNode>, Failure> {
        let Some(name) = &self.node else {
            return Ok(None);
        };
        let state = cluster.resources()?;
        let node = state.nodes.into_iter().find(|node| node.name == *name);
        match node.as_ref().map(|node| node.state) {
            Some(NodeState::VotingOnly | NodeState::Pacemaker) => Err(Failure::new(format!(
                "{name} only votes: resources run on ringwright nodes"
            ))),
            _ => Ok(node),
        }
    }

    /// Returns true if the command is about the resource's promoted instances. As in pcs, that is
    /// so with `--promoted`, and also whenever the resource has a promoted instance.
    fn applies_to_promoted(&self, cib: &Cib) -> bool {
        self.promoted || !self.current_nodes(cib, true).is_empty()
    }

    /// Returns the nodes on which the resource or its members run, or with `promoted` only those
    /// with a promoted instance.
    fn current_nodes(&self, cib: &Cib, promoted: bool) -> Vec<String> {
        let found = active(cib, &Options::default()).unwrap_or_default();
        let mut current_nodes: Vec<String> = found
            .iter()
            .filter(|active| is_inside(cib, &self.resource, &active.resource))
            .filter(|active| !promoted || active.role == Role::Promoted)
            .map(|active| active.node.to_string())
            .collect();
        current_nodes.sort();
        current_nodes.dedup();
        current_nodes
    }

    /// Applies `edit` to the configuration, and returns its description of the new constraint. The
    /// constraint expires at `until`.
    fn apply_edit(
        &self,
        until: Option<&str>,
        edit: fn(&mut Cib, &Relocation<'_>) -> EditResult<String>,
    ) -> Result<String, Failure> {
        self.target.change(|cib| {
            let current_nodes = self.current_nodes(cib, self.applies_to_promoted(cib));
            let relocation = Relocation {
                resource: &self.resource,
                node: self.node.as_deref(),
                promoted: self.promoted,
                current_nodes: &current_nodes,
                until,
            };
            let before = cib.clone();
            let description = edit(cib, &relocation)?;
            Ok(describe_lifted_bans(&before, cib) + &description)
        })
    }

    /// Parses `lifetime=DURATION`, and returns the time at which the constraint expires. If no node
    /// was given, clap has taken the word for the node.
    fn expiry(&mut self) -> Result<Option<String>, Failure> {
        let is_lifetime = |word: &mut String| word.starts_with("lifetime=");
        let word = self.node.take_if(is_lifetime).or(self.lifetime.take());
        let Some(word) = word else {
            return Ok(None);
        };
        let duration = word.strip_prefix("lifetime=");
        let span = duration.and_then(|text| text.parse::<jiff::Span>().ok());
        let now = jiff::ZonedDateTime::now().with_time_zone(jiff::tz::TimeZone::UTC);
        let end = span.and_then(|span| now.checked_add(span).ok());
        let end = end.filter(|end| *end > now);
        let end = end.ok_or_else(|| {
            Failure::new(format!("`{word}`: expected lifetime=PT30M, PT1H or P1D"))
        })?;
        Ok(Some(format_utc(&end)))
    }

    /// Removes the constraints of `move` and `ban`, or only those that have expired.
    pub(super) fn clear(&self, expired: bool) -> Result<(), Failure> {
        let mut words = self.node.iter().chain(&self.lifetime);
        if let Some(word) = words.find(|word| word.starts_with("lifetime=")) {
            return Err(Failure::new(format!("`{word}` is for `move` and `ban`")));
        }
        let node = self.node.as_deref();
        let now = format_utc(&jiff::ZonedDateTime::now().with_time_zone(jiff::tz::TimeZone::UTC));
        let gone = self.target.change(|cib| {
            if expired {
                return resource::clear_expired(cib, &self.resource, node, &now);
            }
            resource::clear(cib, &self.resource, node)
        })?;
        let mut out = anstream::stdout().lock();
        for id in &gone {
            writeln!(out, "{id} is deleted")?;
        }
        Ok(())
    }
}

/// Returns the state that keeps a node from starting resources now, if any.
fn obstacle(node: &ClusterNode) -> Option<&'static str> {
    if node.state != NodeState::Online {
        Some("offline")
    } else if node.standby {
        Some("on standby")
    } else {
        node.maintenance.then_some("in maintenance")
    }
}

/// Formats a time in UTC like Pacemaker's tools do in constraints that expire.
fn format_utc(time: &jiff::ZonedDateTime) -> String {
    time.strftime("%Y-%m-%d %H:%M:%SZ").to_string()
}

/// Returns true if `instance` is an instance of the resource `id`, or of one of its members.
fn is_inside(cib: &Cib, id: &str, instance: &str) -> bool {
    resource::inside(cib, id).contains(&base_id(instance))
}

/// Returns a line for each ban that is gone. A move lifts the ban from its target.
fn describe_lifted_bans(before: &Cib, after: &Cib) -> String {
    let exists = |id: &str| after.constraints.iter().any(|kept| kept.attrs().id() == id);
    let ids = before
        .constraints
        .iter()
        .map(|earlier| earlier.attrs().id());
    ids.filter(|id| id.starts_with("cli-ban-") && !exists(id))
        .flat_map(|id| [id, " is deleted\n"])
        .collect()
}

/// Returns true if a resource would stay in place without its `move` or `ban` that names `node`.
fn stays_without_constraint(mut cib: Cib, id: &str, node: &str) -> Result<bool, Failure> {
    resource::clear(&mut cib, id, Some(node))?;
    let placed =
        place(&cib, &Options::default()).map_err(|error| Failure::new(error.to_string()))?;
    let leaves = |verb| matches!(verb, Verb::Move | Verb::Migrate | Verb::Stop | Verb::Demote);
    let mut changes = placed.changes.iter();
    Ok(!changes.any(|it| leaves(it.verb) && is_inside(&cib, id, &it.resource)))
}
