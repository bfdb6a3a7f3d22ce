//! A lock and session service over HTTP, on top of the replicated state in lib.rs. README.md describes its settings and its requests.

use std::collections::BTreeMap;
use std::env::var;
use std::error::Error;
use std::path::PathBuf;
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{get, post, put};
use lockd::{Command, Denied, Locks, report, wait_for_lock};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use ringwright::replication::{ApplyError, Replica, ReplicatedNode};
use ringwright::{Node, NodeId};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

type Answer = Result<String, (StatusCode, String)>;
type App = State<Service>;

/// What all request handlers share.
#[derive(Clone)]
struct Service {
    /// This instance's node.
    node: ReplicatedNode,
    /// Its replica of the locks.
    locks: Replica<Locks>,
    /// Renders the metrics.
    metrics: PrometheusHandle,
    /// Its state directory.
    store: PathBuf,
}

fn failed(error: impl ToString) -> (StatusCode, String) {
    (StatusCode::SERVICE_UNAVAILABLE, error.to_string() + "\n")
}

fn answer(reply: Result<Result<u64, Denied>, ApplyError>) -> Answer {
    match reply {
        Ok(Ok(number)) => Ok(format!("{number}\n")),
        Ok(Err(why)) => Err((StatusCode::CONFLICT, format!("{why:?}\n"))),
        // Unlike after a timeout, it is useless to send the same request again.
        Err(error @ (ApplyError::RequestExpired | ApplyError::RequestReused | ApplyError::ReplyForgotten)) => {
            Err((StatusCode::UNPROCESSABLE_ENTITY, format!("{error}\n")))
        }
        Err(error) => Err(failed(error)),
    }
}

/// Applies a command. With the header `Request-Id`, a client may send it again, to any instance, and gets the first answer.
async fn apply(State(app): App, headers: HeaderMap, command: Command) -> Answer {
    answer(match headers.get("request-id").map(|it| it.to_str().unwrap_or_default().parse()) {
        None => app.locks.apply(command).await,
        Some(Ok(id)) => app.locks.apply(command).request_id(id).await,
        Some(Err(error)) => return Err((StatusCode::BAD_REQUEST, format!("{error}\n"))),
    })
}

async fn request_id(State(app): App) -> Answer {
    Ok(format!("{}\n", app.locks.request_id().await.map_err(failed)?))
}

async fn holder(State(app): App, Path(name): Path<String>) -> Answer {
    let held = app.locks.read(move |it| it.held.get(&name).copied()).await.map_err(failed)?;
    let (session, token) = held.ok_or((StatusCode::NOT_FOUND, "free\n".into()))?;
    Ok(format!("session {session} token {token}\n"))
}

async fn ready(State(app): App) -> Answer {
    app.node.readiness().await.map(|()| "ready\n".into()).map_err(failed)
}

async fn metrics(State(app): App) -> Answer {
    Ok(app.metrics.render() + &app.node.metrics().await)
}

async fn members(State(app): App) -> Answer {
    let members = app.node.watch_peers().borrow().clone();
    let leader = app.node.watch_leader("reporter").await.map_err(failed)?.now().map(|it| it.node);
    let line = |(id, http): (&NodeId, &Vec<u8>)| {
        let role = if leader == Some(*id) {
            "leader"
        } else if members.voters.contains(id) {
            "voter"
        } else {
            "learner"
        };
        format!("{id} {role} {}\n", String::from_utf8_lossy(http))
    };
    Ok(members.present.iter().map(line).collect())
}

fn clients() -> Router<Service> {
    type Two = Path<(String, u64)>;
    let open = |app, headers, ttl: String| apply(app, headers, Command::Open(Duration::from_secs(ttl.parse().unwrap_or(10))));
    let renew = |app, headers, Path(id)| apply(app, headers, Command::Renew(id));
    let close = |app, headers, Path(id)| apply(app, headers, Command::Close(id));
    let lock = |app, headers, Path((name, id)): Two| apply(app, headers, Command::Lock(name, id));
    let unlock = |app, headers, Path((name, id)): Two| apply(app, headers, Command::Unlock(name, id));
    let wait = async |app: App, Path((name, id)): Two| {
        // A wait is short, because a shutdown answers all open requests first. The client asks again.
        let waited = tokio::time::timeout(Duration::from_secs(10), wait_for_lock(&app.locks, &name, id)).await;
        answer(waited.map_err(|_| (StatusCode::REQUEST_TIMEOUT, "still waiting: ask again\n".into()))?)
    };
    Router::new()
        .route("/requests", post(request_id))
        .route("/sessions", post(open))
        .route("/sessions/{id}", put(renew).delete(close))
        .route("/locks/{name}", get(holder))
        .route("/locks/{name}/{id}", put(lock).post(wait).delete(unlock))
        .route("/members", get(members))
        .route("/ready", get(ready))
        .route("/metrics", get(metrics))
}

fn operators() -> Router<Service> {
    let bootstrap = async |app: App| app.node.bootstrap().await.map_err(failed);
    let add = async |app: App, Path(id): Path<u32>, address: String| app.node.add_peer(id, address).await.map_err(failed);
    let remove = async |app: App, Path(id): Path<u32>| app.node.remove_peer(id).await.map_err(failed);
    let key = async |app: App, key: Bytes| app.node.change_key(key).await.map_err(failed);
    let backup = async |app: App| -> Answer {
        let path = app.store.join("backup");
        let index = app.locks.backup(&path).await.map_err(failed)?;
        Ok(format!("{} has the commands up to index {index}\n", path.display()))
    };
    Router::new()
        .route("/bootstrap", post(bootstrap))
        .route("/peers/{id}", put(add).delete(remove))
        .route("/key", put(key))
        .route("/backup", post(backup))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let setting = |name: &str| var(name).map_err(|_| format!("{name} isn't set"));
    let (me, peers, http) = (setting("LOCKD_ID")?.parse()?, setting("LOCKD_PEERS")?, setting("LOCKD_HTTP")?);
    let peers = peers
        .split(',')
        .map(|it| it.split_once('=').and_then(|(id, at)| Some((id.parse().ok()?, at))));
    let mut peers: BTreeMap<u32, &str> = peers.collect::<Option<_>>().ok_or("LOCKD_PEERS is ID=HOST:PORT,…")?;
    // An instance that is added later needn't be in the list that all instances share.
    let address = var("LOCKD_ADDRESS").ok();
    peers.extend(address.as_deref().map(|it| (me, it)));
    let (store, recorder) = (PathBuf::from(setting("LOCKD_STORE")?), PrometheusBuilder::new().install_recorder()?);
    let (public, private) = (TcpListener::bind(&http).await?, TcpListener::bind(setting("LOCKD_ADMIN")?).await?);

    let mut builder = Node::builder(me).replication().peers(peers).store(&store).data(http);
    if let Ok(path) = var("LOCKD_SOCKET") {
        builder = builder.admin_socket(path);
    }
    if var("LOCKD_BOOTSTRAP_ON_REQUEST").is_ok() {
        builder = builder.bootstrap_on_request();
    }
    if let Ok(file) = var("LOCKD_PREVIOUS_KEY") {
        builder = builder.previous_key(std::fs::read(file)?);
    }
    let started = builder.key(ringwright::key_file(setting("LOCKD_KEY")?)?).start().await;
    let node = started.map_err(|error| error.to_string())?;
    let mut locks = node.replica("locks", Locks::default());
    if let Ok(backup) = var("LOCKD_RESTORE") {
        locks = locks.restore(backup);
    }
    let locks = locks.await.map_err(|error| error.to_string())?;
    let app = Service {
        node: node.clone(),
        locks: locks.clone(),
        metrics: recorder,
        store,
    };

    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let stop = async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    };
    tokio::select! {
        // It answers the open requests before it ends.
        ended = axum::serve(public, clients().with_state(app.clone())).with_graceful_shutdown(stop) => ended?,
        ended = axum::serve(private, operators().with_state(app)) => ended?,
        ended = report(&node, &locks) => ended.map_err(|error| error.to_string())?,
    }
    node.shutdown().await;
    Ok(())
}
