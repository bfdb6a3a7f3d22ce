//! Runs one node of a membership library as a real process, over UDP.
//!
//! The module `real` starts this program again with the hidden command `agent` on each host, and
//! reads the views that it prints.

use std::io;
use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use clap::Args;
use ringwright_conf::term::{Failure, Outcome};
use ringwright_totem::NodeId;
use tokio::net::UdpSocket;
use tokio::time::{Instant, sleep_until};

use super::member::{Input, Member, Outbox, StartParameters, address, node_at};
use super::protocol::{Kind, Protocol};

/// The beginning of each line that an agent prints for a view.
pub(super) const VIEW: &str = "view:";

/// The command line of an agent.
#[derive(Debug, Args)]
pub(super) struct Agent {
    /// The library
    protocol: String,
    /// This node's id
    me: u32,
    /// The number of nodes
    nodes: u32,
}

impl Agent {
    pub(super) fn run(&self, all: &[Protocol]) -> Outcome {
        let kind = all
            .iter()
            .find(|it| it.name() == self.protocol)
            .map(|it| it.kind);
        let Some(Kind::Library {
            new, run_natively, ..
        }) = kind
        else {
            return Err(Failure::new(format!(
                "`{}` is not a library",
                self.protocol
            )));
        };
        let generation = u64::try_from(SystemTime::UNIX_EPOCH.elapsed()?.as_millis())?;
        let start = StartParameters {
            me: NodeId(self.me),
            nodes: self.nodes,
            generation,
            seed: generation ^ u64::from(self.me) << 48,
            scale: 100,
        };
        if let Some(run) = run_natively {
            run(&start)?;
        } else {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()?;
            runtime.block_on(serve(start.me, new(&start)))?;
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Prints a new view. It goes to standard error, which is where the module `real` reads the
/// daemons' logs too.
pub(super) fn print_view(view: &[NodeId]) {
    let words: Vec<_> = view.iter().map(NodeId::to_string).collect();
    eprintln!("{VIEW} {}", words.join(" "));
}

/// Runs a node until it gets SIGTERM.
async fn serve(me: NodeId, mut member: Box<dyn Member>) -> io::Result<()> {
    let socket = UdpSocket::bind(address(me)).await?;
    let mut terminate = cfg_select! {
        unix => tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate())?,
        windows => tokio::signal::windows::ctrl_c()?,
    };
    let (origin, mut out, mut buffer) = (Instant::now(), Outbox::default(), vec![0; 1 << 16]);
    out.wake_at(Duration::ZERO);
    loop {
        // As in the simulation, the datagrams that have waited through a stall come before an
        // overdue timeout.
        let input = tokio::select! {
            biased;
            _ = terminate.recv() => Input::Leave,
            received = socket.recv_from(&mut buffer), if out.timeout != Some(Duration::ZERO) => {
                let (length, from) = received?;
                Input::Datagram { from: node_at(from), bytes: &buffer[..length] }
            }
            () = sleep_until(origin + out.timeout.unwrap_or_default()), if out.timeout.is_some() => {
                out.timeout = None;
                Input::Timeout
            }
        };
        member.handle(origin.elapsed(), input, &mut out);
        for (to, bytes) in out.datagrams.drain(..) {
            // A datagram that the kernel refuses is lost like any other.
            let _ = socket.send_to(&bytes, address(to)).await;
        }
        if matches!(input, Input::Leave) {
            return Ok(());
        }
        if let Some(view) = out.take_view() {
            print_view(&view);
        }
    }
}
