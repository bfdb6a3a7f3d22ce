//! `ringwright metrics`: a small HTTP server that answers each scrape of Prometheus by querying the
//! local daemon. `crate::metrics` formats the answers.

use std::convert::Infallible;
use std::io::Write;
use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Response, StatusCode};
use hyper_util::rt::TokioIo;
use ringwright_conf::term::Failure;
use ringwright_daemon::control::Request;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::report::Status;
use tokio::net::TcpListener;
use tokio::runtime::Builder;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::Outcome;
use crate::metrics::{self, Snapshot};

/// The content type of Prometheus's text format.
const FORMAT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// A daemon that doesn't answer within this time counts as down. Prometheus must learn that before
/// its own scrape times out.
const TIME_LIMIT: Duration = Duration::from_secs(1);

/// A connection is closed after this time, so that idle clients can't use up the file descriptors.
const CONNECTION_MAX: Duration = Duration::from_secs(10);

/// Maximum number of scrapes that query the daemon at once.
const SCRAPES_MAX: usize = 4;

/// Serve this node's metrics to Prometheus, by default on port 9664 of the loopback interface
///
/// This process is separate from the daemon, which it queries at each scrape, so that it can't
/// disturb the ring. Metrics that `ha_cluster_exporter` also has keep its names. There is no
/// encryption or password: expose the port only on a trusted network.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright metrics &
  ringwright metrics --listen 192.168.56.2:9664
  ringwright metrics --once | grep quorate")]
pub(crate) struct Metrics {
    // How to reach the daemon.
    #[command(flatten)]
    control: Control,
    /// The address and port to listen on
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:9664")]
    listen: SocketAddr,
    /// Print the metrics once and exit, instead of serving them
    #[arg(long, conflicts_with = "listen")]
    once: bool,
}

impl Metrics {
    pub(crate) fn run(self) -> Outcome {
        if self.once {
            std::io::stdout().write_all(self.text().as_bytes())?;
            return Ok(ExitCode::SUCCESS);
        }
        let mut builder = Builder::new_current_thread();
        let runtime = builder.max_blocking_threads(SCRAPES_MAX).enable_all();
        match runtime.build()?.block_on(Arc::new(self).serve())? {}
    }

    /// Serves HTTP connections for ever. Only fails if the address can't be bound.
    async fn serve(self: Arc<Self>) -> Result<Infallible, Failure> {
        let listener = TcpListener::bind(self.listen).await;
        let listener =
            listener.map_err(|error| Failure::new(format!("{}: {error}", self.listen)))?;
        anstream::eprintln!("http://{}/metrics", listener.local_addr()?);
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                // Probably out of file descriptors: wait for connections to end.
                sleep(TIME_LIMIT).await;
                continue;
            };
            let this = Arc::clone(&self);
            let service = service_fn(move |request: hyper::Request<_>| {
                let (this, path) = (Arc::clone(&this), request.uri().path().to_owned());
                spawn_blocking(move || this.respond(&path))
            });
            let mut http = http1::Builder::new();
            let connection = http
                .keep_alive(false)
                .serve_connection(TokioIo::new(stream), service);
            tokio::spawn(timeout(CONNECTION_MAX, connection));
        }
    }

    /// Returns the response to a request for `path`. Blocks while it queries the daemon.
    fn respond(&self, path: &str) -> Response<String> {
        if path == "/metrics" {
            let mut response = Response::new(self.text());
            let format = HeaderValue::from_static(FORMAT);
            response.headers_mut().insert(CONTENT_TYPE, format);
            return response;
        }
        let mut response = Response::new("see /metrics\n".to_owned());
        if path != "/" {
            *response.status_mut() = StatusCode::NOT_FOUND;
        }
        response
    }

    /// Queries the daemon. Without an answer, `ringwright_up` is 0 and all other metrics are
    /// missing.
    fn text(&self) -> String {
        let stats = Request::Cmap {
            stats: true,
            prefixes: vec!["stats.srp.".into()],
        };
        let resources = Request::Resources { wait_members: None };
        let overview = Request::Status { wait_members: None };
        let ask = || {
            let Status { dropped, .. } = self.control.ask_within(&overview, TIME_LIMIT)?;
            Ok::<_, Failure>(Snapshot {
                quorum: self.control.ask_within(&Request::Quorum, TIME_LIMIT)?,
                links: self.control.ask_within(&Request::Links, TIME_LIMIT)?,
                stats: self.control.ask_within(&stats, TIME_LIMIT)?,
                log_lines_dropped: dropped.log_lines,
                resources: self.control.ask_within(&resources, TIME_LIMIT).ok(),
            })
        };
        metrics::text(ask().ok().as_ref())
    }
}
