//! A search changes the nodes and their declarations, also in the example `pair`.

#[path = "../../../crates/ringwright/examples/pair.rs"]
#[allow(dead_code, unreachable_pub, reason = "it is a program of its own")]
mod example;

use std::io;
use std::ops::Range;
use std::pin::pin;
use std::time::Duration;

use ringwright::Builder;
use ringwright::resource::{Agent, Resource, ResourceGuard, Result};
use ringwright::simulation::reached;
use ringwright_turmoil::net::{TcpListener, TcpStream};
use ringwright_turmoil::{FaultKind as K, Search, Trial};
use ringwright_turmoil::{is_upgraded, new_node, operate, shutdown_signal};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::resources::Worker;
use super::{MS, assert_has, builder, hosts, keep_running, now};
use crate::seeds::selected;

/// Stands for Prometheus. It answers each connection with one byte.
#[derive(Default)]
struct Server(Option<JoinHandle<()>>);

impl Agent for Server {
    async fn start(&mut self, _: ResourceGuard) -> Result {
        let listener = TcpListener::bind("0.0.0.0:9090").await?;
        self.0 = Some(tokio::spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                let _ = client.write_u8(1).await;
            }
        }));
        Ok(())
    }

    async fn stop(&mut self) -> Result {
        if let Some(task) = self.0.take() {
            task.abort();
            let _ = task.await;
        }
        Ok(())
    }

    async fn monitor(&mut self) -> Result<bool> {
        Ok(self.0.is_some())
    }
}

/// Keeps a node running until the process is asked to stop, and lets the search change the peers.
async fn serve(own: Builder, declare: impl Fn(Builder) -> Builder) -> turmoil::Result {
    let mut stop = pin!(shutdown_signal());
    let builder = new_node().unwrap_or(own).key([7; 32]).store("/data");
    loop {
        if let Ok(node) = declare(builder.clone()).start().await {
            if node.me().0 > 100 {
                reached("a successor");
            }
            tokio::select! {
                biased;
                () = &mut stop => {
                    node.shutdown().await;
                    return Ok(());
                }
                _ = operate(&node) => {}
            }
        }
        sleep(1000 * MS).await;
    }
}

async fn ask(address: &str) -> io::Result<u8> {
    let answer = async { TcpStream::connect(address).await?.read_u8().await };
    timeout(2000 * MS, answer).await?
}

/// Runs the example on n1 and n2, with the witness on n3.
fn pair(trial: &mut Trial) -> turmoil::Result {
    let mut sim = hosts(trial, 3, |me| {
        serve(builder(me, 3).witness(3), |mut builder| {
            if is_upgraded() {
                builder = example::second_release(builder, "192.0.2.8/24");
            }
            example::cluster(builder, "192.0.2.7/24", Server::default())
        })
    });
    sim.client("client", async {
        while now() < 30_000 * MS {
            // Requests may fail during the faults, but they give the faults something to aim at.
            let _ = ask("192.0.2.7:9090").await;
            sleep(250 * MS).await;
        }
        Ok(())
    });
    trial.run(&mut sim)?;
    let deadline = sim.elapsed() + 60_000 * MS;
    sim.client("inspector", async move {
        while ask("192.0.2.7:9090").await.is_err() {
            assert!(now() < deadline, "the address doesn't answer");
            sleep(1000 * MS).await;
        }
        Ok(())
    });
    sim.run()
}

/// The changes and upgrades are listed several times, so that most seeds have one of them.
fn search_of_pair(seeds: Range<u64>) -> Search {
    let changes = [K::PEER_CHANGES, &[K::Upgrade]].concat().repeat(4);
    Search::new(seeds).faults(&[K::USUAL, &changes].concat())
}

#[test]
fn the_example_of_a_pair_survives_faults_and_changes() {
    let summary = search_of_pair(selected(8)).try_run(pair).unwrap();
    println!("{summary}");
    assert_eq!(summary.difference, None);
    for kind in [K::RemovedNode, K::ReplacedNode, K::Upgrade] {
        assert!(summary.seeds < 8 || summary.faults.contains_key(&kind));
    }
}

/// In this seed, a node misses an addition, and the only other node that it knows is then lost.
#[test]
fn a_node_of_a_pair_learns_a_missed_change_from_the_new_node() {
    search_of_pair(580..581).run(pair);
}

#[test]
#[ignore = "takes minutes"]
fn long_search_of_the_example_of_a_pair() {
    search_of_pair(selected(1000))
        .must_reach("a successor")
        .run(pair);
}

#[test]
fn nodes_and_declarations_change_in_clusters_of_three_to_five() {
    let kinds = [K::PEER_CHANGES, &[K::Upgrade, K::Cut, K::Crash, K::Stop]].concat();
    let search = Search::new(selected(6)).faults(&kinds);
    let summary = search.must_reach("a successor").try_run(|trial| {
        let count = 3 + u32::try_from(trial.seed() % 3)?;
        let mut sim = hosts(trial, count, |me| {
            serve(builder(me, count), |builder| {
                let name = if is_upgraded() { "new" } else { "old" };
                let builder = builder.resource(Resource::leased("kept"), Worker::default());
                builder.resource(Resource::leased(name), Worker::default())
            })
        });
        trial.run(&mut sim)
    });
    println!("{}", summary.unwrap());
}

#[test]
fn a_resource_of_the_next_release_has_to_start_in_each_seed() {
    let failure = Search::new(0..1).faults(&[K::Upgrade]).find(|trial| {
        let mut sim = hosts(trial, 3, |me| {
            let builder = builder(me, 3).resource(Resource::leased("old"), Worker::default());
            keep_running(if is_upgraded() {
                builder.resource(Resource::leased("new"), Worker::breaking_at(Duration::ZERO))
            } else {
                builder
            })
        });
        trial.run(&mut sim)
    });
    assert_has(&failure.unwrap().error, &["resource new doesn't run"]);
}

#[test]
fn a_resource_that_all_nodes_have_withdrawn_need_not_run() {
    Search::new(0..1).faults(&[]).run(|trial| {
        let mut sim = hosts(trial, 3, |me| async move {
            let builder = builder(me, 3).resource(Resource::leased("old"), Worker::default());
            let node = builder.start().await?;
            sleep(8000 * MS).await;
            node.withdraw_resource("old").await?;
            let (new, agent) = (Resource::leased("new"), Worker::default());
            node.add_resource(new, agent, []).await?;
            Err(node.ended().await.into())
        });
        trial.run(&mut sim)
    });
}

#[test]
fn a_change_of_peers_needs_the_programs_help() {
    let failure = Search::new(0..1).faults(K::PEER_CHANGES).find(|trial| {
        let mut sim = hosts(trial, 3, |me| keep_running(builder(me, 3)));
        trial.run(&mut sim)
    });
    assert_has(&failure.unwrap(), &["needs nodes that call `operate`"]);
}
