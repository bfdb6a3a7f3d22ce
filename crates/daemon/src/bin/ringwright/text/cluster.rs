//! Formats the first part of `ringwright status`, in the layout of `crm status` and `pcs status`: a
//! header, the nodes, the resources, and then leases, actions in progress and failures.
//!
//! `why` supplies the explanation below each resource that doesn't run.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Write};

use anstyle::{AnsiColor, Style};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use ringwright_conf::term::{self as failure, counted};
use ringwright_daemon::control::resources::{
    Changing, Cib, ClusterNode, Failure, NodeState, Resources,
};
use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::{Options, ResourceKind, ResourceOverview, Role, overview};

use super::reasons;

const GOOD: Style = AnsiColor::Green.on_default();
const BAD: Style = AnsiColor::Red.on_default();
const CAREFUL: Style = AnsiColor::Yellow.on_default();
const TITLE: Style = Style::new().bold();

/// Time format of corosync's and Pacemaker's tools.
pub(crate) const TIME: &str = "%a %b %e %H:%M:%S %Y";

/// Everything that the first part of `ringwright status` shows: the cluster as one node sees it.
#[derive(Debug)]
pub(crate) struct ClusterView<'a> {
    /// The cluster's name in corosync.conf, if it has one.
    pub(crate) name: Option<&'a str>,
    /// The daemon's version.
    pub(crate) version: &'a str,
    /// The state of the node's resource manager.
    pub(crate) snapshot: &'a Resources,
    /// The configuration and status, as the daemon plans with them.
    pub(crate) cib: &'a Cib,
    /// Time of this host in seconds since 1970.
    pub(crate) now: u64,
}

/// Formats the first part of `ringwright status`.
pub(crate) fn cluster(cluster: &ClusterView<'_>) -> Result<String, failure::Failure> {
    let ClusterView { snapshot, .. } = cluster;
    let cib = parsed(cluster.cib)?;
    let mut text = header(cluster, &cib);
    if !snapshot.pacemaker {
        let _ = writeln!(text, "\n{TITLE}Full list of resources:{TITLE:#}\n");
        text += &resources(cluster.cib, snapshot)?;
        text += &leftover_constraints(&cib);
        current_state(&mut text, snapshot);
    }
    Ok(text)
}

/// Formats `ringwright status cluster`: the first part of `ringwright status`, without the
/// resources.
pub(crate) fn summary(cluster: &ClusterView<'_>) -> Result<String, failure::Failure> {
    let header = header(cluster, &parsed(cluster.cib)?);
    Ok(format!("{TITLE}Cluster Status:{TITLE:#}\n{header}"))
}

/// Formats the cluster's name, coordinator, quorum and last change, and then its nodes.
fn header(cluster: &ClusterView<'_>, cib: &ringwright_scheduler::cib::Cib) -> String {
    let ClusterView { snapshot, .. } = cluster;
    let mut text = String::new();
    let mut line = |name: &str, value: &dyn Display| {
        let _ = writeln!(text, "{name}: {value}");
    };
    line("Cluster name", &cluster.name.unwrap_or("(none)"));
    let stack = format_args!("ringwright {} (corosync's protocol)", cluster.version);
    line("Stack", &stack);
    let (style, partition) = match (snapshot.quorate, snapshot.settled) {
        (true, true) => (GOOD, "partition with quorum"),
        (true, false) => (CAREFUL, "partition with quorum, still synchronising"),
        (false, _) => (BAD, "partition WITHOUT quorum"),
    };
    if snapshot.pacemaker {
        line("Quorum", &format_args!("{style}{partition}{style:#}"));
        line(
            "Resources",
            &"managed by Pacemaker on this node: see `crm_mon -1` or `pcs status`",
        );
        let _ = writeln!(text);
        nodes(&mut text, &snapshot.nodes);
        return text;
    }
    let dc = snapshot.dc.as_deref().unwrap_or("NONE");
    let id = snapshot.nodes.iter().find(|node| node.name == dc);
    let id = id.map_or_else(String::new, |node| format!(" ({})", node.id));
    line(
        "Current DC",
        &format_args!("{dc}{id} - {style}{partition}{style:#}"),
    );
    line(
        "Last updated",
        &format_args!("{} on {}", format_local_time(cluster.now), snapshot.node),
    );
    let written = cib.attrs.get("cib-last-written");
    let change = [
        ("by", "update-user"),
        ("via", "update-client"),
        ("on", "update-origin"),
    ]
    .into_iter()
    .filter_map(|(word, name)| Some(format!(" {word} {}", cib.attrs.get(name)?)));
    let change: String = change.collect();
    let version = &snapshot.version;
    line(
        "Last change",
        &match written.filter(|written| !written.is_empty()) {
            Some(written) => format!("{written}{change} (configuration {version})"),
            None => format!("configuration {version}"),
        },
    );
    let _ = write!(
        text,
        "{} configured\n{} configured\n\n",
        counted(snapshot.nodes.len(), "node"),
        counted(snapshot.resources.len(), "resource")
    );
    nodes(&mut text, &snapshot.nodes);
    text
}

/// Appends the transient attributes of the nodes.
pub(crate) fn node_attributes(text: &mut String, nodes: &[ClusterNode]) {
    let _ = writeln!(text, "\n{TITLE}Node attributes:{TITLE:#}\n");
    for node in nodes {
        let pairs = node.attributes_without_failures();
        let pairs = pairs.map(|(name, value)| format!(" {name}={value}"));
        let _ = writeln!(text, " {}:{}", node.name, pairs.collect::<String>());
    }
}

/// Lists the constraints of `move` and `ban`, which remain until they are cleared.
fn leftover_constraints(cib: &ringwright_scheduler::cib::Cib) -> String {
    let mut text = String::new();
    for constraint in &cib.constraints {
        let attrs = constraint.attrs();
        let (id, resource) = (attrs.id(), attrs.get("rsc").unwrap_or("?"));
        let what = if id.starts_with("cli-ban-") {
            "is banned from"
        } else if id.starts_with("cli-prefer-") {
            "prefers"
        } else {
            continue;
        };
        if text.is_empty() {
            let _ = writeln!(text, "\n{TITLE}Left behind by `move` and `ban`:{TITLE:#}\n");
        }
        // Without the node, the command would also remove the resource's other bans.
        let only = attrs.get("node").map(|node| format!(" {node}"));
        let only = only.unwrap_or_default();
        let node = attrs.get("node").unwrap_or("some nodes");
        let _ = writeln!(
            text,
            " {resource} {what} {node} ({id}): `ringwright resource clear {resource}{only}`"
        );
    }
    text
}

fn parsed(cib: &Cib) -> Result<ringwright_scheduler::cib::Cib, failure::Failure> {
    let parsed = ringwright_scheduler::cib::Cib::parse("cib.xml", &cib.xml);
    parsed
        .map(|parsed| parsed.cib)
        .map_err(failure::Failure::new)
}

/// Formats seconds since 1970 in the local time zone.
fn format_local_time(seconds: u64) -> String {
    let seconds = i64::try_from(seconds).unwrap_or_default();
    Timestamp::from_second(seconds).map_or_else(
        |_| "?".to_owned(),
        |time| {
            let zoned = time.to_zoned_datetime(TimeZone::system());
            zoned.strftime(TIME).to_string()
        },
    )
}

/// Formats nodes in bracketed groups; those in standby or maintenance mode have their own line.
pub(crate) fn nodes(text: &mut String, nodes: &[ClusterNode]) {
    let ordered = |node: &ClusterNode| match (node.standby, node.maintenance) {
        (_, true) => Some("maintenance"),
        (true, false) => Some("standby"),
        (false, false) => None,
    };
    for node in nodes {
        if let Some(order) = ordered(node) {
            let state = match node.state {
                NodeState::Online => order.to_owned(),
                state => format!("{} ({order})", word(state)),
            };
            let _ = writeln!(text, "Node {}: {CAREFUL}{state}{CAREFUL:#}", node.name);
        }
    }
    let groups = [
        (GOOD, "Online", &[NodeState::Online][..]),
        (CAREFUL, "Voting only", &[NodeState::VotingOnly]),
        (CAREFUL, "Running Pacemaker", &[NodeState::Pacemaker]),
        (
            BAD,
            "OFFLINE",
            &[NodeState::Offline, NodeState::Lost, NodeState::Fenced],
        ),
    ];
    for (style, title, states) in groups {
        let names: Vec<&str> = nodes
            .iter()
            .filter(|node| states.contains(&node.state) && ordered(node).is_none())
            .map(|node| node.name.as_str())
            .collect();
        if !names.is_empty() {
            let names = names.join(" ");
            let _ = writeln!(text, "{title}: [ {style}{names}{style:#} ]");
        }
    }
    for node in nodes {
        if let Some(why) = &node.why {
            let _ = writeln!(text, "    {}: {why}", node.name);
        }
    }
}

fn word(state: NodeState) -> &'static str {
    match state {
        NodeState::Online => "online",
        NodeState::VotingOnly => "voting only",
        NodeState::Pacemaker => "running Pacemaker",
        NodeState::Offline | NodeState::Lost | NodeState::Fenced => "OFFLINE",
    }
}

/// Adds the reason to each resource that doesn't run.
pub(crate) fn with_reasons(snapshot: &Resources, cib: &Cib) -> Result<Resources, failure::Failure> {
    let mut reasons = reasons(&parsed(cib)?, snapshot);
    let mut snapshot = snapshot.clone();
    for resource in &mut snapshot.resources {
        let id = base_id(&resource.id);
        resource.why = reasons.remove(id).filter(|_| resource.nodes.is_empty());
    }
    Ok(snapshot)
}

/// Lists every resource with its agent and the nodes on which it is started.
pub(crate) fn resources(cib: &Cib, snapshot: &Resources) -> Result<String, failure::Failure> {
    let cib = parsed(cib)?;
    let options = Options {
        now: i64::try_from(snapshot.now).ok(),
        ..Options::default()
    };
    let shown = overview(&cib, &options)
        .map_err(|refused| failure::Failure::new(refused.features.join("\n")))?;
    if shown.resources.is_empty() {
        return Ok(" No resources\n".to_owned());
    }
    let online: Vec<&str> = snapshot
        .nodes
        .iter()
        .filter(|node| node.state == NodeState::Online)
        .map(|node| node.name.as_str())
        .collect();
    let changing = snapshot.resources.iter();
    let changing = changing.filter_map(|r| Some((r.id.as_str(), r.changing.as_ref()?)));
    let mut list = List {
        online,
        quorate: snapshot.quorate,
        changing: changing.collect(),
        reasons: reasons(&cib, snapshot),
        rows: Vec::new(),
    };
    for resource in &shown.resources {
        list.collect(resource, 1);
    }
    let rows = list.rows;
    let mut text = String::new();
    let width = |column: fn(&Row) -> &String| {
        let widths = rows.iter().filter(|row| !row.agent.is_empty());
        widths.map(|row| column(row).chars().count()).max()
    };
    let (name, agent) = (
        width(|row| &row.name).unwrap_or(0),
        width(|row| &row.agent).unwrap_or(0),
    );
    for Row {
        name: id,
        agent: kind,
        style,
        state,
        why,
    } in &rows
    {
        let _ = match kind.as_str() {
            "" => writeln!(text, "{id}{style}{state}{style:#}"),
            kind => writeln!(text, "{id:name$}  {kind:agent$}  {style}{state}{style:#}"),
        };
        if let Some(why) = why {
            let indent = id.len() - id.trim_start().len() + 4;
            let _ = writeln!(text, "{:indent$}{why}", "");
        }
    }
    Ok(text)
}

/// One line in the list of resources.
struct Row {
    /// The resource's id or a title, indented by its depth.
    name: String,
    /// The agent in brackets; empty for a title.
    agent: String,
    /// The colour of `state`.
    style: Style,
    /// The role, the nodes and any remarks.
    state: String,
    /// Why the resource doesn't run, for a line below it.
    why: Option<String>,
}

/// Builds the rows of the list of resources.
struct List<'a> {
    /// The names of the online nodes.
    online: Vec<&'a str>,
    /// True if this partition has quorum.
    quorate: bool,
    /// The action that is in progress on a resource, by resource id.
    changing: BTreeMap<&'a str, &'a Changing>,
    /// Why a resource doesn't run, by resource id. An entry is removed once it is shown.
    reasons: BTreeMap<String, String>,
    /// The rows so far.
    rows: Vec<Row>,
}

impl List<'_> {
    /// Adds the title row of a group, clone or bundle.
    fn title(
        &mut self,
        resource: &ResourceOverview,
        depth: usize,
        words: &str,
        why: Option<String>,
    ) {
        self.rows.push(Row {
            name: format!("{}{words}", " ".repeat(depth)),
            agent: String::new(),
            style: Style::new(),
            state: flags(resource),
            why,
        });
    }

    /// Returns why a resource doesn't run, only the first time.
    fn reason_once(&mut self, id: &str) -> Option<String> {
        self.reasons.remove(base_id(id))
    }

    /// Adds the rows of a resource and of everything inside it, indented by `depth` spaces.
    fn collect(&mut self, resource: &ResourceOverview, depth: usize) {
        let id = &resource.id;
        match resource.kind {
            ResourceKind::Primitive => {
                let (style, state) = match self.changing.get(&**id) {
                    Some(changing) => (CAREFUL, in_progress(changing)),
                    None if !self.quorate && is_elsewhere(resource) => {
                        let where_else =
                            "not running here; nodes with quorum may run it".to_owned();
                        (CAREFUL, where_else)
                    }
                    None => state(resource, &self.online),
                };
                let clean = format!("fix the cause, then run `ringwright resource cleanup {id}`");
                let why = self
                    .reason_once(id)
                    .or_else(|| resource.failed.then_some(clean));
                self.rows.push(Row {
                    name: format!("{}{id}", " ".repeat(depth)),
                    agent: format!("({}):", resource.agent.as_deref().unwrap_or("?")),
                    style,
                    state,
                    why,
                });
                return;
            }
            ResourceKind::Group => {
                self.title(resource, depth, &format!("Resource Group: {id}"), None);
            }
            ResourceKind::Bundle => {
                self.title(resource, depth, &format!("Container bundle: {id}"), None);
            }
            ResourceKind::Clone => {
                let inner = resource.children.first();
                let inner = inner.map_or("", |child| base_id(&child.id));
                let promotable = if resource.promotable {
                    " (promotable)"
                } else {
                    ""
                };
                let why = self.reason_once(inner);
                self.title(
                    resource,
                    depth,
                    &format!("Clone Set: {id} [{inner}]{promotable}"),
                    why,
                );
                return self.instances(resource, depth + 4);
            }
        }
        for child in &resource.children {
            self.collect(child, depth + 4);
        }
    }

    /// Summarises the nodes of a clone's instances; instances with additional information get their
    /// own row.
    fn instances(&mut self, clone: &ResourceOverview, depth: usize) {
        let mut by_role: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        let mut busy: Vec<&str> = Vec::new();
        for child in &clone.children {
            busy.extend(child.nodes.iter().map(|node| &**node));
            let is_changing = self.changing.contains_key(&*child.id);
            let alike = !child.failed && !child.blocked && !is_changing;
            if child.kind == ResourceKind::Primitive && alike {
                let names = child.nodes.iter().map(|node| &**node);
                let names = names.filter(|node| self.online.contains(node));
                let role = role(child, clone.promotable);
                by_role.entry(role).or_default().extend(names);
            } else if !child.nodes.is_empty() || !alike {
                self.collect(child, depth);
            }
        }
        let online = self.online.iter().copied();
        by_role.insert(
            "Stopped",
            online.filter(|node| !busy.contains(node)).collect(),
        );
        for (role, mut names) in by_role {
            if names.is_empty() {
                continue;
            }
            names.sort_unstable();
            self.rows.push(Row {
                name: format!("{}{role}: [ {} ]", " ".repeat(depth), names.join(" ")),
                agent: String::new(),
                style: Style::new(),
                state: String::new(),
                why: None,
            });
        }
    }
}

fn role(resource: &ResourceOverview, promotable: bool) -> &'static str {
    match resource.role {
        Role::Unknown => Role::Stopped.name(),
        Role::Started if promotable => Role::Unpromoted.name(),
        role => role.name(),
    }
}

/// Returns true if nodes outside this partition may run a resource.
fn is_elsewhere(resource: &ResourceOverview) -> bool {
    resource.nodes.is_empty() && !resource.disabled && !resource.failed
}

/// Returns the state of a resource on the online nodes. Offline nodes that ran it may still do so.
fn state(resource: &ResourceOverview, online: &[&str]) -> (Style, String) {
    let nodes = resource.nodes.iter().map(|node| &**node);
    let nodes: Vec<&str> = nodes.filter(|node| online.contains(node)).collect();
    if nodes.is_empty() && !resource.nodes.is_empty() {
        let last = resource.nodes.iter().map(|node| &**node);
        let last = last.collect::<Vec<_>>().join(" ");
        return (
            CAREFUL,
            format!("may still run on {last} (OFFLINE){}", flags(resource)),
        );
    }
    let role = role(resource, false);
    let style = match resource.role {
        _ if resource.failed || resource.blocked => BAD,
        _ if nodes.is_empty() => CAREFUL,
        _ => GOOD,
    };
    let mut words = vec![if resource.failed { "FAILED" } else { role }];
    words.extend(nodes);
    (style, format!("{}{}", words.join(" "), flags(resource)))
}

/// Names a running action like `crm status` does.
fn in_progress(Changing { operation, node }: &Changing) -> String {
    let doing = match operation.as_str() {
        "start" => "Starting",
        "stop" => "Stopping",
        "promote" => "Promoting",
        "demote" => "Demoting",
        "migrate_to" | "migrate_from" => "Migrating",
        other => other,
    };
    format!("{doing} {node}")
}

/// Returns remarks on a resource, such as ` (unmanaged, disabled)`; empty if there are none.
fn flags(resource: &ResourceOverview) -> String {
    let flags = [
        (resource.orphan, "orphaned"),
        (resource.failure_ignored, "failure ignored"),
        (resource.blocked, "blocked"),
        (resource.maintenance, "maintenance"),
        (resource.unmanaged && !resource.maintenance, "unmanaged"),
        (resource.disabled, "disabled"),
    ];
    let mut words: Vec<String> = flags
        .iter()
        .filter(|(is, _)| *is)
        .map(|(_, word)| (*word).to_owned())
        .collect();
    words.extend(
        resource
            .pending
            .as_ref()
            .map(|task| format!("{task} in progress")),
    );
    if words.is_empty() {
        return String::new();
    }
    format!(" ({})", words.join(", "))
}

/// Formats the current state: leases, actions in progress, failures and warnings.
fn current_state(text: &mut String, snapshot: &Resources) {
    let mut part = |title: &str, lines: Vec<String>| {
        if !lines.is_empty() {
            let _ = writeln!(text, "\n{TITLE}{title}:{TITLE:#}\n");
            for line in lines {
                let _ = writeln!(text, " {line}");
            }
        }
    };
    let leases = snapshot.leases.iter().map(|lease| match lease.left_ms {
        Some(left) => format!("{}: {} left", lease.resource, Seconds(left)),
        None => format!("{}: not renewed yet", lease.resource),
    });
    let title = match snapshot.lease_ms {
        Some(lease) => format!("Held here on a lease of {}", Seconds(lease)),
        None => "Held here on a final lease, as leases were turned off".to_owned(),
    };
    part(&title, leases.collect());
    part("In progress", snapshot.running.clone());
    let unfenced = snapshot.unfenced.iter();
    let unfenced = unfenced.map(|(node, why)| format!("{node}: {why}"));
    part("Waiting to be fenced", unfenced.collect());
    part("Cannot be planned", snapshot.impossible.clone());
    let failures = snapshot.failures.iter().flat_map(|failure| {
        let log = failure.log.iter().map(|line| format!("  | {line}"));
        std::iter::once(format_failure(failure)).chain(log)
    });
    part("Failed actions", failures.collect());
    part("Warnings", snapshot.warnings.clone());
}

/// Formats a failed action on one line.
fn format_failure(failure: &Failure) -> String {
    let reason = match failure.reason.as_str() {
        "" => String::new(),
        reason => format!(", reason='{reason}'"),
    };
    format!(
        "{BAD}{} {} on {} '{}' ({}){BAD:#}: call={}, at {}, took {} ms{reason}",
        failure.resource,
        failure.operation,
        failure.node,
        if failure.status == 2 {
            "timed out"
        } else {
            describe_exit_code(failure.code)
        },
        failure.code,
        failure.call,
        format_local_time(failure.at),
        failure.took_ms,
    )
}

/// Describes an OCF exit code.
pub(super) fn describe_exit_code(code: u8) -> &'static str {
    match code {
        0 => "ok",
        1 => "error",
        2 => "invalid parameter",
        3 => "unimplemented feature",
        4 => "insufficient privileges",
        5 => "not installed",
        6 => "not configured",
        7 => "not running",
        8 => "promoted",
        9 => "promoted (failed)",
        190 => "degraded",
        191 => "promoted (degraded)",
        _ => "unknown",
    }
}

/// Milliseconds, displayed in seconds.
struct Seconds(u64);

impl Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{} s", self.0 / 1000, self.0 % 1000 / 100)
    }
}
