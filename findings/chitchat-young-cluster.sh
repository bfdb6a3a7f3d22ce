#!/usr/bin/env bash
# chitchat 0.13.0: how long three nodes take to notice a stopped one, with gossip each second and the default failure detector
#
# Expected: about the same time, however long the cluster has been running.
# Instead: the detector starts from an assumed heartbeat every 5 s, which real heartbeats outweigh only slowly. A cluster that is 5 s
#   old takes more than three times as long as one that is ten minutes old (16 s against 4 s in one run):
#
#   young over old: more than 3
#
# Needs cargo and a C compiler.
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -r "$PWD"' EXIT

cargo init --quiet --name probe --vcs none
cargo add --quiet chitchat@=0.13.0
cargo add --quiet tokio@1 --features macros,rt,test-util,time
cat >src/main.rs <<'END'
use chitchat::{transport::ChannelTransport, *};
use std::{net::SocketAddr, time::Duration};
use tokio::time::{Instant, sleep};

/// Returns the seconds until node 1 drops node 3, which stops when the cluster is `age` seconds old.
async fn detection(age: u64) -> f64 {
    let (transport, mut nodes) = (ChannelTransport::default(), Vec::new());
    for port in 1..=3 {
        let address = SocketAddr::from(([127, 0, 0, 1], port));
        let config = ChitchatConfig {
            chitchat_id: ChitchatId::new(format!("n{port}"), 1, address),
            cluster_id: "probe".into(),
            gossip_interval: Duration::from_secs(1),
            listen_addr: address,
            seed_nodes: vec!["127.0.0.1:1".into()],
            failure_detector_config: Default::default(),
            marked_for_deletion_grace_period: Duration::from_secs(900),
            catchup_callback: None,
            extra_liveness_predicate: None,
            protocol_version: ProtocolVersion::V0,
        };
        nodes.push(spawn_chitchat(config, Vec::new(), &transport).await.unwrap());
        sleep(Duration::from_millis(300)).await;
    }
    sleep(Duration::from_secs(age)).await;
    assert_eq!(nodes[0].with_chitchat(|it| it.live_nodes().count()).await, 3);
    nodes[2].abort();
    let stopped = Instant::now();
    while nodes[0].with_chitchat(|it| it.live_nodes().count()).await == 3 {
        sleep(Duration::from_millis(10)).await;
    }
    stopped.elapsed().as_secs_f64()
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() {
    let (young, old) = (detection(5).await, detection(600).await);
    eprintln!("{young:.1} s against {old:.1} s");
    println!("young over old: {} than 3", if young > 3.0 * old { "more" } else { "less" });
}
END
seen=$(CARGO_TARGET_DIR=target cargo run --quiet)
echo "$seen"
[ "$seen" = "young over old: more than 3" ]
