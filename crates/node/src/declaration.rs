//! Resources and constraints as Rust values, their checks, their text for the other members, and
//! their elements in Pacemaker's configuration (the CIB).

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;
use core::net::IpAddr;
use core::ops::RangeInclusive;
use core::time::Duration;

use ringwright_scheduler::cib::options::LEASE;
use ringwright_scheduler::cib::{
    self, Colocation, Expression, INFINITY, Location, Operation, Order, Primitive,
};
use ringwright_totem::NodeId;

use crate::quorum::Rule;

/// How much a resource wants a node, from `-Score::INFINITY` to [`Score::INFINITY`]. A node with
/// any other score doesn't start. Source: Pacemaker's scores.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Score(pub i32);

impl Score {
    /// The score of a mandatory constraint, 1,000,000. It means "must". Its negative means "must
    /// not", which wins over "must".
    pub const INFINITY: Self = Self(INFINITY);

    pub(crate) fn check(self) -> Result<(), String> {
        if (-INFINITY..=INFINITY).contains(&self.0) {
            return Ok(());
        }
        Err("a score must be from -INFINITY to INFINITY, which is 1000000".into())
    }
}

impl core::ops::Neg for Score {
    type Output = Self;

    fn neg(self) -> Self {
        Self(self.0.saturating_neg())
    }
}

/// Shows a number, `INFINITY` or `-INFINITY`.
impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.saturating_abs() {
            INFINITY => f.write_str(&cib::score::text(self.0)),
            _ => self.0.fmt(f),
        }
    }
}

/// The id of the fence device that stands for the program's fencing.
pub(crate) const FENCE_DEVICE: &str = "ringwright-fencing";
/// The valid monitor intervals and timeouts.
const TIMES: RangeInclusive<Duration> = Duration::from_millis(10)..=Duration::from_hours(24);

/// Something that the cluster keeps running on exactly one node, such as a worker. Source:
/// Pacemaker's primitive.
///
/// The cluster runs what its present members declare, and a resource only runs on nodes that
/// declare it. If the members differ in a resource's settings or constraints, as during an upgrade,
/// the declaration in force stays until its last node stops or goes on standby. A colocation or an
/// order counts as a constraint of the resource that depends on the other.
///
/// A resource whose monitor fails is restarted. It moves to another node after
/// [several failures](Resource::migration_threshold), or after one failed start. It may return a
/// minute later. Each time it fails there again, that pause becomes four times as long, up to a
/// day, unless no other node can run it. If a leased resource has failed on every node that may run
/// it, it is tried again after 2 s, and then after pauses that grow to a minute.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct Resource {
    /// The resource's name, which is its id in the CIB.
    pub(crate) name: String,
    /// True if the resource obeys a lease.
    pub(crate) is_leased: bool,
    /// For a floating address, the address as the program has written it.
    pub(crate) address: Option<String>,
    /// See [`Resource::monitor_interval`].
    monitor_interval: Duration,
    /// See [`Resource::timeout`].
    pub(crate) timeout: Duration,
    /// See [`Resource::stickiness`].
    stickiness: i32,
    /// See [`Resource::migration_threshold`].
    pub(crate) migration_threshold: u32,
}

impl Resource {
    /// Declares a resource that **obeys a lease**: it never acts after its lease has ended, and it
    /// ends with its process. It needs no fencing, because another node only starts it once that
    /// lease has expired.
    ///
    /// A name has up to 64 ASCII letters, digits, `-`, `_` and `.`, and begins with a letter.
    pub fn leased(name: &str) -> Self {
        Self {
            name: name.into(),
            is_leased: true,
            address: None,
            monitor_interval: Duration::from_secs(1),
            timeout: Duration::from_secs(20),
            stickiness: 1,
            migration_threshold: 3,
        }
    }

    /// Declares a resource that runs until it is stopped, such as another program or a mounted
    /// disk. If its node is lost, or can't stop it, it only starts elsewhere once that node has
    /// been fenced. So it is refused without fencing, except under
    /// [`Quorum::two_node_accepting_two_holders`](crate::Quorum::two_node_accepting_two_holders).
    ///
    /// With such a resource, the whole ring waits for a silent node as long as corosync does, and
    /// all leases are as long.
    pub fn unleased(name: &str) -> Self {
        Self {
            is_leased: false,
            ..Self::leased(name)
        }
    }

    /// Sets how often the running resource is monitored, from 10 ms to a day. Default: 1 s.
    pub fn monitor_interval(mut self, interval: Duration) -> Self {
        self.monitor_interval = interval;
        self
    }

    /// Sets how long a start, a stop or a monitor may take before it counts as failed, from 10 ms
    /// to a day. Default: 20 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Sets the score that the resource's present node gets, from 0 to [`Score::INFINITY`]. If it
    /// exceeds a [preference](Constraint::location), the resource doesn't move back when the
    /// preferred node returns. Default: 1. Source: `resource-stickiness`.
    pub fn stickiness(mut self, score: Score) -> Self {
        self.stickiness = score.0;
        self
    }

    /// Sets after how many failed monitors the resource leaves a node, from 1 to 1,000,000.
    /// Default: 3. Source: `migration-threshold`.
    pub fn migration_threshold(mut self, failures: u32) -> Self {
        self.migration_threshold = failures;
        self
    }

    /// Returns the resource's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns true if the resource obeys a lease, as a floating address does too.
    #[must_use]
    pub fn is_leased(&self) -> bool {
        self.is_leased
    }

    /// Returns the name of the resource's agent in the CIB. A resource whose kind changes so gets
    /// another agent, and is restarted.
    pub(crate) fn agent(&self) -> &'static str {
        match (&self.address, self.is_leased) {
            (Some(_), _) => "ocf:heartbeat:IPaddr2",
            (None, true) => "ocf:embedded:leased",
            (None, false) => "ocf:embedded:unleased",
        }
    }

    /// Returns what two nodes have to agree on to run the resource for each other.
    pub(crate) fn kind(&self) -> String {
        match (&self.address, self.is_leased) {
            (Some(address), _) => format!("address-{address}"),
            (None, true) => "leased".into(),
            (None, false) => "unleased".into(),
        }
    }

    /// Returns the resource's line of a declaration, with all `constraints` whose subject
    /// it is. Their order doesn't matter.
    pub(crate) fn to_line(&self, constraints: &[Constraint]) -> String {
        let own = constraints
            .iter()
            .filter(|constraint| constraint.subject() == self.name);
        let mut words: BTreeSet<_> = own
            .map(|constraint| match &constraint.0 {
                Kind::Location(_, node, score) => format!(" location={node}:{score}"),
                Kind::Colocation(_, with, score) => format!(" colocation={with}:{score}"),
                Kind::Order(first, _) => format!(" after={first}"),
            })
            .collect();
        words.extend(
            self.address
                .iter()
                .map(|address| format!(" address={address}")),
        );
        format!(
            "{} leased={} monitor={} timeout={} stickiness={} threshold={}{}\n",
            self.name,
            self.is_leased,
            self.monitor_interval.as_millis(),
            self.timeout.as_millis(),
            self.stickiness,
            self.migration_threshold,
            String::from_iter(words)
        )
    }

    /// Reads a line of a member's declaration; `None` if it is invalid.
    pub(crate) fn from_line(line: &str) -> Option<(Self, Vec<Constraint>)> {
        let mut words = line.split(' ');
        let (mut resource, mut constraints) = (Self::leased(words.next()?), Vec::new());
        for word in words {
            let ((key, value), name) = (word.split_once('=')?, resource.name.clone());
            let millis = || value.parse().ok().map(Duration::from_millis);
            let scored = || {
                let (other, score) = value.split_once(':')?;
                Some((other, score.parse().ok()?))
            };
            match key {
                "leased" => resource.is_leased = value.parse().ok()?,
                "address" => resource.address = Some(value.into()),
                "monitor" => resource.monitor_interval = millis()?,
                "timeout" => resource.timeout = millis()?,
                "stickiness" => resource.stickiness = value.parse().ok()?,
                "threshold" => resource.migration_threshold = value.parse().ok()?,
                "location" => {
                    let (node, score) = scored()?;
                    constraints.push(Kind::Location(name, node.parse().ok()?, score));
                }
                "colocation" => {
                    let (with, score) = scored()?;
                    constraints.push(Kind::Colocation(name, with.into(), score));
                }
                "after" => constraints.push(Kind::Order(value.into(), name)),
                // A later release may know more.
                _ => {}
            }
        }
        resource.check().ok()?;
        Some((resource, constraints.into_iter().map(Constraint).collect()))
    }

    fn check(&self) -> Result<(), &'static str> {
        let is_plain = self
            .name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        if !is_plain || self.name.len() > 64 || !self.name.starts_with(char::is_alphabetic) {
            Err(
                "a name has up to 64 ASCII letters, digits, `-`, `_` and `.`, and begins with a letter",
            )
        } else if self
            .address
            .iter()
            .any(|address| address.contains(char::is_whitespace))
        {
            Err("an address has no white space")
        } else if self.name == FENCE_DEVICE {
            Err("this name is reserved")
        } else if !TIMES.contains(&self.monitor_interval) || !TIMES.contains(&self.timeout) {
            Err("its `monitor_interval` and `timeout` must be from 10 ms to a day")
        } else if !(0..=INFINITY).contains(&self.stickiness) {
            Err("its `stickiness` must be from 0 to INFINITY")
        } else if !(1..=INFINITY.unsigned_abs()).contains(&self.migration_threshold) {
            Err("its `migration_threshold` must be from 1 to 1000000")
        } else {
            Ok(())
        }
    }

    pub(crate) fn primitive(&self, rule: Rule) -> Primitive {
        let [interval, timeout] =
            [self.monitor_interval, self.timeout].map(|time| format!("{}ms", time.as_millis()));
        let mut primitive = Primitive::new(&self.name, self.agent())
            .meta(LEASE, &self.is_leased.to_string())
            .meta("resource-stickiness", &self.stickiness.to_string())
            .meta("migration-threshold", &self.migration_threshold.to_string());
        for (name, interval) in [("start", "0"), ("stop", "0"), ("monitor", &interval)] {
            primitive =
                primitive.operation(Operation::new(name, interval).set("timeout", &timeout));
        }
        // Both halves of a split renew their leases, so a lease alone protects nothing.
        if rule == Rule::TwoNodeWithFencing {
            primitive = primitive.meta("requires", "fencing");
        }
        let parts = self
            .address
            .iter()
            .flat_map(|address| address.splitn(2, '/'));
        for (name, value) in ["ip", "cidr_netmask"].into_iter().zip(parts) {
            primitive = primitive.param(name, value);
        }
        primitive
    }
}

/// Returns the resource for a floating address such as `192.0.2.7/24`.
pub fn floating_address(name: &str, address: &str) -> Resource {
    // Each monitor asks the network for a second owner. A removed address is noticed without a
    // monitor.
    Resource {
        address: Some(address.into()),
        ..Resource::leased(name).monitor_interval(Duration::from_secs(10))
    }
}

/// A rule for where resources run, or in which order they start. Source: Pacemaker's constraints.
///
/// A resource runs on the node with the highest sum of scores, and never on a node with a negative
/// sum. Among equal nodes, the node with the fewest resources wins. Scores range from `-INFINITY`
/// to [`Score::INFINITY`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct Constraint(Kind);

/// The arguments of each constructor of [`Constraint`].
#[derive(Clone, Debug, PartialEq, Eq)]
enum Kind {
    /// A resource, a node and a score.
    Location(String, u32, i32),
    /// The dependent resource, the primary resource and a score.
    Colocation(String, String, i32),
    /// The resource that starts first, and the resource that starts then.
    Order(String, String),
}

impl Constraint {
    /// Adds `score` to a resource's score on a node. With a positive score, even `INFINITY`, the
    /// resource prefers that node, but runs elsewhere while that node is away. With `-INFINITY`, it
    /// never runs there.
    pub fn location(resource: &str, node: impl Into<NodeId>, score: Score) -> Self {
        Self(Kind::Location(resource.into(), node.into().0, score.0))
    }

    /// Adds `score` to a resource's score on the node that `with` is placed on. With `INFINITY`,
    /// `resource` runs only there, and with `-INFINITY` never there. The preferences and failures
    /// of `resource` also count for `with`. This implies no order.
    pub fn colocation(resource: &str, with: &str, score: Score) -> Self {
        Self(Kind::Colocation(resource.into(), with.into(), score.0))
    }

    /// Starts `then` only after `first` has started, on any node, and stops them in the opposite
    /// order. If `first` restarts, so does `then`. A leased resource that fails or loses its lease
    /// stops at once, whatever the order.
    pub fn order(first: &str, then: &str) -> Self {
        Self(Kind::Order(first.into(), then.into()))
    }

    /// Returns the resource that this constraint places or delays.
    pub(crate) fn subject(&self) -> &str {
        match &self.0 {
            Kind::Location(resource, ..) | Kind::Colocation(resource, ..) => resource,
            Kind::Order(_, then) => then,
        }
    }

    /// Checks this constraint against the resources, the `earlier` constraints, and the nodes if
    /// they are given.
    pub(crate) fn check(
        &self,
        resources: &BTreeSet<&str>,
        nodes: Option<&[u32]>,
        earlier: &[Self],
    ) -> Result<(), String> {
        let (resource, other, score) = match &self.0 {
            Kind::Location(_, node, _) if nodes.is_some_and(|all| !all.contains(node)) => {
                return Err(format!("node {node} isn't among the peers"));
            }
            Kind::Location(resource, _, score) => (resource, None, *score),
            Kind::Colocation(resource, with, score) => (resource, Some(with), *score),
            Kind::Order(first, then) => (first, Some(then), 0),
        };
        if let Some(unknown) = [resource]
            .into_iter()
            .chain(other)
            .find(|name| !resources.contains(name.as_str()))
        {
            Err(format!("there is no resource {unknown:?}"))
        } else if other == Some(resource) {
            Err("it names the same resource twice".into())
        } else if let Err(why) = Score(score).check() {
            Err(why)
        } else if let Some(rival) = earlier.iter().find(|other| other.has_same_subject(self)) {
            Err(format!("there already is {rival}"))
        } else if self.closes_cycle(earlier) {
            Err("it forms a cycle with earlier constraints".into())
        } else {
            Ok(())
        }
    }

    /// Returns true if both constraints differ at most in their scores.
    fn has_same_subject(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Kind::Location(a, x, _), Kind::Location(b, y, _)) => (a, x) == (b, y),
            (Kind::Colocation(a, x, _), Kind::Colocation(b, y, _)) => (a, x) == (b, y),
            _ => self == other,
        }
    }

    /// Returns the two resources of a colocation or an order.
    pub(crate) fn edge(&self) -> Option<(&str, &str)> {
        match &self.0 {
            Kind::Location(..) => None,
            Kind::Colocation(from, to, _) | Kind::Order(from, to) => Some((from, to)),
        }
    }

    /// Returns true if earlier constraints of the same kind lead from this constraint's second
    /// resource back to its first.
    fn closes_cycle(&self, earlier: &[Self]) -> bool {
        let Some((start, next)) = self.edge() else {
            return false;
        };
        let alike = earlier
            .iter()
            .filter(|other| core::mem::discriminant(&other.0) == core::mem::discriminant(&self.0));
        let (mut reached, mut pending) = (BTreeSet::new(), alloc::vec![next]);
        while let Some(resource) = pending.pop() {
            let edges = alike.clone().filter_map(Self::edge);
            pending.extend(
                edges
                    .filter(|(from, to)| *from == resource && reached.insert(*to))
                    .map(|(_, to)| to),
            );
        }
        reached.contains(start)
    }

    /// Returns the constraint as in a CIB. Without influence, a colocation's dependent resource
    /// never makes its primary move.
    pub(crate) fn element(&self, has_influence: bool) -> cib::Constraint {
        match &self.0 {
            // With a rule, the configuration needn't list the node, which may come and go.
            Kind::Location(resource, node, score) => {
                let is_node = Expression::compare("#uname", "eq", &node.to_string());
                Location::by_rules(resource, [cib::Rule::all([is_node]).score(*score)]).into()
            }
            Kind::Colocation(resource, with, score) => Colocation::new(resource, with, *score)
                .set("influence", &has_influence.to_string())
                .into(),
            Kind::Order(first, then) => Order::new(first, then).into(),
        }
    }
}

/// Shows the constraint as the call that makes it, such as `order("ip", "worker")`.
impl fmt::Display for Constraint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Kind::Location(resource, node, score) => {
                write!(f, "location({resource:?}, {node}, {})", Score(*score))
            }
            Kind::Colocation(resource, with, score) => {
                write!(f, "colocation({resource:?}, {with:?}, {})", Score(*score))
            }
            Kind::Order(first, then) => write!(f, "order({first:?}, {then:?})"),
        }
    }
}

/// Everything that a program has said about resources.
#[derive(Clone, Debug, Default)]
pub struct Declaration {
    /// The resources, in the program's order.
    pub resources: Vec<Resource>,
    /// The constraints, in the program's order.
    pub constraints: Vec<Constraint>,
    /// True if the program can fence nodes.
    pub can_fence: bool,
}

impl Declaration {
    /// Returns the name and the IP address of each valid floating address.
    pub fn addresses(&self) -> impl Iterator<Item = (&str, IpAddr)> {
        self.resources.iter().filter_map(|resource| {
            let address = resource.address.as_ref()?.split('/').next()?;
            Some((resource.name(), address.parse().ok()?))
        })
    }

    /// Returns true if the program has said nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.resources.is_empty() && self.constraints.is_empty() && !self.can_fence
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.resources.iter().any(|resource| resource.name == name)
    }

    /// Removes a resource, and the constraints that name it.
    pub(crate) fn remove(&mut self, name: &str) {
        self.resources.retain(|resource| resource.name != name);
        self.constraints.retain(|constraint| {
            let (one, other) = constraint.edge().unwrap_or((constraint.subject(), ""));
            one != name && other != name
        });
    }

    /// Returns the nodes that location constraints name.
    pub(crate) fn located_nodes(&self) -> Vec<u32> {
        let node = |constraint: &Constraint| match constraint.0 {
            Kind::Location(_, node, _) => Some(node),
            _ => None,
        };
        self.constraints.iter().filter_map(node).collect()
    }

    /// Says why the resources can't run under a rule for quorum.
    pub(crate) fn check_rule(&self, rule: Rule) -> Result<(), String> {
        let unleased = self.resources.iter().find(|resource| !resource.is_leased);
        match (rule, self.can_fence, unleased) {
            _ if self.is_empty() => Ok(()),
            (Rule::TwoNodeWithFencing, false, _) => {
                Err("`Quorum::two_node_with_fencing` needs `fencing`".into())
            }
            (Rule::TwoNodeAcceptingTwoHolders, true, _) => {
                Err("with `fencing`, use `Quorum::two_node_with_fencing`".into())
            }
            (Rule::Majority | Rule::TieBreaker(_), false, Some(resource)) => Err(format!(
                "resource {:?}: it could run twice after its node is lost: add `fencing`, or make \
                 it obey a lease with `Resource::leased`",
                resource.name
            )),
            _ => Ok(()),
        }
    }

    pub(crate) fn check(&self, nodes: &[u32], rule: Rule) -> Result<(), String> {
        self.check_rule(rule)?;
        let mut names = BTreeSet::new();
        for resource in &self.resources {
            let checked = if names.insert(resource.name()) {
                resource.check()
            } else {
                Err("it is declared twice")
            };
            checked.map_err(|why| format!("resource {:?}: {why}", resource.name))?;
        }
        for (index, constraint) in self.constraints.iter().enumerate() {
            constraint
                .check(&names, Some(nodes), &self.constraints[..index])
                .map_err(|why| format!("constraint {constraint}: {why}"))?;
        }
        Ok(())
    }
}
