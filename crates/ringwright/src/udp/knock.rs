//! Asks a host that leaves pings unanswered for a TCP connection. Its kernel accepts or refuses it even if a packet filter has just
//! begun to drop pings, and so shows that the host is up.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ringwright_map::VecMap;
use tokio::net::TcpSocket;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

/// The discard service (RFC 863), which is usually closed, and harmless otherwise.
const PORT: u16 = 9;

/// A host is asked once its pings have been unanswered for this long.
const SILENCE_MIN: Duration = Duration::from_millis(20);

/// After this time without a ping to a host, its silence is over.
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// An attempt to connect ends after this time, in which the kernel sends its request three times. The ring decides how long it waits.
const CONNECT_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct Knocks {
    /// The hosts whose last ping is unanswered; at most those of the nodelist.
    silences: VecMap<IpAddr, Silence>,
    answered: Arc<Notify>,
}

#[derive(Debug)]
struct Silence {
    first_ping: Instant,
    last_ping: Instant,
    /// The flag becomes true when the host answers; `None` until it is asked.
    is_up: Option<Arc<AtomicBool>>,
}

impl Knocks {
    /// Records a ping, and asks the host if earlier ones went unanswered.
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
                if let Ok(Ok(())) = timeout(CONNECT_MAX, knock(own, host)).await {
                    is_up.store(true, Ordering::Release);
                    answered.notify_one();
                }
            });
        }
    }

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

/// Succeeds if the host accepts or refuses a connection. Other errors come from this host or a router.
async fn knock(own: IpAddr, host: IpAddr) -> io::Result<()> {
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
        let mut knocks = Knocks::default();
        knocks.on_ping(host, host, start);
        assert!(knocks.silences[&host].is_up.is_none());
        knocks.on_ping(host, host, start + SILENCE_MIN);
        knocks.ready().await;
        assert_eq!(knocks.answer(), Some(host));
        knocks.forget(host);
        assert_eq!(knocks.answer(), None);
    }
}
