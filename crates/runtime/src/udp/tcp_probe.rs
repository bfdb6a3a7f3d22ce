//! Probes a host over TCP when it doesn't answer pings, or when this process may not ping, as in
//! many containers.
//!
//! A live host's kernel accepts or refuses a connection even if a packet filter has just begun to
//! drop pings. Either answer shows that the host is up. The module `echo` reports it like an answer
//! to a ping.

use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ringwright_map::VecMap;
use tokio::net::TcpSocket;
use tokio::sync::Notify;
use tokio::task::AbortHandle;
use tokio::time::{Instant, timeout};
use tracing::{info, warn};

/// The port of the discard service (RFC 863), which is usually closed, and harmless otherwise.
const PORT: u16 = 9;

/// A host is probed once its pings have been unanswered for this long.
const SILENCE_MIN: Duration = Duration::from_millis(20);

/// A host's record is dropped when it hasn't been pinged for this long, so that its next silence
/// gets a new probe.
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// An attempt to connect is given up after this time, in which the kernel sends its SYN three
/// times. The failure detector decides independently how long it waits for an answer.
const CONNECT_MAX: Duration = Duration::from_secs(5);

/// The most attempts to connect to one host at a time, each of which takes a file descriptor. The
/// failure detector's burst of 16 pings fits twice.
const ATTEMPTS_MAX: usize = 32;

/// The log warns if the probes that stand in for pings have had no answer for this long. Nothing
/// else depends on this time.
const WARNING_DELAY: Duration = Duration::from_millis(500);

/// The TCP probes to other hosts.
#[derive(Debug, Default)]
pub(super) struct TcpProbes {
    /// The hosts whose last ping is unanswered. There are at most as many as the nodelist has.
    silences: VecMap<IpAddr, Silence>,
    /// The attempts to connect to each host, oldest first.
    attempts: VecMap<IpAddr, Vec<AbortHandle>>,
    /// The answers that haven't been reported yet.
    answers: Arc<Answers>,
    /// When a probe first stood in for a ping.
    first_substitute: Option<Instant>,
    /// True once a probe was answered, or the log has said that none is.
    is_outcome_known: bool,
}

/// The queue through which the probes' tasks report answers. Each attempt adds at most one answer,
/// and each turn of the event loop takes all.
#[derive(Debug, Default)]
struct Answers {
    hosts: Mutex<VecDeque<IpAddr>>,
    added: Notify,
}

impl Answers {
    fn hosts(&self) -> MutexGuard<'_, VecDeque<IpAddr>> {
        self.hosts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A period in which a host hasn't answered its pings.
#[derive(Debug)]
struct Silence {
    /// When the first unanswered ping was sent.
    first_ping: Instant,
    last_ping: Instant,
    /// True once the probe has started.
    is_probed: bool,
}

impl TcpProbes {
    /// Records a ping, and starts a probe if earlier pings went unanswered.
    pub(super) fn on_ping(&mut self, own: IpAddr, host: IpAddr, now: Instant) {
        self.silences
            .retain(|_, silence| now - silence.last_ping < PAUSE_MAX);
        let silence = self.silences.entry(host).or_insert(Silence {
            first_ping: now,
            last_ping: now,
            is_probed: false,
        });
        silence.last_ping = now;
        if !silence.is_probed && now - silence.first_ping >= SILENCE_MIN {
            silence.is_probed = true;
            self.start(own, host);
        }
    }

    /// Probes a host at once, for a process that may not ping. The failure detector tests these
    /// probes as it tests pings, so it doesn't judge a host behind a filter that drops them.
    pub(super) fn instead_of_ping(&mut self, own: IpAddr, host: IpAddr, now: Instant) {
        let first = *self.first_substitute.get_or_insert_with(|| {
            info!("this process may not ping, so it checks other hosts by connecting to their TCP port {PORT}");
            now
        });
        if !self.is_outcome_known && now - first >= WARNING_DELAY {
            self.is_outcome_known = true;
            warn!(
                "this process may not ping, and no host has accepted or refused a connection to TCP port {PORT}: it takes seconds to exclude \
                 a dead host. Allow pings (on Linux: net.ipv4.ping_group_range), or let that port through the packet filter"
            );
        }
        self.start(own, host);
    }

    /// Starts an attempt to connect.
    fn start(&mut self, own: IpAddr, host: IpAddr) {
        self.attempts.retain(|_, attempts| {
            attempts.retain(|attempt| !attempt.is_finished());
            !attempts.is_empty()
        });
        let attempts = self.attempts.entry(host).or_default();
        if attempts.len() == ATTEMPTS_MAX {
            // The oldest attempts stay, because a distant host answers those first. The newest
            // stay, because the oldest may have been lost.
            attempts.remove(ATTEMPTS_MAX / 2).abort();
        }
        let answers = Arc::clone(&self.answers);
        let task = tokio::spawn(async move {
            if let Ok(Ok(())) = timeout(CONNECT_MAX, probe(own, host)).await {
                answers.hosts().push_back(host);
                answers.added.notify_one();
            }
        });
        attempts.push(task.abort_handle());
    }

    /// Forgets a host, because it has answered.
    pub(super) fn forget(&mut self, host: IpAddr) {
        self.silences.remove(&host);
    }

    /// Waits until a host has answered.
    pub(super) async fn ready(&self) {
        self.answers.added.notified().await;
    }

    /// Returns the host of the next answer.
    pub(super) fn answer(&mut self) -> Option<IpAddr> {
        // The event loop asks for each link in each turn, so the usual case takes no lock.
        if self.attempts.is_empty() {
            return None;
        }
        let host = self.answers.hosts().pop_front()?;
        self.is_outcome_known = true;
        Some(host)
    }
}

/// Connects to a host. Succeeds if the host has answered.
async fn probe(own: IpAddr, host: IpAddr) -> io::Result<()> {
    let socket = match own {
        IpAddr::V4(_) => TcpSocket::new_v4()?,
        IpAddr::V6(_) => TcpSocket::new_v6()?,
    };
    socket.bind(SocketAddr::new(own, 0))?;
    match socket.connect(SocketAddr::new(host, PORT)).await {
        // A refusal comes from the host's kernel, so it is as good as an accepted connection. Any
        // other error comes from this host or from a router, and proves nothing.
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
        assert!(probes.attempts.is_empty());
        probes.on_ping(host, host, start + SILENCE_MIN);
        probes.ready().await;
        assert_eq!(probes.answer(), Some(host));
        assert_eq!(probes.answer(), None);
    }

    #[tokio::test]
    async fn each_substitute_for_a_ping_is_answered_up_to_a_limit() {
        let (host, mut probes) = (IpAddr::from([127, 0, 0, 1]), TcpProbes::default());
        for _ in 0..3 * ATTEMPTS_MAX {
            probes.instead_of_ping(host, host, Instant::now());
        }
        while !probes.attempts[&host].iter().all(AbortHandle::is_finished) {
            tokio::task::yield_now().await;
        }
        assert_eq!(std::iter::from_fn(|| probes.answer()).count(), ATTEMPTS_MAX);
    }
}
