//! `ringwright resource move`, `ban` and `clear`, which steer a resource to or away from a node.
//!
//! As in pcs, `move` and `ban` work by adding a location constraint, and `clear` removes such
//! constraints.

use std::collections::BTreeSet;
use std::io::Write;
use std::time::Duration;

use clap::Args;
use ringwright_conf::term::Failure;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::resources::NodeState;
use ringwright_scheduler::cib::Cib;
use ringwright_scheduler::cib::edit::EditResult;
use ringwright_scheduler::cib::edit::resource::{self, Relocation};
use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::{Active, Change, Options, Role, Verb, active, place};

use super::poller::Poller;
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
        self.check_node(cluster)?;
        let cib = self.target.configuration.read()?;
        resource::check_exists(&cib, &id)?;
        let promoted = self.applies_to_promoted(&cib);
        let (ran, runs) = (self.instances(&cib, promoted), resource::runs(promoted));
        let before = nodes(&ran);
        if before.is_empty() {
            return Err(Failure::new(format!(
                "{id} {runs} nowhere: see `ringwright status`"
            )));
        }
        self.check_would_move(&before, promoted)?;
        let mut poller = Poller::new(limit)?;
        let lifted = self.target.configuration.change(|now| {
            self.edit(now, None, resource::move_to)?;
            Ok(describe_lifted_bans(&cib, now))
        })?;
        // The constraint prefers the target, or else bans the node that the resource has left.
        // Earlier bans from other nodes must stay.
        let node = self.node.as_ref().unwrap_or(&before[0]);
        poller.until_idle(cluster).map_err(|error| {
            Failure::new(format!(
                "{error}\n{lifted}\
                 The move's constraint stays until `ringwright resource clear {id} {node}`."
            ))
        })?;
        let now = self.target.configuration.read()?;
        let mut running = self.instances(&now, promoted);
        // A node that was lost meanwhile has never reported its stop.
        running.retain(|instance| {
            !now.status.nodes.iter().any(|it| {
                it.attrs.get("uname") == Some(&instance.node)
                    && it.attrs.get("crmd") == Some("offline")
            })
        });
        if let Some(shortfall) = shortfall(&ran, &running, self.node.as_deref()) {
            self.target
                .configuration
                .change(|now| resource::restore_relocations(now, &id, &cib))?;
            return Err(Failure::new(format!(
                "{id} {shortfall}: see the failed actions in `ringwright status`\n\
                 The attempt may have stopped or restarted it.\n\
                 Its constraints are as before the move, so the cluster may place it anew."
            )));
        }
        let mut out = anstream::stdout().lock();
        let after = nodes(&running).join(", ");
        write!(out, "{lifted}")?;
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

    /// Fails unless the scheduler would take the resource from the nodes `before` to its target.
    /// Even a hopeless attempt isn't harmless: its ban stops the resource, and its preference
    /// replaces that of an earlier move.
    fn check_would_move(&self, before: &[String], promoted: bool) -> Result<(), Failure> {
        let id = &self.resource;
        let mut cib = self.target.configuration.read_for_scheduler()?;
        self.edit(&mut cib, None, resource::move_to)?;
        let is_wanted = |node: &str| match &self.node {
            Some(target) => target == node,
            None => !before.iter().any(|it| it == node),
        };
        let would_move = changes(&cib, id)?.iter().any(|it| {
            let has_role = !promoted || it.next_role.or(it.role) == Some(Role::Promoted);
            !it.blocked && has_role && it.dest.as_deref().is_some_and(is_wanted)
        });
        if would_move {
            return Ok(());
        }
        let target = self.node.as_deref().unwrap_or("another node");
        Err(Failure::new(format!(
            "{id} can't move to {target}: `ringwright place --why {id}` says why"
        )))
    }

    /// Adds the constraint that `edit` makes. It remains until it is cleared, or until its lifetime
    /// ends.
    pub(super) fn add_constraint(
        mut self,
        edit: fn(&mut Cib, &Relocation<'_>) -> EditResult<String>,
    ) -> Result<(), Failure> {
        if let Ok(cluster) = self.target.configuration.require_cluster() {
            self.check_node(cluster)?;
        }
        let until = self.expiry()?;
        let add = |cib: &mut Cib| self.edit(cib, until.as_deref(), edit);
        let description = self.target.change(add)?;
        Ok(writeln!(anstream::stdout(), "{description}")?)
    }

    /// Fails if the named node never runs resources.
    fn check_node(&self, cluster: &Control) -> Result<(), Failure> {
        let Some(name) = &self.node else {
            return Ok(());
        };
        let state = cluster.resources()?;
        let node = state.nodes.iter().find(|node| node.name == *name);
        match node.map(|node| node.state) {
            Some(NodeState::VotingOnly | NodeState::Pacemaker) => Err(Failure::new(format!(
                "{name} only votes: resources run on ringwright nodes"
            ))),
            _ => Ok(()),
        }
    }

    /// Returns true if the command is about the resource's promoted instances. As in pcs, that is
    /// so with `--promoted`, and also whenever the resource has a promoted instance.
    fn applies_to_promoted(&self, cib: &Cib) -> bool {
        self.promoted || !self.instances(cib, true).is_empty()
    }

    /// Returns the running instances of the resource or its members, or with `promoted` only the
    /// promoted ones.
    fn instances(&self, cib: &Cib, promoted: bool) -> Vec<Active> {
        let mut found = active(cib, &Options::default()).unwrap_or_default();
        found.retain(|it| is_inside(cib, &self.resource, &it.resource));
        found.retain(|it| !promoted || it.role == Role::Promoted);
        found
    }

    /// Applies `edit` to a configuration, and returns its description of the new constraint. The
    /// constraint expires at `until`.
    fn edit(
        &self,
        cib: &mut Cib,
        until: Option<&str>,
        edit: fn(&mut Cib, &Relocation<'_>) -> EditResult<String>,
    ) -> EditResult<String> {
        let current_nodes = nodes(&self.instances(cib, self.applies_to_promoted(cib)));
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

/// Returns how a move has failed, given the instances before and after it.
fn shortfall(ran: &[Active], running: &[Active], target: Option<&str>) -> Option<String> {
    let after = nodes(running);
    if after.is_empty() {
        return Some("has stopped".to_owned());
    }
    if after == nodes(ran) {
        return Some("has not moved".to_owned());
    }
    let there = after.join(", ");
    // A resource that fails to start on its target goes on to any other node.
    if let Some(target) = target.filter(|it| !after.iter().any(|node| node == it)) {
        return Some(format!("went to {there} instead of {target}"));
    }
    let is_running = |id: &str| running.iter().any(|it| base_id(&it.resource) == id);
    let mut members = ran.iter().map(|it| base_id(&it.resource));
    let lost = members.find(|id| !is_running(id))?;
    Some(format!("went to {there} without {lost}"))
}

/// Returns the sorted nodes of these instances.
fn nodes(instances: &[Active]) -> Vec<String> {
    let nodes: BTreeSet<String> = instances.iter().map(|it| it.node.to_string()).collect();
    nodes.into_iter().collect()
}

/// Returns the changes that the scheduler plans for the resource `id` and its members.
fn changes(cib: &Cib, id: &str) -> Result<Vec<Change>, Failure> {
    let placed = place(cib, &Options::default()).map_err(Failure::new)?;
    let mut changes = placed.changes;
    changes.retain(|it| is_inside(cib, id, &it.resource));
    Ok(changes)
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
    let leaves = |verb| matches!(verb, Verb::Move | Verb::Migrate | Verb::Stop | Verb::Demote);
    Ok(!changes(&cib, id)?.iter().any(|it| leaves(it.verb)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_succeeds_only_if_every_member_reaches_the_target() {
        let on = |node: &str, members: &[&str]| -> Vec<Active> {
            let instance = |&id: &&str| Active {
                resource: id.into(),
                instance: None,
                role: Role::Started,
                node: node.into(),
            };
            members.iter().map(instance).collect()
        };
        let group = ["ip", "web"];
        for (running, expected) in [
            (Vec::new(), Some("has stopped")),
            (on("n1", &group), Some("has not moved")),
            (on("n3", &group), Some("went to n3 instead of n2")),
            (on("n2", &["ip"]), Some("went to n2 without web")),
            (on("n2", &group), None),
        ] {
            let found = shortfall(&on("n1", &group), &running, Some("n2"));
            assert_eq!(found.as_deref(), expected);
        }
    }
}
