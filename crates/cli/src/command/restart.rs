//! `ringwright resource restart` and `resource failcount`.

use std::io::Write;
use std::time::Duration;

use clap::Args;
use ringwright_cib::edit::EditResult;
use ringwright_cib::edit::resource::{self, Relocation};
use ringwright_cib::primitive::base_id;
use ringwright_cib::{Cib, Resource};
use ringwright_control::resources::Resources;
use ringwright_placement::{Options, ResourceOverview, overview};
use ringwright_term::Failure;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::sleep;

use crate::configuration::Configuration;

/// Number of status queries per second.
const POLLS_PER_SECOND: u32 = 5;

/// A resource to restart.
#[derive(Debug, Args)]
pub(super) struct Restart {
    /// Id of the resource
    resource: String,
    /// Restart only the instances of a clone on this node
    node: Option<String>,
    /// How long to wait for the stop, and again for the start, in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    wait: u64,
    #[command(flatten)]
    configuration: Configuration,
}

impl Restart {
    /// Stops a resource and everything that depends on it, then lets it start again.
    pub(super) fn run(&self) -> Result<(), Failure> {
        let id = &self.resource;
        let cib = self.configuration.read()?;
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
        let runs = self.running(&inside)?;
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
        let mut poller = Poller::new()?;
        let before = self.configuration.change(|cib| {
            let before = cib.clone();
            self.stop(cib).map(|()| before)
        })?;
        let stopped = self.until(&mut poller, |now| now == 0, &inside);
        // Enable it again even after an error.
        self.configuration.change(|cib| self.resume(cib, &before))?;
        stopped?;
        self.until(&mut poller, |now| now >= runs, &inside)?;
        Ok(writeln!(anstream::stdout(), "{id} was restarted{there}")?)
    }

    /// Disables the resource, or bans it from the node.
    fn stop(&self, cib: &mut Cib) -> EditResult {
        if self.node.is_none() {
            return resource::set_disabled(cib, &self.resource, true);
        }
        let relocation = Relocation::new(&self.resource, self.node.as_deref());
        resource::ban(cib, &relocation).map(drop)
    }

    /// Undoes [`Restart::stop`].
    fn resume(&self, cib: &mut Cib, before: &Cib) -> EditResult {
        let id = &self.resource;
        if self.node.is_some() {
            return resource::restore_relocations(cib, id, before);
        }
        let role = resource::target_role(&mut before.clone(), id)?;
        resource::set_meta(cib, id, &[("target-role".to_owned(), role)])
    }

    /// Returns the number of running instances, on the node if one is named.
    fn running(&self, inside: &[String]) -> Result<usize, Failure> {
        let mut state = self.configuration.cluster()?.resources()?;
        if let Some(node) = &self.node {
            for resource in &mut state.resources {
                resource.nodes.retain(|it| it == node);
                resource.maybe.retain(|it| it == node);
            }
        }
        Ok(instances(&state, inside))
    }

    fn until(
        &self,
        poller: &mut Poller,
        is_done: impl Fn(usize) -> bool,
        inside: &[String],
    ) -> Result<(), Failure> {
        let mut polls = 0_u64;
        while !is_done(self.running(inside)?) {
            polls += 1;
            if polls > self.wait * u64::from(POLLS_PER_SECOND) {
                return Err(Failure::new(format!(
                    "{} has not stopped or started within {} s: see `ringwright status`",
                    self.resource, self.wait
                )));
            }
            poller.once()?;
        }
        Ok(())
    }
}

/// Returns the number of instances of these resources that run or may run.
pub(super) fn instances(state: &Resources, ids: &[impl AsRef<str>]) -> usize {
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

/// Waits between status queries. A signal interrupts this with an error, so that the resource doesn't stay stopped.
struct Poller {
    runtime: Runtime,
    interrupt: Signal,
    terminate: Signal,
    hangup: Signal,
}

impl Poller {
    fn new() -> Result<Self, Failure> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        // Signal handlers need a runtime context.
        let guard = runtime.enter();
        let interrupt = signal(SignalKind::interrupt())?;
        let terminate = signal(SignalKind::terminate())?;
        let hangup = signal(SignalKind::hangup())?;
        drop(guard);
        Ok(Self {
            runtime,
            interrupt,
            terminate,
            hangup,
        })
    }

    fn once(&mut self) -> Result<(), Failure> {
        let pause = Duration::from_secs(1) / POLLS_PER_SECOND;
        let has_elapsed = self.runtime.block_on(async {
            tokio::select! {
                () = sleep(pause) => true,
                _ = self.interrupt.recv() => false,
                _ = self.terminate.recv() => false,
                _ = self.hangup.recv() => false,
            }
        });
        if has_elapsed {
            Ok(())
        } else {
            Err(Failure::new("interrupted"))
        }
    }
}

/// Failures to show.
#[derive(Debug, Args)]
pub(super) struct FailCount {
    /// `show`, accepted for pcs, then the id of a resource; all if there is none
    #[arg(value_name = "RESOURCE")]
    words: Vec<String>,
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
        let resources = self.configuration.cluster()?.resources()?;
        let mut out = anstream::stdout().lock();
        let mut is_empty = true;
        for node in &resources.nodes {
            for (name, value) in &node.attributes {
                // `fail-count-ClusterIP#monitor_30000`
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
