//! Nodes over real UDP whose executors keep resources in memory.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use ringwright_node::unstable::manager::resource::{
    Action, Execution, ExitCode, Lease, Operation, Outcome, Renewal,
};
use ringwright_node::unstable::manager::{Change, ChangeError, Event, Settings};
use ringwright_runtime::{
    Executor, Launch, MemoryStore, NodeHandle, NodeThread, RequestError, Store,
};
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::common::{Disk, LoopbackCluster, TIME_LIMIT};

/// The resources held on each node, and until when: simulates kernels that outlive the processes.
#[derive(Clone, Default)]
struct Kernels(Arc<Mutex<Held>>);

/// End of the lease by node and resource; `None` means forever.
type Held = BTreeMap<(u8, String), Option<Instant>>;

/// The executor of one node.
struct Agent {
    node: u8,
    kernels: Kernels,
    /// An operation that never finishes.
    hangs: Option<Operation>,
}

impl Kernels {
    fn holders(&self, resource: &str) -> Vec<u8> {
        let now = Instant::now();
        let held = self.0.lock().unwrap();
        let lives = |until: &Option<Instant>| until.is_none_or(|until| until > now);
        let holders = held
            .iter()
            .filter(|((_, r), until)| r == resource && lives(until));
        holders.map(|((node, _), _)| *node).collect()
    }
}

impl Executor for Agent {
    async fn execute(&self, action: &Action, lease: Option<Lease<Instant>>) -> Outcome {
        if self.hangs == Some(action.operation) {
            std::future::pending::<()>().await;
        }
        let key = (self.node, action.resource.clone());
        match action.operation {
            Operation::Start => {
                let others = self.kernels.holders(&action.resource);
                assert!(
                    others.is_empty(),
                    "{} on {others:?} already",
                    action.resource
                );
                let until = lease.map(|lease| lease.until);
                self.kernels.0.lock().unwrap().insert(key, until);
            }
            Operation::Stop => {
                self.kernels.0.lock().unwrap().remove(&key);
            }
            Operation::Monitor if !self.kernels.holders(&action.resource).contains(&self.node) => {
                return Outcome::done(ExitCode::NotRunning);
            }
            _ => {}
        }
        Outcome::done(ExitCode::Ok)
    }

    async fn renew(&self, resource: &str, until: Instant) -> Renewal {
        if self.hangs == Some(Operation::Start) {
            // A start in progress also has a lease.
            return Renewal::Renewed;
        }
        if !self.kernels.holders(resource).contains(&self.node) {
            return Renewal::Lost;
        }
        let key = (self.node, resource.to_owned());
        self.kernels.0.lock().unwrap().insert(key, Some(until));
        Renewal::Renewed
    }
}

fn configuration(timeout: &str) -> Change {
    let text = format!(
        "<cib validate-with=\"pacemaker-3.7\" admin_epoch=\"0\" epoch=\"0\" num_updates=\"0\"><configuration><crm_config/>\
<nodes/><resources><primitive id=\"ip\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\"><operations>\
<op id=\"s\" name=\"start\" interval=\"0\" timeout=\"{timeout}\"/><op id=\"m\" name=\"monitor\" interval=\"1s\"/>\
</operations></primitive></resources><constraints/></configuration><status/></cib>"
    );
    Change::Replace {
        text: text.into(),
        based_on: None,
    }
}

fn start(cluster: &LoopbackCluster, agent: Agent) -> NodeHandle {
    start_on(cluster, agent, MemoryStore::default())
}

fn start_on(cluster: &LoopbackCluster, agent: Agent, store: impl Store) -> NodeHandle {
    let me = agent.node;
    let config = cluster.config(me);
    let address = watch::channel(true).1;
    Launch::with_resources(config, 7, store, Settings::default(), agent)
        .and_then(|launch| launch.start(cluster.network(me), address))
        .unwrap()
}

async fn agree(node: &NodeHandle, members: usize) {
    let agreed = move |node: &ringwright_node::unstable::Stack| {
        let manager = node.manager().unwrap();
        manager.is_quorate() && manager.is_idle() && manager.members().len() == members
    };
    node.until(agreed).await.unwrap();
}

/// Waits until the resource has been started on a node.
async fn started(node: &NodeHandle, at: u32) {
    let runs = move |node: &ringwright_node::unstable::Stack| {
        let nodes = &node.manager().unwrap().shared().nodes;
        let status = nodes.iter().find(|(id, _)| id.0 == at);
        status.is_some_and(|(_, status)| status.possibly_held().any(|held| held == "ip"))
    };
    node.until(runs).await.unwrap();
}

#[test]
fn an_address_moves_from_a_dead_node() {
    // Each node has its own runtime, so that it can die like a process.
    let (cluster, kernels) = (LoopbackCluster::of_test(41), Kernels::default());
    let runtimes = [1, 2, 3].map(|_| Runtime::new().unwrap());
    let mut nodes = Vec::new();
    for (me, runtime) in (1..).zip(&runtimes) {
        let _entered = runtime.enter();
        let agent = Agent {
            node: me,
            kernels: kernels.clone(),
            hangs: None,
        };
        let config = cluster.config(me);
        let (transport, address) = (cluster.network(me), watch::channel(true).1);
        let node = Launch::with_resources(
            config,
            7,
            MemoryStore::default(),
            Settings::default(),
            agent,
        )
        .and_then(|launch| launch.on(NodeThread::of_caller()).start(transport, address));
        nodes.push(node.unwrap());
    }
    let [first, second, third] = runtimes;
    let (two, three) = (nodes[1].clone(), nodes[2].clone());
    second.block_on(async {
        timeout(TIME_LIMIT, async {
            agree(&two, 3).await;
            two.change(configuration("20s")).await.unwrap();
            started(&two, 1).await;
        })
        .await
        .unwrap();
    });
    assert_eq!(kernels.holders("ip"), [1]);
    first.shutdown_background();
    third.block_on(async {
        // The executors assert that no other node holds it.
        timeout(TIME_LIMIT, started(&three, 2)).await.unwrap();
    });
    assert_eq!(kernels.holders("ip"), [2]);
    second.block_on(async {
        timeout(TIME_LIMIT, two.shutdown()).await.unwrap();
    });
    assert!(
        !kernels.holders("ip").contains(&2),
        "stopped before it left"
    );
}

#[tokio::test]
async fn a_hanging_start_fails_over() {
    let (cluster, kernels) = (LoopbackCluster::of_test(42), Kernels::default());
    let nodes = [1, 2, 3].map(|me| {
        let agent = Agent {
            node: me,
            kernels: kernels.clone(),
            hangs: (me == 1).then_some(Operation::Start),
        };
        start(&cluster, agent)
    });
    let test = async {
        agree(&nodes[1], 3).await;
        let mut events = nodes[2].resource_events();
        nodes[1].change(configuration("1s")).await.unwrap();
        let failed = Execution::Error.op_status();
        loop {
            if let Event::Done {
                node,
                operation: Operation::Start,
                result: (status, _),
                ..
            } = events.recv().await.unwrap()
            {
                assert_eq!((node.0, status), (1, failed));
                break;
            }
        }
        started(&nodes[1], 2).await;
        let failed = |node: &ringwright_node::unstable::Stack| {
            let shared = node.manager().unwrap().shared();
            let one = shared.nodes.values().next().unwrap();
            one.attributes.get("fail-count-ip#start_0").cloned()
        };
        let count = nodes[2].query(failed).await.unwrap();
        assert_eq!(count.as_deref(), Some("INFINITY"));
    };
    timeout(TIME_LIMIT, test)
        .await
        .expect("the test finishes in time");
}

#[tokio::test]
async fn a_change_needs_a_quorum() {
    let (cluster, kernels) = (LoopbackCluster::of_test(43), Kernels::default());
    let agent = |me| Agent {
        node: me,
        kernels: kernels.clone(),
        hangs: None,
    };
    let test = async {
        let one = start(&cluster, agent(1));
        one.until(|node| node.manager().unwrap().is_settled())
            .await
            .unwrap();
        let refused = one.change(configuration("20s")).await.unwrap_err();
        assert!(
            matches!(refused, RequestError::Change(ChangeError::NoQuorum)),
            "{refused}"
        );
        let two = start(&cluster, agent(2));
        agree(&two, 2).await;
        let version = two.change(configuration("20s")).await.unwrap();
        let stored = |node: &ringwright_node::unstable::Stack| {
            node.manager().unwrap().shared().config.version()
        };
        assert!(one.query(stored).await.unwrap() >= version);
    };
    timeout(TIME_LIMIT, test)
        .await
        .expect("the test finishes in time");
}

#[tokio::test]
async fn a_full_disk_only_delays_the_acknowledgement() {
    let (cluster, kernels) = (LoopbackCluster::of_test(44), Kernels::default());
    let agent = |me| Agent {
        node: me,
        kernels: kernels.clone(),
        hangs: None,
    };
    let test = async {
        let disk = Disk::default();
        let one = start_on(&cluster, agent(1), disk.clone());
        let two = start(&cluster, agent(2));
        // On a busy machine the ring may break, which loses the change. A new ring needs room on
        // the disk.
        loop {
            agree(&two, 2).await;
            disk.fill();
            let mut change = std::pin::pin!(two.change(configuration("20s")));
            let early = tokio::select! {
                answer = &mut change => Some(answer),
                () = started(&one, 1) => None,
            };
            disk.free_disk_space();
            let answer = match early {
                Some(Ok(version)) => panic!("{version:?} acknowledged before all have stored it"),
                Some(refused) => refused,
                None => change.await,
            };
            match answer {
                Ok(_) => break,
                Err(RequestError::Change(ChangeError::Lost | ChangeError::NoQuorum)) => {}
                Err(other) => panic!("{other}"),
            }
        }
    };
    timeout(TIME_LIMIT, test)
        .await
        .expect("the test finishes in time");
}
