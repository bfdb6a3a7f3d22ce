//! [`SimHosts`], which adds hosts to a turmoil simulation on which a program can start ringwright nodes unchanged.
//!
//! Each host gets a simulated operating system (the module `system`). This module plays its kernel's network stack: it tunnels the nodes'
//! datagrams, pings and ICMP errors through one turmoil UDP socket.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BufMut};
use ringwright_faults::Rng;
use ringwright_runtime::DATAGRAM_MAX;
use ringwright_runtime::host::{QUOTED_LEN, in_process};
use turmoil::Sim;
use turmoil::net::UdpSocket;

use crate::disk::Disk;
use crate::system::{Conditions, Delivery, Outgoing, System};

/// The turmoil UDP port through which each host tunnels its nodes' datagrams, pings and ICMP errors.
const PORT: u16 = 5404;

/// The first byte of a frame that carries a datagram, or a ping if the destination port is 0. In every frame, the two ports and the length
/// follow, and then the bytes.
const PACKET: u8 = 0;
/// The first byte of a frame that says that a port is closed.
const REFUSAL: u8 = 1;
/// The first byte of a frame that answers a ping.
const PONG: u8 = 2;
/// The length of a frame's header, in bytes.
const HEADER_LEN: usize = 9;

/// The machines of a [`turmoil::Sim`](Sim) on which `Node::builder` works as in production.
///
/// ```
/// use ringwright_turmoil::SimHosts;
///
/// let mut sim = turmoil::Builder::new().rng_seed(7).build();
/// let hosts = SimHosts::new(7);
/// for me in 1..=3 {
///     hosts.add(&mut sim, &format!("n{me}"), move || async move {
///         let peers = (1..=3).map(|id| (id, format!("n{id}:7400")));
///         let node = ringwright::Node::builder(me).peers(peers).key([7; 32]).store("/var/lib/app").start().await?;
///         node.lead("indexer").await?.won().await?;
///         std::future::pending().await
///     });
/// }
/// sim.partition("n1", "n2");
/// sim.crash("n3");
/// ```
///
/// The nodes' packets pass through turmoil's network on UDP port 5404, so turmoil's partitions, holds, latencies and losses apply to them.
/// Their files are on each host's [`Disk`]. A crash is a power failure: writes that aren't synced may be lost or torn.
#[derive(Clone, Debug)]
pub struct SimHosts(Rc<RefCell<Machines>>);

/// The state that clones of [`SimHosts`] share.
#[derive(Debug)]
struct Machines {
    /// The operating system of each host, by the host's name.
    systems: BTreeMap<String, System>,
    /// The largest clock error of hosts that are added from now on, in parts per million.
    clock_error: u32,
    /// True if the time of day jumps on the hosts that are added from now on.
    steps_clocks: bool,
    /// True if each boot prepares a second process of the program, for [`FaultKind::SecondProcess`](crate::FaultKind::SecondProcess).
    has_second_processes: bool,
    /// The source of each host's seed.
    rng: Rng,
}

/// Switches a machine off when its software ends, or turmoil drops it.
struct PowerGuard(System);

impl Drop for PowerGuard {
    fn drop(&mut self) {
        self.0.switch_off();
    }
}

impl SimHosts {
    /// Creates an empty set of machines. All their randomness comes from `seed`; turmoil's builder needs a seed too.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self(Rc::new(RefCell::new(Machines {
            systems: BTreeMap::new(),
            clock_error: 0,
            steps_clocks: false,
            has_second_processes: false,
            rng: Rng::new(seed),
        })))
    }

    /// Gives the machines that are added from now on clocks that are wrong by up to `most` parts per million. Default: 0. Leases tolerate
    /// up to 10,000.
    pub fn set_clock_error(&self, most: u32) {
        self.0.borrow_mut().clock_error = most;
    }

    /// Makes the time of day jump every 7 s, by up to a day in either direction, on the machines that are added from now on.
    pub(crate) fn step_clocks(&self) {
        self.0.borrow_mut().steps_clocks = true;
    }

    /// Adds a host; use this instead of [`Sim::host`]. If a task of its node panics, [`Sim::step`] returns an error.
    pub fn add<'a, F: Future<Output = turmoil::Result> + 'static>(
        &self,
        sim: &mut Sim<'a>,
        name: &str,
        software: impl Fn() -> F + 'a,
    ) {
        let (machines, address) = (&mut *self.0.borrow_mut(), sim.lookup(name));
        let seed = machines.rng.bits();
        let mut system = System::new(Some(address), machines.clock_error, seed);
        system.clock_steps = machines.steps_clocks.then_some(seed);
        machines.systems.insert(name.to_owned(), system.clone());
        let (has_second, own_name) = (machines.has_second_processes, name.to_owned());
        sim.host(name, move || {
            let name = own_name.clone();
            let (power, first) = (PowerGuard(system.clone()), software());
            let second = has_second.then(&software);
            async move {
                let _installed = power.0.install();
                tokio::select! {
                    biased;
                    failed = serve_network(&power.0, &name, address) => failed,
                    ended = in_process(run_processes(&power.0, first, second)) => ended,
                }
            }
        });
    }

    pub(crate) fn prepare_second_processes(&self) {
        self.0.borrow_mut().has_second_processes = true;
    }

    pub(crate) fn system(&self, name: &str) -> System {
        let system = self.0.borrow().systems.get(name).cloned();
        system.unwrap_or_else(|| panic!("no host {name} was added"))
    }

    /// Stops a host's process, as SIGSTOP does. This stops its nodes and replicas, and the future of its software, while its kernel still
    /// answers pings. Tasks that the software has spawned only stop if they come from `ringwright::spawn`.
    ///
    /// # Panics
    ///
    /// Panics if there is no such host.
    pub fn pause(&self, name: &str) {
        self.system(name).set_paused(true);
    }

    /// Ends a [pause](Self::pause).
    ///
    /// # Panics
    /// Panics if there is no such host.
    pub fn resume(&self, name: &str) {
        self.system(name).set_paused(false);
    }

    /// Kills a host's process, and starts it again at once. Unlike [`Sim::bounce`], this keeps the page cache: the new process reads what
    /// the old process hasn't synced, and a later power failure may still lose those writes.
    ///
    /// # Panics
    /// Panics if there is no such host.
    pub fn restart_process(&self, sim: &mut Sim<'_>, name: &str) {
        let system = self.system(name);
        system.set_keeps_power(true);
        sim.bounce(name);
        system.set_keeps_power(false);
    }

    /// Returns a host's disk.
    ///
    /// # Panics
    /// Panics if there is no such host.
    #[must_use]
    pub fn disk(&self, name: &str) -> Arc<Disk> {
        self.system(name).disk
    }
}

/// Runs a host's program. If a fault starts the program a second time, both processes run until the fault ends the first process.
async fn run_processes<F: Future<Output = turmoil::Result>>(
    system: &System,
    first: F,
    second: Option<F>,
) -> turmoil::Result {
    let Some(second) = second else {
        return first.await;
    };
    let until = |is_started_twice| {
        let mut conditions = system.conditions.subscribe();
        let is_so = move |it: &Conditions| it.is_started_twice == is_started_twice;
        async move { conditions.wait_for(is_so).await.is_ok() }
    };
    let mut second = pin!(async {
        until(true).await;
        second.await
    });
    tokio::select! {
        biased;
        ended = first => return ended,
        ended = &mut second => return ended,
        _ = async { until(true).await; until(false).await } => {}
    }
    second.await
}

/// The frames that wait to be sent, as one datagram for each host. Frames are combined because turmoil's sockets only hold a few datagrams.
#[derive(Default)]
struct Frames(Vec<(IpAddr, Vec<u8>)>);

impl Frames {
    fn push(&mut self, kind: u8, from: u16, to: SocketAddr, bytes: &[u8]) {
        let last = self.0.iter().rposition(|(host, _)| *host == to.ip());
        let open = last.filter(|&at| self.0[at].1.len() < DATAGRAM_MAX);
        let at = open.unwrap_or_else(|| {
            self.0.push((to.ip(), Vec::new()));
            self.0.len() - 1
        });
        let datagram = &mut self.0[at].1;
        datagram.put_u8(kind);
        datagram.put_u16(from);
        datagram.put_u16(to.port());
        datagram.put_u32(u32::try_from(bytes.len()).expect("a datagram is short"));
        datagram.put_slice(bytes);
    }
}

/// Plays the kernel's network stack for one host. It only returns with an error, such as the panic of a task.
async fn serve_network(system: &System, name: &str, own: IpAddr) -> turmoil::Result {
    let any = match own {
        IpAddr::V4(_) => IpAddr::from(Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(_) => IpAddr::from(Ipv6Addr::UNSPECIFIED),
    };
    let socket = UdpSocket::bind((any, PORT)).await?;
    let mut buffer = vec![0; 2 * (DATAGRAM_MAX + HEADER_LEN)];
    while !system.has_panicked() {
        let mut frames = Frames::default();
        tokio::select! {
            biased;
            received = socket.recv_from(&mut buffer) => {
                let (len, peer) = received?;
                cross_link(system, len).await;
                receive(system, (peer.ip(), own), &buffer[..len], &mut frames);
            }
            () = poll_fn(|cx| system.poll_outgoing(cx)) => {}
        }
        for outgoing in system.take_outgoing() {
            if let Outgoing::Packet { from, to, bytes } = outgoing {
                frames.push(PACKET, from.port(), to, &bytes);
            }
        }
        for (host, datagram) in frames.0 {
            cross_link(system, datagram.len()).await;
            // A datagram to an address without a host is lost.
            let _ = socket.send_to(&datagram, (host, PORT)).await;
        }
    }
    Err(format!("a task has panicked on {name}; the test's output has its message").into())
}

/// Waits for the time that a datagram of this length needs on a narrow link.
async fn cross_link(system: &System, len: usize) {
    let rate = system.conditions.borrow().rate;
    if let Some(rate) = rate {
        tokio::time::sleep(Duration::from_secs(len as u64) / rate).await;
    }
}

/// Hands the frames of a datagram to the machine's sockets, and answers pings and packets for closed ports.
fn receive(system: &System, (peer, own): (IpAddr, IpAddr), mut rest: &[u8], answers: &mut Frames) {
    while rest.len() >= HEADER_LEN {
        let kind = rest.get_u8();
        let [from, to] = [peer, own].map(|ip| SocketAddr::new(ip, rest.get_u16()));
        let len = rest.get_u32() as usize;
        let Some((bytes, after)) = rest.split_at_checked(len) else {
            return;
        };
        rest = after;
        match kind {
            REFUSAL => system.refuse(from, to, bytes),
            PACKET if to.port() == 0 && system.conditions.borrow().filters_pings => {}
            PACKET if to.port() == 0 => answers.push(PONG, 0, from, &[]),
            _ => {
                if system.deliver(from, to, bytes) == Delivery::Closed && kind == PACKET {
                    answers.push(REFUSAL, to.port(), from, &bytes[..len.min(QUOTED_LEN)]);
                }
            }
        }
    }
}
