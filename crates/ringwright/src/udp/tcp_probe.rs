//! Probes a host over TCP when it doesn't answer pings.
//!
//! A live host's kernel accepts or refuses a connection even if a packet filter has just begun to drop pings. Either answer shows that the
//! host is up. The module `echo` reports it like an answer to a ping.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ringwright_map::VecMap;
use tokio::net::TcpSocket;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

/// The port of the discard service (RFC 863), which is usually closed, and harmless otherwise.
const PORT: u16 = 9;

/// A host is probed once its pings have been unanswered for this long.
const SILENCE_MIN: Duration = Duration::from_millis(20);

/// A host's record is dropped when it hasn't been pinged for this long, so that its next silence gets a new probe.
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// An attempt to connect is given up after this time, in which the kernel sends its SYN three times. The failure detector decides
/// independently how long it waits for an answer.
const CONNECT_MAX: Duration = Duration::from_secs(5);

/// The TCP probes to hosts that don't answer pings.
#[derive(Debug, Default)]
pub(super) struct TcpProbes {
    /// The hosts whose last ping is unanswered. There are at most as many as the nodelist has.
    silences: VecMap<IpAddr, Silence>,
    /// Is notified when a probe gets an answer.
    answered: Arc<Notify>,
}

/// A period in which a host hasn't answered its pings.
#[derive(Debug)]
struct Silence {
    /// When the first unanswered ping was sent.
    first_ping: Instant,
    /// When the last ping was sent.
    last_ping: Instant,
    /// The result of the probe, which becomes true when the host answers; `None` until the probe has started.
    is_up: Option<Arc<AtomicBool>>,
}

impl TcpProbes {
    /// Records a ping, and starts a probe if earlier pings went unanswered.
    pub(super) fn on_ping(&mut self, own: IpAddr, host: IpAddr, now: Instant) {
        self.silences.retain(|_, it| now - it.last_ping < PAUSE_MAX);
        let silence = self.silences.entry(host).or_insert(Silence {
            first_ping: now,
            last_ping: now,
            is_up: None,
        });
        silence.last_ping = now;
        if silence.is_up.is_none() && now - silence.first_ping >= SILENCE_MIN {
            let is_up = Arc::clone(silence.is_up.insert(Arc::default()));
            let answered = Arc::clone(&self.answered);
            tokio::spawn(async move {
                if let Ok(Ok(())) = timeout(CONNECT_MAX, probe(own, host)).await {
                    is_up.store(true, Ordering::Release);
                    answered.notify_one();
                }
            });
        }
    }

    /// Forgets a host, because it has answered.
    pub(super) fn forget(&mut self, host: IpAddr) {
        self.silences.remove(&host);
    }

    /// Waits until a host has answered.
    pub(super) async fn ready(&self) {
        self.answered.notified().await;
    }

    /// Returns a host that has answered, until it is forgotten.
    pub(super) fn answer(&self) -> Option<IpAddr> {
        self.silences.iter().find_map(|(host, silence)| {
            let is_up = silence.is_up.as_ref()?.load(Ordering::Acquire);
            is_up.then_some(*host)
        })
    }
}

/// Connects to a host. Succeeds if the host accepts or refuses the connection. Any other error comes from this host or from a router, and
/// proves nothing.
async fn probe(own: IpAddr, host: IpAddr) -> io::Result<()> {
    let socket = match own {
        IpAddr::V4(_) => TcpSocket::new_v4()?,
        IpAddr::V6(_) => TcpSocket::new_v6()?,
    };
    socket.bind(SocketAddr::new(own, 0))?;
    match socket.connect(SocketAddr::new(host, PORT)).await {
        Err(error) if error.kind() != io::ErrorKind::ConnectionRefused => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_host_that_ignores_pings_is_asked_for_a_connection() {
        let (host, start) = (IpAddr::from([127, 0, 0, 1]), Instant::now());
        let mut probes = TcpProbes::default();
        probes.on_ping(host, host, start);
        assert!(probes.silences[&host].is_up.is_none());
        probes.on_ping(host, host, start + SILENCE_MIN);
        probes.ready().await;
        assert_eq!(probes.answer(), Some(host));
        probes.forget(host);
        assert_eq!(probes.answer(), None);
    }
}
