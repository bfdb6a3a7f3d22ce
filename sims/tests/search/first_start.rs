//! A node's first start on a simulated host: what it reads, and what it logs.

use std::future::pending;
use std::sync::{Arc, Mutex};

use ringwright::corosync::Conf;
use ringwright::resource::Resource;
use ringwright::{Builder, Quorum};
use ringwright_turmoil::{Search, SimHosts, Trial};
use tokio::time::sleep;
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};

use super::resources::Worker;
use super::{Counter, MS, assert_has, builder, hosts, keep_running};

/// Collects all warnings and errors.
#[derive(Clone, Default)]
struct Warnings(Arc<Mutex<Vec<String>>>);

impl<S: tracing::Subscriber> Layer<S> for Warnings {
    fn on_event(&self, event: &tracing::Event<'_>, _: Context<'_, S>) {
        if *event.metadata().level() <= tracing::Level::WARN {
            event.record(
                &mut |_: &tracing::field::Field, text: &dyn std::fmt::Debug| {
                    self.0.lock().unwrap().push(format!("{text:?}"));
                },
            );
        }
    }
}

/// Returns the warnings of a run whose hosts start 300 ms apart.
fn warnings<F: Future<Output = turmoil::Result> + 'static>(
    trial: &mut Trial,
    count: u32,
    program: impl Fn(u32) -> F,
) -> turmoil::Result<Vec<String>> {
    let warnings = Warnings::default();
    let subscriber = tracing_subscriber::registry().with(warnings.clone());
    tracing::subscriber::with_default(subscriber, || {
        let mut sim = hosts(trial, count, |me| {
            let program = program(me);
            async move {
                sleep(300 * MS * (me - 1)).await;
                program.await
            }
        });
        trial.run(&mut sim)?;
        Ok(warnings.0.lock().unwrap().clone())
    })
}

fn assert_quiet<F: Future<Output = turmoil::Result> + 'static>(
    count: u32,
    program: impl Fn(Builder) -> F + Sync,
) {
    Search::new(crate::seeds::selected(3))
        .faults(&[])
        .run(|trial| {
            let warnings = warnings(trial, count, |me| program(builder(me, count)))?;
            assert_eq!(warnings, [""; 0]);
            Ok(())
        });
}

#[test]
fn a_healthy_first_start_warns_of_nothing() {
    assert_quiet(3, keep_running);
    assert_quiet(3, |builder| {
        let builder = builder.floating_address("ip", "192.0.2.7/24");
        keep_running(builder.resource(Resource::leased("worker"), Worker::default()))
    });
    assert_quiet(2, |builder| {
        let builder = builder.quorum(Quorum::two_node_accepting_two_holders());
        keep_running(builder.resource(Resource::leased("worker"), Worker::default()))
    });
    for quorum in [Quorum::two_node_with_fencing(), Quorum::tie_breaker(2)] {
        assert_quiet(2, |builder| {
            let builder = builder.quorum(quorum).fencing(async |_| Ok(()));
            keep_running(builder.resource(Resource::unleased("worker"), Worker::default()))
        });
    }
}

#[test]
fn a_healthy_first_start_with_replication_warns_of_nothing() {
    for count in [2, 3] {
        assert_quiet(count, async |builder| {
            let node = builder.replication().start().await?;
            let counter = node.replica("counter", Counter::default()).await?;
            let _candidacy = node.campaign("leader").await?;
            let _ = counter.apply(()).await;
            pending().await
        });
    }
}

#[test]
fn a_first_start_that_waits_too_long_warns() {
    let failure = Search::new(0..1).faults(&[]).find(|trial| {
        let warnings = warnings(trial, 2, async |me| {
            let _node = builder(me, 5).replication().start().await?;
            pending().await
        })?;
        Err(warnings.join("\n").into())
    });
    assert_has(
        &failure.unwrap().error,
        &[
            "still waiting for the first quorum",
            "the first start needs all voters",
        ],
    );
}

const CONF: &str = "/etc/corosync/corosync.conf";

#[test]
fn a_corosync_conf_finds_its_names_and_its_key_in_the_simulation() {
    let node = |id| format!("node {{\nring0_addr: master{id}\nnodeid: {id}\n}}\n");
    let nodes = [1, 2, 3].map(node).concat();
    let knet = "knet\ncrypto_cipher: aes256\ncrypto_hash: sha256";
    for (transport, expected) in [("udpu", &[1, 2, 3][..]), (knet, &[1, 2])] {
        let file = format!(
            "totem {{\nversion: 2\ncluster_name: lb\ntransport: {transport}\n}}\n\
             quorum {{\nprovider: corosync_votequorum\n}}\nnodelist {{\n{nodes}}}\n"
        );
        let (mut sim, hosts) = (
            turmoil::Builder::new().rng_seed(7).build(),
            SimHosts::new(7),
        );
        let quorate = Arc::new(Mutex::new(Vec::new()));
        for me in 1..=3 {
            let (name, quorate) = (format!("master{me}"), quorate.clone());
            hosts.add(&mut sim, &name, move || {
                let quorate = quorate.clone();
                async move {
                    let peer = Conf::read(CONF, me).await?.start()?;
                    let mut members = peer.node().watch_members();
                    members.wait_for(|members| members.is_quorate).await?;
                    quorate.lock().unwrap().push(me);
                    pending().await
                }
            });
            hosts.disk(&name).put(CONF, &file);
        }
        // Only knet uses the key, and the other hosts have none on their disks.
        hosts.disk("master3").put("/etc/corosync/authkey", [3; 256]);
        while sim.elapsed() < 10_000 * MS {
            sim.step().unwrap();
        }
        quorate.lock().unwrap().sort_unstable();
        assert_eq!(*quorate.lock().unwrap(), expected);
    }
}

#[test]
fn a_simulated_host_has_not_the_real_etc() {
    let (mut sim, hosts) = (turmoil::Builder::new().build(), SimHosts::new(0));
    hosts.add(&mut sim, "n1", async || {
        assert_eq!(
            ringwright::key_file("/etc/passwd")?,
            ringwright::key_file("/etc/group")?
        );
        Ok(Conf::read("/etc/passwd", 1).await.map(drop)?)
    });
    assert_has(&sim.step().unwrap_err(), &["doesn't read the real /etc"]);
}
