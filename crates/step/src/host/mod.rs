//! The simulated machines, shared by both engines: an interface with addresses that come and go, a
//! socket, a neighbour table, and the network between the machines.

mod clock;
mod flight;
mod interface;
mod kernel;
mod losses;
mod neighbours;
mod network;
mod paths;
mod processors;
mod socket;
mod traffic;

use std::fmt;

use serde::{Deserialize, Serialize};

pub use clock::Clock;
pub use flight::{FlightKind, PacketInFlight, PacketsInFlight};
pub use interface::Interface;
pub use kernel::{HeldResource, Kernel};
pub use losses::{LossCause, Losses, SLOT};
pub use network::{Arrival, Network};
pub use processors::{ProcessorCost, Processors};
pub use socket::{Bound, Encryption, Socket};
pub use traffic::{Amount, Traffic};

/// How a daemon exited by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Exit {
    /// The daemon exited with this status.
    Status(u8),
    /// The daemon was killed by this signal: 6 is a failed assertion.
    Signal(u8),
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status(status) => write!(f, "exit {status}"),
            Self::Signal(signal) => write!(f, "signal {signal}"),
        }
    }
}
