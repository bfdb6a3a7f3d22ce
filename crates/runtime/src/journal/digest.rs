//! A running digest of all of a node's outputs. The journal stores it at checkpoints, so that a
//! replay can tell whether it behaves exactly like the recorded node.

use std::fmt::{self, Write};

use ringwright_node::unstable::{Effect, manager};
use ringwright_totem::group::{Event, Process};
use ringwright_totem::{Output, Target};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A running digest of outputs: equal runs have equal digests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Digest(pub u64);

impl Digest {
    /// Adds an output to the digest.
    pub fn output(&mut self, effect: &Effect) {
        match effect {
            Effect::Ring(output) => self.of_ring(output),
            Effect::Coordination(output) => self.debug(12, output),
            Effect::Resource(output) => match &**output {
                // The `Debug` output would contain the whole configuration twice.
                manager::Output::Store(config) => {
                    self.number(8);
                    self.bytes(config.encode().as_bytes());
                }
                output => self.debug(9, output),
            },
            // A replay has no links.
            Effect::Link(_) | Effect::KeyChange(_) | Effect::Contact(_) => {}
        }
    }

    fn of_ring(&mut self, output: &Output) {
        match output {
            Output::Store(stable) | Output::Preallocate(stable) => {
                self.number(if matches!(output, Output::Store(_)) {
                    1
                } else {
                    11
                });
                self.number(stable.ring_seq);
            }
            Output::Transmit { to, bytes } => {
                self.number(2);
                self.number(match to {
                    Target::All => 0,
                    Target::Node(node) => node.0.into(),
                });
                self.bytes(bytes);
            }
            Output::Group(Event::Message {
                group,
                from: Process { node, pid },
                payload,
            }) => {
                self.number(3);
                self.bytes(group.as_bytes());
                self.number(u64::from(node.0) << 32 | u64::from(*pid));
                self.bytes(payload);
            }
            Output::Group(event) => self.debug(4, event),
            Output::Drain => self.number(5),
            Output::Ping(node) => {
                self.number(10);
                self.number(node.0.into());
            }
            Output::Event(event) => self.debug(6, event),
            Output::Left => self.number(7),
        }
    }

    fn bytes(&mut self, bytes: &[u8]) {
        self.0 = xxh3_64_with_seed(bytes, self.0);
    }

    fn number(&mut self, number: u64) {
        self.bytes(&number.to_le_bytes());
    }

    /// Adds a value by its `Debug` output, after a number that identifies its kind.
    fn debug(&mut self, kind: u64, value: &dyn fmt::Debug) {
        self.number(kind);
        write!(self, "{value:?}").expect("writing to a digest never fails");
    }
}

impl Write for Digest {
    fn write_str(&mut self, s: &str) -> fmt::Result {
        self.bytes(s.as_bytes());
        Ok(())
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}
