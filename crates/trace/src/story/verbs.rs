//! Describes the actions on the cluster.

use ringwright_node::NodeId;
use ringwright_sims::Timeline;
use ringwright_sims::script::{Link, Store, Verb, text};
use ringwright_sims::timeline::Fault;

use super::stretch::{list, name};
use super::words::implementation;

/// Describes a fault of a timeline; unknown verbs are returned unchanged.
pub(super) fn verb(timeline: &Timeline, fault: &Fault) -> String {
    let script = text::parse(&format!("0s {}", fault.verb)).unwrap_or_default();
    match script.as_slice() {
        [(_, verb)] if fault.no_effect => without_effect(timeline, verb),
        [(_, verb)] => words(timeline, verb),
        _ => fault.verb.clone(),
    }
}

/// Describes a verb that had no effect, and why.
fn without_effect(timeline: &Timeline, verb: &Verb) -> String {
    let one = |node: &NodeId| name(timeline, node.0).to_owned();
    match verb {
        Verb::Start { node, .. } => format!("{} should start, but is already running", one(node)),
        Verb::Crash(node) => format!("{} should be killed, but has no running daemon", one(node)),
        Verb::Leave(node) => format!("{} should stop, but has no running daemon", one(node)),
        Verb::Pause(node) => format!("{} should pause, but has no running daemon", one(node)),
        Verb::Resume(node) => format!("{} should resume, but was not paused", one(node)),
        _ => format!(
            "{}: no effect, as no daemon runs there",
            words(timeline, verb)
        ),
    }
}

fn words(timeline: &Timeline, verb: &Verb) -> String {
    let one = |node: &NodeId| name(timeline, node.0).to_owned();
    let all = |nodes: &[NodeId]| group(timeline, nodes);
    match verb {
        Verb::Start { node, store } => {
            let fresh = match store {
                Store::Kept => "",
                Store::Lost => " without its stored ring sequence",
            };
            format!("{} is started{fresh}", one(node))
        }
        Verb::Crash(node) => format!("{}'s daemon is killed", one(node)),
        Verb::CrashAtStore { node, durable } => {
            let moment = if *durable { "after" } else { "before" };
            format!(
                "{}'s daemon will die just {moment} it stores its ring sequence",
                one(node)
            )
        }
        Verb::When { node, phase, then } => {
            format!(
                "once {} is in {phase}: {}",
                one(node),
                words(timeline, then)
            )
        }
        Verb::Leave(node) => format!("{} is shut down", one(node)),
        Verb::Restart(node) => format!("{} is restarted", one(node)),
        Verb::Pause(node) => format!("{}'s process is paused", one(node)),
        Verb::Stall(node) => format!("{}'s whole machine stands still", one(node)),
        Verb::Resume(node) => format!("{}'s process resumes", one(node)),
        Verb::Disk { node, sync_time } => format!("{}'s disk takes up to {sync_time:?}", one(node)),
        Verb::Install {
            node,
            implementation: program,
        } => format!("{} is installed on {}", implementation(*program), one(node)),
        Verb::Link { from, to, link } => {
            format!("from {} to {}: {}", all(from), all(to), path(link))
        }
        Verb::Heal => "all paths are open again".into(),
        Verb::DropNext { to, kind, count } => {
            format!("the next {count} {kind:?} to {} get lost", one(to))
        }
        Verb::Down(node) => format!("{}'s interface goes down", one(node)),
        Verb::Flush(node) => format!("{}'s interface loses its addresses", one(node)),
        Verb::Up(node) => format!("{}'s interface is up with its addresses", one(node)),
        Verb::Twin { of, on: true } => format!("another machine owns {}'s address, too", one(of)),
        Verb::Twin { of, on: false } => format!("the other owner of {}'s address is gone", one(of)),
        Verb::Forget(nodes) => format!("the neighbour tables of {} are emptied", all(nodes)),
        Verb::Key { node, key } => format!("{}'s key file becomes key {key}", one(node)),
        Verb::File { node, name } => format!("{}'s corosync.conf becomes {name}", one(node)),
        Verb::Reload(node) => format!("all members of {}'s ring reload their files", one(node)),
        Verb::Inject { to, bytes } => format!("{} foreign bytes reach {}", bytes.len(), one(to)),
        Verb::Join { node, pid, group } => format!("process {pid} of {} joins {group}", one(node)),
        Verb::Quit { node, pid, group } => format!("process {pid} of {} leaves {group}", one(node)),
        Verb::Send {
            node,
            pid,
            group,
            len,
        } => format!(
            "process {pid} of {} sends {len} bytes to {group}",
            one(node)
        ),
    }
}

/// Returns the names of nodes; for almost all nodes, only the exceptions.
pub(super) fn group(timeline: &Timeline, nodes: &[NodeId]) -> String {
    let others = timeline.lanes.iter();
    let others = others.filter(|lane| !nodes.contains(&NodeId(lane.node)));
    let others: Vec<&str> = others.map(|lane| lane.name.as_str()).collect();
    if others.is_empty() && nodes.len() > 1 {
        return "all".into();
    }
    if !others.is_empty() && others.len() * 8 <= nodes.len() {
        return format!("all but {}", list(&others));
    }
    let names = nodes.iter().map(|node| name(timeline, node.0));
    list(&names.collect::<Vec<_>>())
}

fn path(link: &Link) -> String {
    let properties = properties(link);
    match link.only {
        Some(only) => format!("{properties}, in the network of link {only}"),
        None => properties,
    }
}

fn properties(link: &Link) -> String {
    if link.cut {
        return "nothing comes through".into();
    }
    let usual = Link::default();
    let mut parts = Vec::new();
    for (permille, what) in [
        (link.loss, "lost"),
        (link.duplicate, "duplicated"),
        (link.reorder, "reordered"),
        (link.ping_loss, "of pings lost"),
    ] {
        if permille > 0 {
            parts.push(format!("{}.{} % {what}", permille / 10, permille % 10));
        }
    }
    if link.delay != usual.delay || link.jitter != usual.jitter {
        parts.push(format!(
            "delayed by {:?} to {:?}",
            link.delay,
            link.delay + link.jitter
        ));
    }
    if link.rate > 0 {
        parts.push(format!("{} kbit/s", link.rate));
    }
    if link.late_len != usual.late_len {
        let (len, late) = (link.late_len, link.late_max());
        parts.push(format!("datagrams of {len} bytes and more {late:?} late"));
    }
    if link.len_max != usual.len_max {
        parts.push(format!("nothing longer than {} bytes", link.len_max));
    }
    if parts.is_empty() {
        "everything comes through again".into()
    } else {
        parts.join(", ")
    }
}
