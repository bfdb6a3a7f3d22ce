//! Starts and kills the demo's nodes, and shows what they report.
//!
//! The nodes run on their own threads (see `node`), and send their reports here through a channel. At the end, this module checks that all
//! nodes delivered the messages in the same order.

use std::io;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

use anstyle::{AnsiColor, Style};
use ringwright_totem::NodeId;

use crate::node::{Disk, Message, Node, Report, View};
use crate::screen::Screen;
use crate::setup::Setup;

/// Maximum time for a ring to form; if it takes longer, there is a bug, or the machine is very slow.
const RING_TIMEOUT: Duration = Duration::from_secs(18);
/// Interval between redraws of the table.
const FRAME: Duration = Duration::from_millis(100);

const STYLES: [Style; 3] = [
    AnsiColor::Green.on_default(),
    AnsiColor::Cyan.on_default(),
    AnsiColor::Magenta.on_default(),
];

/// The nodes, in nodelist order.
pub(crate) struct DemoCluster<'a> {
    /// The nodes' configuration.
    setup: Setup,
    /// The output.
    screen: Screen<'a>,
    /// When the demo began.
    start: Instant,
    /// Start of the current stage.
    stage: Instant,
    /// Each node, or `None` while it isn't running.
    running: Vec<Option<Node>>,
    /// What each node had stored when it was last killed.
    disks: Vec<Disk>,
    /// The latest view of each node.
    views: Vec<View>,
    /// For each node, whether it has reported in this stage that it is looking for members.
    gathers: Vec<bool>,
    /// One entry for each start of a node: its index, and the messages that it delivered, in order.
    deliveries: Vec<(usize, Vec<Message>)>,
    /// The end of the channel that each new node gets.
    report_sender: Sender<(usize, Report)>,
    /// The nodes' reports, each with its node's index.
    reports: Receiver<(usize, Report)>,
}

impl<'a> DemoCluster<'a> {
    pub(crate) fn new(setup: Setup, screen: Screen<'a>) -> Self {
        let nodes = setup.nodes.len();
        let (report_sender, reports) = channel();
        Self {
            setup,
            screen,
            start: now(),
            stage: now(),
            running: (0..nodes).map(|_| None).collect(),
            disks: vec![Disk::default(); nodes],
            views: vec![View::default(); nodes],
            gathers: vec![false; nodes],
            deliveries: Vec::new(),
            report_sender,
            reports,
        }
    }

    /// Begins the next stage.
    pub(crate) fn begin_stage(&mut self, title: &str) -> io::Result<()> {
        self.stage = now();
        self.gathers.fill(false);
        let style = Style::new().bold();
        self.screen.line(&format!("\n{style}— {title} —{style:#}"))
    }

    pub(crate) fn start(&mut self, indices: &[usize]) -> io::Result<()> {
        for &index in indices {
            let settings = &self.setup.nodes[index];
            let node = Node::start(
                index,
                settings,
                self.disks[index],
                self.report_sender.clone(),
            )?;
            self.running[index] = Some(node);
            self.deliveries.push((index, Vec::new()));
        }
        Ok(())
    }

    pub(crate) fn kill(&mut self, index: usize) -> io::Result<()> {
        if let Some(node) = self.running[index].take() {
            self.disks[index] = node.kill();
        }
        // Handle the reports that the node sent before it ended.
        while let Ok((from, report)) = self.reports.try_recv() {
            self.take(from, report)?;
        }
        self.views[index] = View::default();
        Ok(())
    }

    /// Shows events until these nodes are in one synchronised, quorate ring.
    pub(crate) fn until_ring_of(&mut self, indices: &[usize]) -> io::Result<()> {
        let members: Vec<_> = indices.iter().map(|&index| self.id(index)).collect();
        while !self.is_ring_of(indices, &members) {
            if self.stage.elapsed() > RING_TIMEOUT {
                let seconds = RING_TIMEOUT.as_secs();
                return Err(io::Error::other(format!(
                    "no ring of {members:?} within {seconds} s"
                )));
            }
            self.follow(FRAME)?;
        }
        let view = &self.views[indices[0]];
        let (count, ring) = (members.len(), view.ring);
        let (votes, expected) = (view.votes, view.expected);
        let took = self.stage.elapsed().as_secs_f64();
        self.screen.line(&format!(
            "{took:>6.2} s  ring {ring}: {count} members, quorum with {votes} of {expected} votes"
        ))
    }

    fn is_ring_of(&self, indices: &[usize], members: &[NodeId]) -> bool {
        indices.iter().all(|&index| {
            let view = &self.views[index];
            view.ready
                && view.quorate
                && view.members == members
                && view.ring == self.views[indices[0]].ring
        })
    }

    /// Lets the nodes send messages for a while, and shows them.
    pub(crate) fn watch(&mut self, time: Duration) -> io::Result<()> {
        let start = now();
        while start.elapsed() < time {
            self.follow(FRAME)?;
        }
        let table = self.table();
        self.screen.keep(&table)
    }

    /// Stops all nodes, then checks and reports whether they saw the messages in the same order.
    pub(crate) fn conclude(mut self) -> io::Result<()> {
        for index in 0..self.running.len() {
            self.kill(index)?;
        }
        let lists: Vec<_> = self
            .deliveries
            .iter()
            .map(|(_, messages)| &messages[..])
            .collect();
        let count = lists
            .iter()
            .map(|messages| messages.len())
            .max()
            .unwrap_or(0);
        let same = lists
            .iter()
            .all(|one| lists.iter().all(|other| agree(one, other)));
        if !same {
            return Err(io::Error::other(
                "two nodes saw messages in different orders, which is a bug",
            ));
        }
        let seconds = self.start.elapsed().as_secs_f64();
        self.screen.line(&format!(
            "\nDone in {seconds:.1} s: {count} messages, in the same order on every node.\n\
             `two_node: 1` was switched off, because there are three nodes: a node that is\n\
             cut off loses quorum. With corosync 3.1.7, both sides would be quorate."
        ))
    }

    /// Handles reports from the nodes for a limited time, and redraws the table.
    fn follow(&mut self, time: Duration) -> io::Result<()> {
        let start = now();
        while let Some(left) = time.checked_sub(start.elapsed()) {
            match self.reports.recv_timeout(left) {
                Ok((index, Report::View(view))) => {
                    self.views[index] = view;
                    // The caller may be waiting for this event.
                    break;
                }
                Ok((index, report)) => self.take(index, report)?,
                Err(_) => break,
            }
        }
        let table = self.table();
        self.screen.draw(&table)
    }

    fn take(&mut self, index: usize, report: Report) -> io::Result<()> {
        match report {
            Report::View(view) => self.views[index] = view,
            Report::Delivered(message) => {
                let incarnation = self.deliveries.iter_mut().rfind(|(node, _)| *node == index);
                if let Some((_, messages)) = incarnation {
                    messages.push(message);
                }
            }
            Report::Gathers(why) => {
                if !std::mem::replace(&mut self.gathers[index], true) {
                    let (time, name) = (self.stage.elapsed().as_secs_f64(), self.name(index));
                    let style = STYLES[index % STYLES.len()];
                    let text = format!(
                        "{time:>6.2} s  {style}{name:<10}{style:#} looks for members: {why}"
                    );
                    self.screen.line(&text)?;
                }
            }
            Report::Failed(error) => return Err(error),
        }
        Ok(())
    }

    fn table(&self) -> Vec<String> {
        let row = |index: usize| {
            let (style, name) = (STYLES[index % STYLES.len()], self.name(index));
            if self.running[index].is_none() {
                return format!("          {name:<10} ✕ killed");
            }
            let view = &self.views[index];
            let members: Vec<_> = view.members.iter().map(ToString::to_string).collect();
            let quorum = if view.quorate { "quorate" } else { "no quorum" };
            let incarnation = self.deliveries.iter().rfind(|(node, _)| *node == index);
            format!(
                "          {style}{name:<10} ●{style:#} ring {:<6} members {:<6} {quorum:<10} {:>4} messages",
                view.ring.to_string(),
                members.join(" "),
                incarnation.map_or(0, |(_, messages)| messages.len()),
            )
        };
        (0..self.running.len()).map(row).collect()
    }

    fn id(&self, index: usize) -> NodeId {
        self.setup.nodes[index].config.me()
    }

    fn name(&self, index: usize) -> &str {
        &self.setup.names[index]
    }
}

#[expect(clippy::disallowed_methods, reason = "the demo runs in real time")]
fn now() -> Instant {
    Instant::now()
}

/// Returns true if two nodes saw their common messages in the same order, without gaps. Either may have joined later or left
/// earlier than the other.
fn agree(one: &[Message], other: &[Message]) -> bool {
    let begins_in = |list: &[Message], first: Option<&Message>| {
        list.iter().position(|message| Some(message) == first)
    };
    let (one, other) = match (begins_in(one, other.first()), begins_in(other, one.first())) {
        (Some(skipped), _) => (&one[skipped..], other),
        (None, Some(skipped)) => (one, &other[skipped..]),
        // The two nodes were never in the same ring.
        (None, None) => return !one.iter().any(|message| other.contains(message)),
    };
    one.iter().zip(other).all(|(one, other)| one == other)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn messages(numbers: &[u32]) -> Vec<Message> {
        numbers.iter().map(|&number| (NodeId(1), number)).collect()
    }

    #[test]
    fn orders_agree_where_lists_overlap() {
        let all = messages(&[1, 2, 3, 4, 5]);
        for part in [&[][..], &[1, 2], &[2, 3, 4], &[4, 5, 6], &[7, 8]] {
            assert!(
                agree(&all, &messages(part)) && agree(&messages(part), &all),
                "{part:?}"
            );
        }
        for part in [&[2, 4][..], &[3, 2], &[7, 3], &[1, 3, 2]] {
            assert!(
                !agree(&all, &messages(part)) && !agree(&messages(part), &all),
                "{part:?}"
            );
        }
    }
}
