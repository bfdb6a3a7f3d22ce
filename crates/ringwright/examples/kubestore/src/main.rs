//! The part of etcd's API that Kubernetes uses, on a replica of ringwright. README.md describes it.
//!
//! A call goes from `grpc` to `member` or `watch`. A write is checked by `validate`, replicated,
//! and applied by `store` with `writer` and `leases`. A read takes a view of the store, which
//! `keys` searches.

mod error;
mod grpc;
mod keys;
mod leases;
mod member;
mod store;
mod validate;
mod watch;
mod writer;

use std::convert::Infallible;
use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use ringwright::Node;
use ringwright::replication::WithStorage;
use tokio::signal::unix::{SignalKind, signal};
use tonic::transport::server::TcpIncoming;
use tonic::transport::{Certificate, Identity, Server, ServerTlsConfig};
use tracing::Level;
use tracing_subscriber::{filter::Targets, prelude::*};

use crate::member::Member;
use crate::store::Store;

/// Runs one member of a datastore for Kubernetes. This is an example, not a supported replacement
/// for etcd.
#[derive(Parser)]
#[command(next_line_help = true)]
struct Options {
    /// This member's id among the peers
    #[arg(long)]
    id: u32,
    /// All members and their UDP addresses, separated by commas
    #[arg(long, required = true, value_delimiter = ',', value_name = "ID=HOST:PORT", value_parser = parse_peer)]
    peers: Vec<(u32, String)>,
    /// The file with the secret that all members share; a new member creates it if it is missing
    #[arg(long, value_name = "FILE")]
    secret_file: PathBuf,
    /// The directory for this member's data
    #[arg(long, value_name = "DIRECTORY")]
    data_dir: PathBuf,
    /// The address for clients; without TLS, it must be a loopback address
    #[arg(long, default_value = "127.0.0.1:2379", value_name = "IP:PORT")]
    listen: SocketAddr,
    /// A socket for the command `ringwright admin`
    #[arg(long, value_name = "PATH")]
    admin_socket: Option<PathBuf>,
    /// The server's TLS certificate, in PEM
    #[arg(long, value_name = "FILE", requires_all = ["key_file", "trusted_ca_file"])]
    cert_file: Option<PathBuf>,
    /// The private key of that certificate
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
    /// The authority that must have signed each client's certificate
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    trusted_ca_file: Option<PathBuf>,
}

fn parse_peer(text: &str) -> Result<(u32, String), &'static str> {
    let peer = text
        .split_once('=')
        .and_then(|(id, address)| Some((id.parse().ok()?, address.into())));
    peer.ok_or("a peer is written as ID=HOST:PORT")
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    std::fs::read(path).map_err(|error| format!("{}: {error}", path.display()))
}

/// Returns the gRPC server's settings.
fn server(options: &Options) -> Result<Server, Box<dyn Error>> {
    let server = Server::builder()
        // Probes and kubeadm ask for `/health` and `/version` in HTTP/1.1.
        .accept_http1(true)
        // Pings find the connections of clients whose hosts are gone, and so end their watches.
        .http2_keepalive_interval(Some(Duration::from_secs(30)))
        // An API server cancels many calls at once when its own clients leave. By default, 20 such
        // calls close the connection.
        .http2_max_pending_accept_reset_streams(Some(10_000));
    match (&options.cert_file, &options.key_file, &options.trusted_ca_file) {
        (Some(certificate), Some(key), Some(authority)) => {
            let tls = ServerTlsConfig::new().identity(Identity::from_pem(read(certificate)?, read(key)?));
            let server = server.tls_config(tls.client_ca_root(Certificate::from_pem(read(authority)?)));
            Ok(server.map_err(|error| format!("the TLS files can't be used: {}", error.source().unwrap_or(&error)))?)
        }
        _ if options.listen.ip().is_loopback() => Ok(server),
        _ => Err(format!(
            "{} is not a loopback address, so it needs --cert-file, --key-file and --trusted-ca-file",
            options.listen
        )
        .into()),
    }
}

/// Waits until the replica has ended, for example because the other members have retired this
/// member's disk.
async fn ended(member: &Member) -> ringwright::Ended {
    loop {
        match member.replica.status().await {
            Ok(_) => tokio::time::sleep(Duration::from_secs(1)).await,
            Err(error) => return error,
        }
    }
}

async fn run(options: Options) -> Result<(), Box<dyn Error>> {
    // A lone node has to be founded by an operator, because it might be a member of a larger
    // cluster that has lost its disk.
    if options.peers.len() < 2 {
        return Err(
            "a cluster of one member is not supported: list three members in --peers".into(),
        );
    }
    let server = server(&options)?;
    let clients = TcpIncoming::bind(options.listen)
        .map_err(|error| format!("can't listen on {}: {error}", options.listen))?;
    let scheme = if options.cert_file.is_some() {
        "https"
    } else {
        "http"
    };
    let (mut terminate, mut interrupt) = (
        signal(SignalKind::terminate())?,
        signal(SignalKind::interrupt())?,
    );

    let path = options.data_dir.join("keys.redb");
    // A member with data already has a secret, so a missing file is a mistake.
    if path.exists() {
        read(&options.secret_file)?;
    }
    let secret = ringwright::key_file(&options.secret_file)?;
    let mut builder = Node::builder(options.id)
        .replication()
        .peers(options.peers)
        .key(secret)
        .store(&options.data_dir)
        .data(format!("{scheme}://{}", options.listen));
    if let Some(path) = options.admin_socket {
        builder = builder.admin_socket(path);
    }
    let node = builder.start().await?;
    let store = Store::open(&path)
        .map_err(|error| format!("{}: {}", path.display(), io::Error::from(error)))?;
    let member = Member {
        node: node.clone(),
        replica: node.replica("keys", WithStorage(store)).await?,
    };

    // With this signal, an operator says that this member's data is right, although another
    // member's data differs.
    let (mut trusted, replica) = (signal(SignalKind::user_defined1())?, member.replica.clone());
    tokio::spawn(async move {
        while trusted.recv().await.is_some() {
            replica.recovery().trust_local_state();
        }
    });

    let serving = member.clone();
    let service = tower::service_fn(move |call| {
        let member = serving.clone();
        async move { Ok::<_, Infallible>(grpc::route(&member, call).await) }
    });
    let serve = async {
        // As in etcd, connections wait until then. A gRPC client only sends calls to the members
        // that have answered its handshake.
        while node.readiness().await.is_err() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }

        tracing::info!("serving clients on {}", options.listen);
        server
            .serve_with_incoming(service, clients.with_nodelay(Some(true)))
            .await
    };
    tokio::select! {
        result = serve => result?,
        error = ended(&member) => return Err(error.into()),
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    node.shutdown().await;
    Ok(())
}

#[tokio::main]
async fn main() -> ExitCode {
    // tonic reports why it has refused a TLS connection only at the level for debugging.
    let levels = Targets::new()
        .with_default(Level::INFO)
        .with_target("tonic::transport::server::io_stream", Level::DEBUG);
    let log = tracing_subscriber::fmt::layer()
        .with_writer(io::stderr)
        .with_target(false);
    tracing_subscriber::registry().with(log).with(levels).init();
    // A panic could leave half a command in the database's open transaction, so it has to end the
    // process: see store.rs.
    std::panic::set_hook(Box::new(|panic| {
        eprintln!("kubestore {panic}");
        std::process::abort();
    }));
    match run(Options::parse()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("kubestore: {error}");
            ExitCode::FAILURE
        }
    }
}
