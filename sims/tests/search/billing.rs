//! Measures how well the search finds bugs, on a billing service with outside clients and a
//! database.
//!
//! Clients make deposits into a replicated ledger. Each shard's owner exports its deposits to the
//! database in numbered batches, and the leader numbers reports there.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::{Arc, Mutex};

use ringwright::replication::{OwnerGuard, Replica, ReplicatedNode, StateMachine};
use ringwright_turmoil::{Search, Trial};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};
use turmoil::net::{TcpListener, TcpStream};

use super::{MS, now, start};

const SHARDS: u64 = 4;
/// The database's table for reports. The tables before it belong to the shards.
const REPORTS: u64 = SHARDS;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Bug {
    None,
    RetryCountsTwice,
    StaleRead,
    CacheOutlivesOwnership,
    NoFencing,
    IgnoredDatabaseError,
    NoTimeout,
    UnwrapInHandler,
}

#[derive(Default, Serialize, Deserialize)]
struct Ledger {
    /// The number of deposits.
    total: u64,
    /// The ids of all deposits.
    seen: BTreeSet<u64>,
    /// The ids of the deposits that aren't exported yet.
    outbox: BTreeSet<u64>,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Deposit(u64, Bug),
    Exported(Vec<u64>),
}

impl StateMachine for Ledger {
    type Command = Command;
    type Reply = u64;

    fn apply(&mut self, command: Command) -> u64 {
        match command {
            Command::Deposit(id, bug) if self.seen.insert(id) || bug == Bug::RetryCountsTwice => {
                self.total += 1;
                self.outbox.insert(id);
            }
            Command::Deposit(..) => {}
            Command::Exported(ids) => self.outbox.retain(|id| !ids.contains(id)),
        }
        self.total
    }
}

/// Answers lists of numbers with a number, or closes the connection. Each connection has a task
/// from `tokio::spawn`, as with axum.
async fn listen<F: Future<Output = Option<u64>> + Send>(
    answer: impl Fn(Vec<u64>) -> F + Clone + Send + 'static,
) -> turmoil::Result {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (mut stream, answer) = (listener.accept().await?.0, answer.clone());
        tokio::spawn(async move {
            while let Ok(len) = stream.read_u64().await {
                let mut request = Vec::new();
                for _ in 0..len {
                    request.push(stream.read_u64().await.ok()?);
                }
                stream.write_u64(answer(request).await?).await.ok()?;
            }
            Some(())
        });
    }
}

/// The client's side of [`listen`].
struct Connection {
    /// The server's name.
    host: String,
    /// The time for one request, in milliseconds.
    limit: u32,
    /// The stream of the last request, if that has succeeded.
    stream: Option<TcpStream>,
}

impl Connection {
    fn to_database(bug: Bug) -> Self {
        Self {
            host: "db".into(),
            limit: if bug == Bug::NoTimeout {
                u32::MAX
            } else {
                2000
            },
            stream: None,
        }
    }

    fn to_node(turn: u64) -> Self {
        Self {
            host: format!("n{}", turn % 3 + 1),
            limit: 6000,
            stream: None,
        }
    }

    async fn ask(&mut self, request: &[u64]) -> Option<u64> {
        let bytes: Vec<_> = [request.len() as u64]
            .iter()
            .chain(request)
            .flat_map(|it| it.to_be_bytes())
            .collect();
        let exchange = async {
            let mut stream = match self.stream.take() {
                Some(stream) => stream,
                None => TcpStream::connect((&*self.host, 80)).await.ok()?,
            };
            stream.write_all(&bytes).await.ok()?;
            let reply = stream.read_u64().await.ok()?;
            self.stream = Some(stream);
            Some(reply)
        };
        timeout(self.limit * MS, exchange).await.ok()?
    }
}

#[derive(Default)]
struct Database {
    /// The exported deposits.
    rows: BTreeSet<u64>,
    /// The highest fencing token and the last batch number of each table.
    tables: BTreeMap<u64, (u64, u64)>,
}

impl Database {
    /// A query has a table and a token. A write goes on with its batch number and its rows. Returns
    /// the table's batch number.
    fn query(&mut self, query: &[u64], bug: Bug) -> Option<u64> {
        let (token, number) = self.tables.entry(query[0]).or_default();
        if query[1] < *token && bug != Bug::NoFencing {
            return None;
        }
        *token = query[1];
        if let [_, _, batch, rows @ ..] = query {
            assert!(*batch >= *number, "a batch number goes back");
            *number = *batch;
            self.rows.extend(rows);
        }
        Some(*number)
    }
}

async fn export(
    shard: u64,
    guard: &OwnerGuard,
    ledger: &Replica<Ledger>,
    cache: &RefCell<BTreeMap<u64, u64>>,
    bug: Bug,
) {
    let mut database = Connection::to_database(bug);
    if bug != Bug::CacheOutlivesOwnership {
        cache.borrow_mut().remove(&shard);
    }
    loop {
        sleep(200 * MS).await;
        let own = move |it: &Ledger| {
            it.outbox
                .iter()
                .copied()
                .filter(|id| id % SHARDS == shard)
                .collect::<Vec<_>>()
        };
        let Some(ids) = ledger.read(own).await.ok().filter(|it| !it.is_empty()) else {
            continue;
        };
        let mut last = cache.borrow().get(&shard).copied();
        if last.is_none() {
            last = database.ask(&[shard, guard.token()]).await;
        }
        let Some(last) = last else { continue };
        let stored = database
            .ask(&[&[shard, guard.token(), last + 1], &ids[..]].concat())
            .await;
        if stored.is_some() || bug == Bug::IgnoredDatabaseError {
            cache.borrow_mut().insert(shard, last + 1);
            let _ = ledger.apply(Command::Exported(ids)).guard(guard).await;
        }
    }
}

/// Makes the deposit whose id is in the request, if any. Returns the total.
async fn handle(ledger: Replica<Ledger>, request: Vec<u64>, bug: Bug) -> Option<u64> {
    match (request.first(), bug) {
        (Some(&id), Bug::UnwrapInHandler) => {
            Some(ledger.apply(Command::Deposit(id, bug)).await.unwrap())
        }
        (Some(&id), _) => ledger.apply(Command::Deposit(id, bug)).await.ok(),
        (None, Bug::StaleRead) => ledger.read_local(|it| it.total).await.ok(),
        (None, _) => ledger.read(|it| it.total).await.ok(),
    }
}

async fn serve(node: &ReplicatedNode, bug: Bug) -> turmoil::Result {
    let ledger = node.replica("ledger", Ledger::default()).await?;
    let (leadership, mut shards) = (
        node.campaign("reports").await?,
        node.shards("export", 0..SHARDS).await?,
    );
    let reports = async {
        let mut database = Connection::to_database(bug);
        while let Ok(guard) = leadership.elected().await {
            if let Some(last) = database.ask(&[REPORTS, guard.token()]).await
                && guard.is_valid()
            {
                database.ask(&[REPORTS, guard.token(), last + 1]).await;
            }
            sleep(100 * MS).await;
        }
    };
    let exports = async {
        let cache = Rc::<RefCell<_>>::default();
        while let Ok((shard, guard)) = shards.next().await {
            let (ledger, cache) = (ledger.clone(), cache.clone());
            tokio::task::spawn_local(async move {
                tokio::select! {
                    biased;
                    () = guard.ending() => {}
                    () = export(shard, &guard, &ledger, &cache, bug) => {}
                }
            });
        }
    };
    let served = ledger.clone();
    tokio::select! {
        biased;
        ended = listen(move |request| handle(served.clone(), request, bug)) => ended,
        () = reports => Ok(()),
        () = exports => Ok(()),
    }
}

async fn client(
    mut turn: u64,
    issued: Rc<Cell<u64>>,
    database: Arc<Mutex<Database>>,
) -> turmoil::Result {
    let mut own = BTreeSet::new();
    while now() < 30_000 * MS {
        let id = issued.replace(issued.get() + 1);
        let total = loop {
            turn += 1;
            match Connection::to_node(turn).ask(&[id]).await {
                Some(total) => break total,
                None => sleep(100 * MS).await,
            }
        };
        own.insert(id);
        assert!(total <= issued.get(), "a deposit counts twice");
        sleep(200 * MS).await;
        assert!(
            Connection::to_node(turn + 1)
                .ask(&[])
                .await
                .is_none_or(|read| read >= total),
            "a stale read"
        );
    }
    let deadline = now() + 60_000 * MS;
    while !own.is_subset(&database.lock().unwrap().rows) {
        assert!(now() < deadline, "a deposit is never exported");
        sleep(1000 * MS).await;
    }
    Ok(())
}

fn scenario(trial: &mut Trial, bug: Bug) -> turmoil::Result {
    let (mut sim, database, issued) = (
        trial.builder().build(),
        Arc::<Mutex<Database>>::default(),
        Rc::<Cell<_>>::default(),
    );
    for me in 1..=3 {
        trial.host(&mut sim, &format!("n{me}"), move || async move {
            loop {
                let node = start(me).await?;
                let _ = serve(&node, bug).await;
                node.shutdown().await;
                sleep(1000 * MS).await;
            }
        });
    }
    for turn in 0..2 {
        sim.client(
            format!("client{turn}"),
            client(turn, issued.clone(), database.clone()),
        );
    }
    sim.host("db", move || {
        let database = database.clone();
        listen(move |query| std::future::ready(database.lock().unwrap().query(&query, bug)))
    });
    trial.run(&mut sim)
}

#[test]
fn the_right_service_passes() {
    let search = Search::new(crate::seeds::selected(2));
    assert_eq!(
        search
            .try_run(|trial| scenario(trial, Bug::None))
            .unwrap()
            .difference,
        None
    );
}

#[test]
#[ignore = "takes minutes"]
fn long_each_planted_bug_is_found_within_a_hundred_seeds() {
    for (bug, symptom) in [
        (Bug::RetryCountsTwice, "counts twice"),
        (Bug::StaleRead, "a stale read"),
        (Bug::CacheOutlivesOwnership, "goes back"),
        (Bug::NoFencing, "goes back"),
        (Bug::IgnoredDatabaseError, "never exported"),
        (Bug::NoTimeout, "never exported"),
        (Bug::UnwrapInHandler, "unwrap"),
    ] {
        let failure = Search::new(0..100)
            .find(|trial| scenario(trial, bug))
            .unwrap_or_else(|| panic!("{bug:?} is missed"));
        assert!(failure.error.contains(symptom), "{bug:?}: {failure}");
        println!("{bug:?}: seed {}", failure.seed);
    }
}

/// Even without a planted bug, a write that has timed out can arrive after the same owner's later
/// writes.
#[test]
#[ignore = "takes minutes"]
fn long_a_retry_overtakes_its_request_if_connections_are_reordered() {
    let failure = Search::new(0..100)
        .faults(&[ringwright_turmoil::FaultKind::LatePackets])
        .find(|trial| {
            trial.reorder_connections();
            scenario(trial, Bug::None)
        });
    assert!(failure.unwrap().error.contains("goes back"));
}
