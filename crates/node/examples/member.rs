//! A member of a ring of corosync nodes that use `transport: knet`, with nothing but `std` around the two protocols.
//!
//! ```sh
//! member ME SECONDS KEYFILE CIPHER HASH ID=ADDRESS[,ADDRESS…]…
//! ```
//!
//! `KEYFILE` is `-` without encryption. The first address of a node is its `ring0_addr`, and so on. It prints each ring and each event of
//! the links.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

use ringwright_node::unstable::knet::{
    Config, Credentials, Input, Key, Knet, Output, PORT, Slots, Suite,
};
use ringwright_totem::{Engine, Instant, NodeId, Stable};

type Failure = Box<dyn std::error::Error>;

/// Nodes with their addresses, one for each link.
type Nodes = Vec<(NodeId, Vec<SocketAddr>)>;

#[expect(clippy::disallowed_methods, reason = "a program has a clock")]
fn clock() -> std::time::Instant {
    std::time::Instant::now()
}

fn node(text: &str) -> Result<(NodeId, Vec<SocketAddr>), Failure> {
    let (id, addresses) = text.split_once('=').ok_or("ID=ADDRESS")?;
    let addresses = (PORT..).zip(addresses.split(','));
    let addresses = addresses.map(|(port, ip)| Ok(SocketAddr::new(ip.parse::<IpAddr>()?, port)));
    Ok((
        NodeId(id.parse()?),
        addresses.collect::<Result<_, Failure>>()?,
    ))
}

fn main() -> Result<(), Failure> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let [me, seconds, file, cipher, hash, nodes @ ..] = &args[..] else {
        return Err("member ME SECONDS KEYFILE CIPHER HASH ID=ADDRESS[,ADDRESS…]…".into());
    };
    let (me, end) = (NodeId(me.parse()?), Duration::from_secs(seconds.parse()?));
    let nodes = nodes
        .iter()
        .map(|text| node(text))
        .collect::<Result<Nodes, _>>()?;
    let credentials = if file == "-" {
        None
    } else {
        let key = Key::new(&std::fs::read(file)?)?;
        Some(Credentials {
            suite: Suite::new(cipher.parse()?, hash.parse()?)?,
            key,
        })
    };
    let mut seed = [0; 32];
    getrandom::fill(&mut seed)?;
    Member::start(me, &nodes, Slots::new(credentials.as_ref(), &seed))?.run(end)
}

/// The ring, the links below it, and a socket for each link.
struct Member {
    /// When the program started, which is the protocols' time zero.
    start: std::time::Instant,
    /// Totem.
    engine: Engine,
    /// The links to the other nodes.
    knet: Knet,
    /// The socket of each link, by its number.
    sockets: Vec<UdpSocket>,
}

impl Member {
    fn start(me: NodeId, nodes: &Nodes, slots: Slots) -> Result<Self, Failure> {
        let ids: Vec<_> = nodes.iter().map(|(id, _)| *id).collect();
        let ring = ringwright_totem::Config::new(me, &ids);
        // Sockets of std fragment long datagrams, so the paths can't be measured.
        let mut config = Config::new(me, ring.timing().token()).with_mtu(1500);
        for (id, addresses) in nodes.iter().filter(|(id, _)| *id != me) {
            for (link, address) in (0..).zip(addresses) {
                config = config.with_path(*id, link, *address);
            }
        }
        let own = nodes
            .iter()
            .find(|(id, _)| *id == me)
            .ok_or("ME isn't among the nodes")?;
        let sockets = own
            .1
            .iter()
            .map(UdpSocket::bind)
            .collect::<Result<Vec<_>, _>>()?;
        for socket in &sockets {
            socket.set_read_timeout(Some(Duration::from_millis(1)))?;
        }
        Ok(Self {
            start: clock(),
            engine: Engine::new(ring, Stable::default(), 7, Instant::ZERO)
                .map_err(|e| format!("{e:?}"))?,
            knet: Knet::new(Instant::ZERO, config, slots)?,
            sockets,
        })
    }

    fn now(&self) -> Instant {
        Instant::ZERO + self.start.elapsed()
    }

    fn run(mut self, end: Duration) -> Result<(), Failure> {
        let (mut buffer, mut members) = (vec![0; 65_536], Vec::new());
        while self.start.elapsed() < end {
            for link in 0..self.sockets.len() {
                match self.sockets[link].recv_from(&mut buffer) {
                    Ok((len, from)) => {
                        let (link, bytes) = (u8::try_from(link)?, &mut buffer[..len]);
                        let input = Input::Datagram {
                            link,
                            from: from.ip(),
                            bytes,
                        };
                        self.knet.handle_input(self.now(), input)?;
                    }
                    Err(e)
                        if [ErrorKind::WouldBlock, ErrorKind::ConnectionRefused]
                            .contains(&e.kind()) => {}
                    Err(e) => return Err(e.into()),
                }
                self.settle()?;
            }
            let now = self.now();
            self.knet.handle_input(now, Input::Timeout)?;
            if self.engine.poll_timeout().is_some_and(|at| at <= now) {
                self.engine
                    .handle_input(now, ringwright_totem::Input::Timeout)
                    .map_err(|e| format!("{e:?}"))?;
            }
            self.settle()?;
            if self.engine.ring().members() != members {
                members = self.engine.ring().members().to_vec();
                println!("{now}: ring of {members:?}");
            }
        }
        println!("{:?}", self.knet.stats());
        self.knet.links().for_each(|link| println!("{link:?}"));
        Ok(())
    }

    /// Carries out the outputs of both protocols until neither has any left.
    fn settle(&mut self) -> Result<(), Failure> {
        loop {
            let now = self.now();
            while let Some(output) = self.engine.poll_output() {
                if let ringwright_totem::Output::Transmit { to, bytes } = output {
                    self.knet.handle_input(
                        now,
                        Input::Send {
                            to,
                            message: &bytes,
                        },
                    )?;
                }
            }
            let mut is_quiet = true;
            while let Some(output) = self.knet.poll_output() {
                match output {
                    Output::Transmit {
                        link, to, bytes, ..
                    } => {
                        // A datagram that can't be sent is a lost one.
                        let _ = self.sockets[usize::from(link)].send_to(&bytes, to);
                    }
                    Output::Deliver { message, .. } => {
                        is_quiet = false;
                        let input = ringwright_totem::Input::Datagram(message);
                        self.engine
                            .handle_input(now, input)
                            .map_err(|e| format!("{e:?}"))?;
                    }
                    // This example doesn't ping hosts.
                    Output::Relayed(_)
                    | Output::SlowReassembly(_)
                    | Output::Gone(_)
                    | Output::PortReported(_)
                    | Output::Restarted(_) => {}
                    Output::Event(event) => println!("{now}: {event:?}"),
                }
            }
            if is_quiet {
                return Ok(());
            }
        }
    }
}
