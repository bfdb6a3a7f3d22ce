//! `ringwright metrics`.

use std::io::Write;
use std::net::SocketAddr;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use ringwright_command::Failure;
use ringwright_control::Request;
use ringwright_control::client::Control;
use tiny_http::{Header, Response, Server};

use super::Outcome;
use crate::metrics::{self, Snapshot};

/// The format that Prometheus reads.
const FORMAT: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// A daemon that doesn't answer within this time hangs. Prometheus must learn that before its scrape times out.
const TIME_LIMIT: Duration = Duration::from_secs(1);

/// Serve this node's metrics to Prometheus, by default on port 9664 of the loopback interface
///
/// This process is separate from the daemon, which it queries at each scrape, so that it can't disturb the ring. Metrics that
/// `ha_cluster_exporter` also has keep its names. There is no encryption or password: expose the port only on a trusted network.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright metrics &
  ringwright metrics --listen 192.168.56.2:9664
  ringwright metrics --once | grep quorate")]
pub(crate) struct Metrics {
    #[command(flatten)]
    control: Control,
    /// Address and port
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:9664")]
    listen: SocketAddr,
    /// Print the metrics once instead
    #[arg(long, conflicts_with = "listen")]
    once: bool,
}

impl Metrics {
    pub(crate) fn run(self) -> Outcome {
        if self.once {
            std::io::stdout().write_all(self.text().as_bytes())?;
            return Ok(ExitCode::SUCCESS);
        }
        let server = Server::http(self.listen)
            .map_err(|error| Failure::new(format!("{}: {error}", self.listen)))?;
        anstream::eprintln!("http://{}/metrics", self.listen);
        for request in server.incoming_requests() {
            let format =
                Header::from_bytes("Content-Type", FORMAT).expect("the header is valid ASCII");
            // The client may have closed the connection.
            let _ = match request.url().split('?').next() {
                Some("/metrics") => {
                    request.respond(Response::from_string(self.text()).with_header(format))
                }
                Some("/") => request.respond(Response::from_string("/metrics\n")),
                _ => request.respond(
                    Response::from_string("not found; see /metrics\n").with_status_code(404),
                ),
            };
        }
        Ok(ExitCode::SUCCESS)
    }

    /// Queries the daemon. Without an answer, `ringwright_up` is 0 and all other metrics are missing.
    fn text(&self) -> String {
        let stats = Request::Cmap {
            stats: true,
            prefixes: vec!["stats.srp.".into()],
        };
        let resources = Request::Resources { wait_members: None };
        let ask = || {
            Ok::<_, Failure>(Snapshot {
                quorum: self.control.ask_within(&Request::Quorum, TIME_LIMIT)?,
                links: self.control.ask_within(&Request::Links, TIME_LIMIT)?,
                stats: self.control.ask_within(&stats, TIME_LIMIT)?,
                resources: self.control.ask_within(&resources, TIME_LIMIT).ok(),
            })
        };
        metrics::text(ask().ok().as_ref())
    }
}
