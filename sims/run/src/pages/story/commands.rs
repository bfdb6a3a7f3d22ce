//! Describes the commands of a simulation script in plain words, with the machines' names.
//!
//! For example, `crash 1` becomes "master1's daemon is killed". The modules `events` and `faults`
//! use it.

use ringwright_step::Timeline;
use ringwright_step::script::{Link, QdeviceChange, ScriptCommand, Store, text};
use ringwright_step::timeline::Fault;
use ringwright_totem::NodeId;

use super::period::{list, name};
use super::words::implementation;

/// Describes a fault of a timeline; unknown commands are returned unchanged.
pub(super) fn command(timeline: &Timeline, fault: &Fault) -> String {
    let script = text::parse(&format!("0s {}", fault.command)).unwrap_or_default();
    match script.as_slice() {
        [(_, command)] if fault.no_effect => without_effect(timeline, command),
        [(_, command)] => describe_command(timeline, command),
        _ => fault.command.clone(),
    }
}

/// Describes a command that had no effect, and why.
fn without_effect(timeline: &Timeline, command: &ScriptCommand) -> String {
    let one = |node: &NodeId| name(timeline, node.0).to_owned();
    match command {
        ScriptCommand::Start { node, .. } => {
            format!("{} should start, but is already running", one(node))
        }
        ScriptCommand::Crash(node) => {
            format!("{} should be killed, but has no running daemon", one(node))
        }
        ScriptCommand::Leave(node) => {
            format!("{} should stop, but has no running daemon", one(node))
        }
        ScriptCommand::Pause(node) => {
            format!("{} should pause, but has no running daemon", one(node))
        }
        ScriptCommand::Resume(node) => format!("{} should resume, but was not paused", one(node)),
        _ => format!(
            "{}: no effect, as no daemon runs there",
            describe_command(timeline, command)
        ),
    }
}

/// Describes a script command in one sentence, with the names of the nodes.
#[expect(clippy::too_many_lines, reason = "one arm for each command")]
fn describe_command(timeline: &Timeline, command: &ScriptCommand) -> String {
    let one = |node: &NodeId| name(timeline, node.0).to_owned();
    let all = |nodes: &[NodeId]| format_nodes(timeline, nodes);
    match command {
        ScriptCommand::Start { node, store } => {
            let fresh = match store {
                Store::Kept => "",
                Store::Lost => " without its stored ring sequence",
            };
            format!("{} is started{fresh}", one(node))
        }
        ScriptCommand::Crash(node) => format!("{}'s daemon is killed", one(node)),
        ScriptCommand::CrashAtStore { node, durable } => {
            let moment = if *durable { "after" } else { "before" };
            let node = one(node);
            format!("{node}'s daemon will die just {moment} it stores its ring sequence")
        }
        ScriptCommand::When { node, phase, then } => {
            let then = describe_command(timeline, then);
            format!("once {} is in {phase}: {then}", one(node))
        }
        ScriptCommand::Leave(node) => format!("{} is shut down", one(node)),
        ScriptCommand::Restart(node) => format!("{} is restarted", one(node)),
        ScriptCommand::Pause(node) => format!("{}'s process is paused", one(node)),
        ScriptCommand::Stall(node) => format!("{}'s whole machine stands still", one(node)),
        ScriptCommand::Resume(node) => format!("{}'s process resumes", one(node)),
        ScriptCommand::Disk { node, sync_time } => {
            format!("{}'s disk takes up to {sync_time:?}", one(node))
        }
        ScriptCommand::Install {
            node,
            implementation: program,
        } => format!("{} is installed on {}", implementation(*program), one(node)),
        ScriptCommand::Link { from, to, link } => {
            format!("from {} to {}: {}", all(from), all(to), path(link))
        }
        ScriptCommand::Heal => "all paths are open again".into(),
        ScriptCommand::DropNext { to, kind, count } => {
            format!("the next {count} {kind:?} to {} get lost", one(to))
        }
        ScriptCommand::Down(node) => format!("{}'s interface goes down", one(node)),
        ScriptCommand::Flush(node) => format!("{}'s interface loses its addresses", one(node)),
        ScriptCommand::Up(node) => format!("{}'s interface is up with its addresses", one(node)),
        ScriptCommand::Twin { of, on: true } => {
            format!("another machine owns {}'s address, too", one(of))
        }
        ScriptCommand::Twin { of, on: false } => {
            format!("the other owner of {}'s address is gone", one(of))
        }
        ScriptCommand::Forget(nodes) => {
            format!("the neighbour tables of {} are emptied", all(nodes))
        }
        ScriptCommand::Key { node, key } => format!("{}'s key file becomes key {key}", one(node)),
        ScriptCommand::File { node, name } => {
            format!("{}'s corosync.conf becomes {name}", one(node))
        }
        ScriptCommand::Reload(node) => {
            format!("all members of {}'s ring reload their files", one(node))
        }
        ScriptCommand::Qdevice { node, change } => {
            format!("{}'s corosync-qdevice {}", one(node), qdevice(*change))
        }
        ScriptCommand::Qnetd { runs: true } => "corosync-qnetd is started".into(),
        ScriptCommand::Qnetd { runs: false } => "corosync-qnetd is killed".into(),
        ScriptCommand::Inject { to, bytes } => {
            format!("{} foreign bytes reach {}", bytes.len(), one(to))
        }
        ScriptCommand::Join { node, pid, group } => {
            format!("process {pid} of {} joins {group}", one(node))
        }
        ScriptCommand::Quit { node, pid, group } => {
            format!("process {pid} of {} leaves {group}", one(node))
        }
        ScriptCommand::Send {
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

/// Describes what happens to a `corosync-qdevice`.
fn qdevice(change: QdeviceChange) -> &'static str {
    match change {
        QdeviceChange::Cut => "is cut off from its server",
        QdeviceChange::Mend => "reaches its server again",
        QdeviceChange::Kill => "is killed",
        QdeviceChange::Start => "is started",
        QdeviceChange::Pause => "is paused",
        QdeviceChange::Resume => "resumes",
    }
}

/// Returns the names of nodes; for almost all nodes, only the exceptions.
pub(super) fn format_nodes(timeline: &Timeline, nodes: &[NodeId]) -> String {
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
