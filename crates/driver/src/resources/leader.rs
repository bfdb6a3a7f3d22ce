//! Leader election with leases.
//!
//! Leadership is a resource like any other: the members agree on its holder, which loses it when its lease expires, even if the holder's
//! process hangs.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ringwright_node::Config;
use ringwright_node::manager::{Change, ChangeError, Manager, Settings, StoredCib};
use ringwright_node::resource::{Action, ExitCode, Lease, Operation, Outcome, Renewal};
use ringwright_placement::Cib;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::Executor;
use crate::{Driver, Ended, Node, Refused, StartError, Store, Transport, host};

/// When this node's leadership expires; `None` if it doesn't lead.
type Lead = watch::Sender<Option<Instant>>;

/// Executor of a node whose only resources are leaderships.
#[derive(Clone, Debug, Default)]
pub(crate) struct Leaders(Arc<Mutex<BTreeMap<String, Lead>>>);

fn is_ahead(until: Option<Instant>) -> bool {
    until.is_some_and(|until| until > Instant::now())
}

impl Leaders {
    fn all(&self) -> MutexGuard<'_, BTreeMap<String, Lead>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn follow(&self, resource: &str) -> watch::Receiver<Option<Instant>> {
        let mut all = self.all();
        let lead = all
            .entry(resource.to_owned())
            .or_insert_with(|| watch::channel(None).0);
        lead.subscribe()
    }

    fn leads(&self, resource: &str) -> bool {
        self.all()
            .get(resource)
            .is_some_and(|lead| is_ahead(*lead.borrow()))
    }

    fn set(&self, resource: &str, until: Option<Instant>) {
        if let Some(lead) = self.all().get(resource) {
            lead.send_replace(until);
        }
    }
}

impl Executor for Leaders {
    async fn execute(&self, action: &Action, lease: Option<Lease<Instant>>) -> Outcome {
        let resource = &action.resource;
        match action.operation {
            Operation::Start => {
                // Without a lease, no node could take over from a process that hangs.
                let Some(Lease { until, .. }) = lease else {
                    return Outcome::done(ExitCode::NotConfigured).because("leadership is a lease");
                };
                self.set(resource, Some(until));
            }
            Operation::Stop => self.set(resource, None),
            Operation::Monitor if !self.leads(resource) => {
                return Outcome::done(ExitCode::NotRunning);
            }
            Operation::Monitor => {}
            _ => return Outcome::done(ExitCode::Unimplemented),
        }
        Outcome::done(ExitCode::Ok)
    }

    async fn renew(&self, resource: &str, until: Instant) -> Renewal {
        if !self.leads(resource) {
            return Renewal::Lost;
        }
        self.set(resource, Some(until));
        Renewal::Renewed
    }
}

/// Starts a node that can lead.
pub(crate) fn start(
    config: Config,
    seed: u64,
    transport: impl Transport,
    store: impl Store,
    address: watch::Receiver<bool>,
) -> Result<Node, StartError> {
    let settings = Settings::default()
        .with_unix_at_zero(host::since_1970().as_secs())
        .with_exact_leases(true);
    let config = config.with_resources(Some(settings));
    let leaders = Leaders::default();
    let mut node = Driver::start_with(config, seed, transport, store, address, leaders.clone())?;
    node.resources.leaders = Some(leaders);
    Ok(node)
}

/// This node's candidacy; see [`Node::lead`]. Dropping this doesn't end it: only [`Leadership::resign`] or leaving does.
#[derive(Clone, Debug)]
pub struct Leadership {
    node: Node,
    name: String,
    until: watch::Receiver<Option<Instant>>,
}

impl Leadership {
    /// Returns true while this node leads. Call this right before each operation reserved for the leader: it returns false once the lease
    /// has expired, even if this process was paused meanwhile.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        is_ahead(*self.until.borrow())
    }

    /// Waits until this node leads. Cancel safe.
    pub async fn won(&mut self) -> Result<(), Ended> {
        tokio::select! {
            biased;
            ended = self.node.ended() => Err(ended),
            _ = self.until.wait_for(|until| is_ahead(*until)) => Ok(()),
        }
    }

    /// Waits until this node no longer leads. Cancel safe.
    pub async fn lost(&mut self) {
        loop {
            let until = *self.until.borrow_and_update();
            let Some(until) = until.filter(|until| *until > Instant::now()) else {
                return;
            };
            tokio::select! {
                biased;
                _ = self.until.changed() => {}
                () = sleep_until(until) => {}
            }
        }
    }

    /// Steps down and ends the candidacy; another candidate takes over.
    pub async fn resign(self) -> Result<(), Refused> {
        self.node.set_candidate(&self.name, false).await
    }
}

/// Returns a change that adds the resource, with a rule that only candidates may hold it; `None` if it exists.
fn add_resource(base: &StoredCib, name: &str) -> Option<Change> {
    let id = resource(name);
    let mut cib = base.document().clone();
    if cib
        .resources
        .iter()
        .any(|resource| resource.attrs().id() == id)
    {
        return None;
    }
    let text = format!(
        r#"<cib validate-with="pacemaker-3.7" admin_epoch="0" epoch="0" num_updates="0"><configuration><crm_config/><nodes/><resources>
<primitive id="{id}" class="ocf" provider="ringwright" type="Leader"><meta_attributes id="{id}-meta"><nvpair id="{id}-lease"
 name="ringwright-lease" value="true"/></meta_attributes></primitive></resources><constraints><rsc_location id="{id}-who" rsc="{id}">
<rule id="{id}-rule" score="-INFINITY"><expression id="{id}-wants" attribute="{id}" operation="not_defined"/></rule></rsc_location>
</constraints></configuration><status/></cib>"#
    );
    let new = Cib::parse("leadership", &text)
        .expect("a valid configuration")
        .cib;
    cib.resources.extend(new.resources);
    cib.constraints.extend(new.constraints);
    let version = base.version();
    Some(Change::Replace {
        text: cib.to_xml().into(),
        base: Some((version.admin_epoch, version.epoch)),
    })
}

fn resource(name: &str) -> String {
    format!("leader-{name}")
}

impl Node {
    /// Becomes a candidate for the leadership `name`: at most one candidate leads at any time, and another takes over soon after the leader
    /// is gone. Names consist of letters, digits, `-`, `_` and `.`. Only for nodes started by [`Node::builder`] or
    /// [`Driver::start_leading`].
    ///
    /// Waits until the cluster has a quorum. [`Leadership::won`] waits for the outcome.
    ///
    /// ```no_run
    /// # async fn run(node: ringwright::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// let mut leader = node.lead("indexer").await?;
    /// leader.won().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn lead(&self, name: &str) -> Result<Leadership, Refused> {
        let fits = |c: char| c.is_ascii_alphanumeric() || ['-', '_', '.'].contains(&c);
        let Some(leaders) = self
            .resources
            .leaders
            .as_ref()
            .filter(|_| name.chars().all(fits))
        else {
            return Err(Refused::Leader(name.to_owned()));
        };
        let until = leaders.follow(&resource(name));
        self.until(|node| node.manager().is_some_and(Manager::is_quorate))
            .await?;
        loop {
            let name = name.to_owned();
            let change = self.query(move |node| {
                let base = node.manager().map(|manager| &manager.shared().base);
                base.and_then(|base| add_resource(base, &name))
            });
            let Some(change) = change.await? else {
                break;
            };
            match self.change(change).await {
                // Another node may be doing the same.
                Ok(_) | Err(Refused::Change(ChangeError::Stale { .. } | ChangeError::Lost)) => {}
                Err(refused) => return Err(refused),
            }
        }
        self.set_candidate(name, true).await?;
        Ok(Leadership {
            node: self.clone(),
            name: name.to_owned(),
            until,
        })
    }

    async fn set_candidate(&self, name: &str, is_candidate: bool) -> Result<(), Refused> {
        let me = self.me;
        let own_name = self.query(move |node| {
            let status = node.manager()?.shared().nodes.get(&me)?;
            Some(status.name.clone())
        });
        let change = Change::Attribute {
            node: own_name.await?.unwrap_or_else(|| me.to_string()),
            name: resource(name),
            value: is_candidate.then(|| "true".to_owned()),
        };
        self.change(change).await.map(|_| ())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn a_leadership_can_be_shortened() {
        let leaders = Leaders::default();
        let mut until = leaders.follow("leader-a");
        let earlier = Instant::now() + Duration::from_hours(1);
        leaders.set("leader-a", Some(earlier + Duration::from_hours(1)));
        until.mark_unchanged();
        assert_eq!(leaders.renew("leader-a", earlier).await, Renewal::Renewed);
        assert!(until.has_changed().unwrap(), "`lost` must wake");
        assert_eq!(*until.borrow(), Some(earlier));
    }
}
