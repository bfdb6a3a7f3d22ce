//! Adds a protocol to the comparison: every node sends a heartbeat to all others, and drops a node
//! that stays silent.
//!
//! ```console
//! $ cargo run --release -p ringwright-benches --example heartbeats -- --protocols heartbeats,foca,fast
//! ```

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;

use ringwright_benches::compare::{self, Input, Member, NodeId, Outbox, Protocol, StartParameters};

/// The default time between two heartbeats.
const INTERVAL: Duration = Duration::from_millis(500);
/// The number of heartbeats that a node may miss.
const MISSED_MAX: u32 = 4;

/// One node of the protocol.
struct Heartbeats {
    /// This node.
    me: NodeId,
    /// All other nodes.
    peers: Vec<NodeId>,
    /// The time between two heartbeats.
    interval: Duration,
    /// When each member was last heard.
    heard: BTreeMap<NodeId, Duration>,
}

impl Member for Heartbeats {
    fn handle(&mut self, now: Duration, input: Input<'_>, out: &mut Outbox) {
        match input {
            // The first input of a node is a timeout.
            Input::Timeout => {
                for &peer in &self.peers {
                    out.send(peer, b"alive");
                }
                out.wake_at(now + self.interval);
                let timeout = self.interval * MISSED_MAX;
                self.heard.retain(|_, heard| now < *heard + timeout);
            }
            Input::Datagram {
                from,
                bytes: b"bye",
            } => {
                self.heard.remove(&from);
            }
            Input::Datagram { from, .. } => {
                self.heard.insert(from, now);
            }
            Input::Leave => {
                for &peer in &self.peers {
                    out.send(peer, b"bye");
                }
            }
        }
        out.set_view(self.heard.keys().copied().chain([self.me]));
    }
}

fn start(start: &StartParameters) -> Box<dyn Member> {
    Box::new(Heartbeats {
        me: start.me,
        peers: start.peers().collect(),
        // The comparison scales the timers to find the trade-off between speed and false
        // exclusions.
        interval: start.scaled_timer(INTERVAL),
        heard: BTreeMap::new(),
    })
}

fn main() -> ExitCode {
    let about = "heartbeats from all to all, every 0.5 s; four may be missed";
    compare::main(vec![Protocol::new("heartbeats", about, start)])
}
