//! The properties of the network path from one node to another: loss, delay, bandwidth and so on.
//! The script command `link` sets them, and the simulated network applies them to each packet.

use std::time::Duration;

/// The properties of a link in one direction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    /// True if all datagrams are lost silently.
    pub cut: bool,
    /// True if a packet filter rejects all datagrams, and sends an ICMP error on the receiver's
    /// behalf.
    pub refused: bool,
    /// Lost datagrams per thousand.
    pub loss: u32,
    /// Duplicated datagrams per thousand.
    pub duplicate: u32,
    /// Datagrams per thousand that others may overtake.
    pub reorder: u32,
    /// The minimum latency.
    pub delay: Duration,
    /// The maximum random addition to the delay.
    pub jitter: Duration,
    /// The maximum further delay of datagrams that others may overtake; zero means four times the
    /// jitter.
    pub late: Duration,
    /// The maximum UDP payload in bytes; longer datagrams are lost.
    pub len_max: usize,
    /// Datagrams of at least this many bytes are always delayed by the whole of `late`, as by a
    /// firewall that inspects long packets.
    pub late_len: usize,
    /// The bandwidth in kbit/s; 0 is unlimited.
    pub rate: u32,
    /// The longest time that a datagram is queued for the bandwidth; one that would wait longer is
    /// dropped. Default: half a second.
    pub queue: Duration,
    /// If set, all rate-limited paths with the same sender, or the same receiver, share one
    /// bandwidth and one queue. With `None`, each path has its own.
    pub shared: Option<End>,
    /// Pings and their answers per thousand that a packet filter drops.
    pub ping_loss: u32,
    /// If set, the properties only apply to the receiver's address with this index, which is one
    /// knet link, and to other addresses in the same network. `None` means all networks.
    pub only: Option<u8>,
}

/// One end of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The sender's uplink.
    Sender,
    /// The switch's port to the receiver.
    Receiver,
}

impl Link {
    /// Returns a link that loses all datagrams.
    #[must_use]
    pub fn cut() -> Self {
        Self {
            cut: true,
            ..Self::default()
        }
    }

    /// Returns the maximum further delay of datagrams that others may overtake.
    #[must_use]
    pub fn late_max(&self) -> Duration {
        if self.late.is_zero() {
            self.jitter * 4
        } else {
            self.late
        }
    }
}

impl Default for Link {
    /// Returns a quiet local network: 50 to 100 µs, no losses, in order.
    fn default() -> Self {
        Self {
            cut: false,
            refused: false,
            loss: 0,
            duplicate: 0,
            reorder: 0,
            delay: Duration::from_micros(50),
            jitter: Duration::from_micros(50),
            late: Duration::ZERO,
            len_max: usize::MAX,
            late_len: usize::MAX,
            rate: 0,
            queue: Duration::from_millis(500),
            shared: None,
            ping_loss: 0,
            only: None,
        }
    }
}
