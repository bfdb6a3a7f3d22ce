//! Follows where the resources of a run are, to check that each runs on one host, and not on none.
//!
//! A host *holds* a leased resource while the resource's guard is valid. It holds an unleased
//! resource from the call of `start`, or from a monitor that finds the resource running, until a
//! stop succeeds or a monitor finds the resource stopped. Both end with the host's process.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use ringwright_runtime::observer::ResourceChange as Change;

/// One resource on one host.
#[derive(Clone, Debug, Default)]
pub(crate) struct Instance {
    /// The name of the host's cluster.
    cluster: String,
    /// True if the resource obeys a lease.
    is_leased: bool,
    /// True if the program accepts two holders during a cut.
    accepts_two_holders: bool,
    /// How many running nodes on the host declare the resource. A node may start before its
    /// predecessor has ended.
    nodes: usize,
    /// The periods in which the host has held the resource. The last period may end in the future.
    held: Vec<Range<Duration>>,
    /// True from a successful start to the next failure or stop.
    is_started: bool,
}

impl Instance {
    fn holds(&self, now: Duration) -> bool {
        self.held.last().is_some_and(|period| now < period.end)
    }

    /// Moves the end of the current period, or begins a period. Returns true if it has begun one.
    fn hold(&mut self, now: Duration, until: Duration) -> bool {
        let begins = !self.holds(now) && now < until;
        if begins {
            self.held.push(now..until);
        } else if let Some(period) = self.held.last_mut().filter(|period| now < period.end) {
            period.end = until;
        }
        begins
    }

    fn end(&mut self, now: Duration) {
        self.hold(now, now);
        self.is_started = false;
    }
}

/// One resource on all hosts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Resource {
    /// The resource on each host that has declared it.
    hosts: BTreeMap<Arc<str>, Instance>,
    /// The host on which it has last started; `None` if it has never started.
    pub(crate) last_host: Option<Arc<str>>,
    /// True if it was first declared after another resource had started, as by an upgrade.
    pub(crate) is_added: bool,
    /// The host and the reason of the last failed start or monitor.
    last_failure: Option<String>,
    /// True if a host has begun to hold it since the last check.
    is_unchecked: bool,
}

impl Resource {
    /// Returns the hosts on which the resource is started, and still held.
    pub(crate) fn running(&self, now: Duration) -> impl Iterator<Item = (&Arc<str>, &Instance)> {
        let hosts = self.hosts.iter();
        hosts.filter(move |(_, instance)| instance.is_started && instance.holds(now))
    }

    /// Returns the end of a sentence about a resource that doesn't run.
    pub(crate) fn why_stopped(&self) -> String {
        self.last_failure.as_ref().map_or_else(
            || "no start or monitor has failed, so check its constraints and the quorum".into(),
            |failure| format!("it has last failed on {failure}"),
        )
    }

    /// Returns when two hosts have first held the resource together, with the earlier holder first.
    fn overlap(&self) -> Option<(Duration, [&str; 2], bool)> {
        let periods = || {
            let hosts = self
                .hosts
                .iter()
                .filter(|(_, instance)| !instance.accepts_two_holders);
            hosts.flat_map(|(host, instance)| {
                instance
                    .held
                    .iter()
                    .map(move |period| (&**host, instance, period))
            })
        };
        periods()
            .flat_map(|one| periods().map(move |other| (one, other)))
            .filter(|((first, one, earlier), (second, other, later))| {
                first != second
                    && one.cluster == other.cluster
                    && earlier.contains(&later.start)
                    && !later.is_empty()
            })
            .map(|((first, one, _), (second, _, later))| {
                (later.start, [first, second], one.is_leased)
            })
            .min()
    }
}

/// The resources of a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Resources {
    /// The resources that any node has declared, by name.
    pub(crate) declared: BTreeMap<String, Resource>,
    /// The resources that needn't run; see [`Trial::allow_stopped`](crate::Trial::allow_stopped).
    pub(crate) optional: BTreeSet<String>,
    /// The hosts that are on standby.
    pub(crate) standby: BTreeSet<Arc<str>>,
    /// True if a failover takes many seconds.
    pub(crate) fail_over_slowly: bool,
}

impl Resources {
    /// Notes a change. Returns true if the resource has now started on another host than before.
    pub(crate) fn on_change(
        &mut self,
        now: Duration,
        host: &Arc<str>,
        name: &str,
        change: Change<'_>,
    ) -> bool {
        let is_added = !self.declared.contains_key(name)
            && self
                .declared
                .values()
                .any(|resource| resource.last_host.is_some());
        let resource = self.declared.entry(name.into()).or_default();
        resource.is_added |= is_added;
        let instance = resource.hosts.entry(host.clone()).or_default();
        match change {
            Change::Declared {
                cluster,
                is_leased,
                accepts_two_holders,
                fails_over_slowly,
            } => {
                (instance.cluster, instance.is_leased) = (cluster.into(), is_leased);
                instance.accepts_two_holders = accepts_two_holders;
                instance.nodes += 1;
                self.fail_over_slowly |= fails_over_slowly;
                self.standby.remove(host);
            }
            Change::Withdrawn => {
                instance.nodes = instance.nodes.saturating_sub(1);
                // An unleased resource goes on until the stop that follows.
                if instance.is_leased {
                    instance.end(now);
                }
            }
            Change::Lease(time) => resource.is_unchecked |= instance.hold(now, now + time),
            Change::Starting | Change::Running if !instance.is_leased => {
                resource.is_unchecked |= instance.hold(now, Duration::MAX);
            }
            Change::Stopped if !instance.is_leased => instance.end(now),
            Change::Failed(why) => resource.last_failure = Some(format!("{host}: {why}")),
            _ => {}
        }
        match change {
            Change::Running if instance.holds(now) => {
                let was_started = std::mem::replace(&mut instance.is_started, true);
                // With two accepted holders, their monitors take turns.
                !was_started
                    && (resource.last_host.replace(host.clone()))
                        .is_some_and(|previous| previous != *host)
            }
            Change::Starting | Change::Failed(_) | Change::Stopping | Change::Stopped => {
                instance.is_started = false;
                false
            }
            _ => false,
        }
    }

    /// Ends everything that a host's process has held.
    pub(crate) fn end_process(&mut self, now: Duration, host: &str) {
        self.standby.remove(host);
        let resources = self.declared.values_mut();
        for instance in resources.filter_map(|resource| resource.hosts.get_mut(host)) {
            instance.end(now);
            instance.nodes = 0;
        }
    }

    /// Returns when and how a resource has run on two hosts. Call this between steps: within a
    /// step, one host may have begun to hold a resource before another host's earlier end is known.
    pub(crate) fn find_two_holders(&mut self) -> Option<(Duration, String)> {
        self.declared.iter_mut().find_map(|(name, resource)| {
            std::mem::take(&mut resource.is_unchecked).then_some(())?;
            let (time, [first, second], is_leased) = resource.overlap()?;
            let state = if is_leased {
                "still has a valid guard"
            } else {
                "has neither stopped it nor lost power"
            };
            let text =
                format!("resource {name} runs on two nodes: {second} runs it, but {first} {state}");
            Some((time, text))
        })
    }

    /// Returns the resources that have to run, with their names.
    pub(crate) fn required(&self) -> impl Iterator<Item = (&String, &Resource)> {
        let resources = self.declared.iter();
        resources.filter(|(name, _)| !self.optional.contains(*name))
    }

    /// Returns the names of the resources that a healthy cluster would have to start or to stop,
    /// each with the number of its hosts.
    pub(crate) fn misplaced(&self, now: Duration) -> BTreeMap<String, usize> {
        let mut misplaced = BTreeMap::new();
        for (name, resource) in &self.declared {
            let clusters = resource.running(now).map(|(_, instance)| &instance.cluster);
            let count = resource.running(now).count();
            // A program may end its nodes, or put the only host that suits on standby.
            let is_wanted = resource.hosts.values().any(|instance| instance.nodes > 0)
                && self.standby.is_empty()
                && !self.optional.contains(name);
            // A run may have several clusters, and each may run the resource once.
            if count == 0 && is_wanted || count > clusters.collect::<BTreeSet<_>>().len() {
                misplaced.insert(name.clone(), count);
            }
        }
        misplaced
    }
}
