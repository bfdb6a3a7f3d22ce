//! The examples `failover` of `ringwright` and `std_udp` of `ringwright-node` on real hosts, and a
//! floating address on simulated hosts.

use std::cell::Cell;
use std::rc::Rc;

use ringwright::Node;
use ringwright::resource::{Constraint, Score};
use ringwright_testbed::{Lab, QUORUM_PLAIN, address, program};
use ringwright_turmoil::Search;

use crate::compiled::compile;
use crate::resources::{FLOATING, holders};

/// Starts an example with the arguments that both examples begin and end with. Its standard input
/// is the pipe `/run/input`.
fn start(lab: &Lab, host: usize, example: &str, key: &str, middle: &str) {
    std::fs::write(lab.dir(host).join("etc").join(key), [7; 256]).unwrap();
    let peers: Vec<_> = lab
        .hosts()
        .map(|it| format!("{}:5405", address(it)))
        .collect();
    let (program, peers) = (program(&format!("examples/{example}")), peers.join(" "));
    lab.shell(host, "[ -p /run/input ] || mkfifo /run/input");
    let line = format!(
        "exec {} {host} /etc/corosync/{key} /var/lib/corosync/app {middle} {peers} <>/run/input",
        program.display()
    );
    lab.launch(host, "daemon", &["sh", "-c", &line]);
}

fn until_printed(lab: &Lab, host: usize, text: &str) {
    lab.until(text, || lab.log(host).contains(text).then_some(()));
}

#[test]
#[ignore = "runs real nodes in network namespaces"]
fn a_worker_follows_its_address_after_a_cut_a_pause_a_kill_and_a_leave() {
    let lab = Lab::up("failover", "RRR");
    let start = |host| start(&lab, host, "failover", "secret", FLOATING);
    let until_on = |hosts: &[usize]| {
        lab.until(&format!("both on one of {hosts:?}"), || {
            let [holder] = holders(&lab)[..] else {
                return None;
            };
            let log = lab.log(holder);
            (hosts.contains(&holder)
                && log.rfind("worker has started") > log.rfind("worker has stopped"))
            .then_some(())
        });
    };
    lab.hosts().for_each(start);
    until_on(&[2]);
    lab.cut(2);
    until_on(&[1, 3]);
    until_printed(&lab, 2, "worker has stopped");
    lab.heal(2);
    until_on(&[2]);
    lab.signal(2, "STOP");
    until_on(&[1, 3]);
    lab.signal(2, "CONT");
    until_on(&[2]);
    lab.stop(2, "KILL");
    until_on(&[1, 3]);
    start(2);
    until_on(&[2]);
    lab.stop(2, "INT");
    until_printed(&lab, 2, "the node left the cluster");
    until_on(&[1, 3]);
}

#[test]
#[ignore = "runs real nodes in network namespaces"]
fn two_tokio_nodes_and_a_loop_on_std_move_one_worker_among_all_three() {
    let lab = Lab::up("mixed", "RRR");
    let example = |host| if host == 3 { "std_udp" } else { "worker" };
    let order = |host, line: &str| lab.shell(host, &format!("echo {line} >/run/input"));
    let last_token = |host| {
        let log = lab.log(host);
        let token = log.rsplit_once("working with token ")?.1.lines().next()?;
        token.parse::<u64>().ok()
    };
    let mut token = 0;
    let mut until_on = |host| {
        token = lab.until(&format!("the worker on {host}"), || {
            last_token(host).filter(|it| *it > token)
        });
    };
    for host in lab.hosts() {
        start(&lab, host, example(host), "secret", "");
    }
    for host in lab.hosts() {
        until_printed(&lab, host, "members 1 2 3, with quorum");
    }
    for holder in [3, 1, 2, 3] {
        order(holder, "online");
        for other in lab.hosts().filter(|host| *host != holder) {
            order(other, "standby");
        }
        until_on(holder);
    }
    // Each kind of node also takes over from a dead node of the other kind.
    order(1, "online");
    lab.stop(3, "KILL");
    until_on(1);
    until_printed(&lab, 1, "node 3 has lost its process");
    start(&lab, 3, "std_udp", "secret", "");
    lab.until("node 3 is back", || {
        let log = lab.log(1);
        log.rsplit_once("lost its process")?
            .1
            .contains("members 1 2 3, with quorum")
            .then_some(())
    });
    lab.stop(1, "KILL");
    until_on(3);
    until_printed(&lab, 3, "node 1 has fallen silent");
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn a_loop_on_std_joins_an_encrypted_ring_of_corosync() {
    let lab = Lab::up("stdloop", "RCC");
    let encrypted = "transport: knet\n crypto_cipher: aes256\n crypto_hash: sha256";
    let conf = lab.conf(QUORUM_PLAIN).replace(
        "transport: udpu\n token: 1000\n token_coefficient: 0",
        encrypted,
    );
    for host in [2, 3] {
        std::fs::write(lab.dir(host).join("etc/authkey"), [7; 256]).unwrap();
        lab.configure(host, &conf);
        lab.start(host);
    }
    let until_members = |members: &[usize]| {
        lab.until("corosync's view", || {
            lab.view(2).filter(|it| it.quorate && it.members == members)
        });
    };
    start(&lab, 1, "std_udp", "authkey", "");
    until_members(&[1, 2, 3]);
    until_printed(&lab, 1, "members 1 2 3, with quorum");
    // The client sends 102 messages, the last of them with a mebibyte, and ends once it also has
    // 102 messages of our node.
    let client = compile("cpg_client");
    let client = lab.piped(2, &["timeout", "60", &client.path, "chat", "2", "102"]);
    lab.until("corosync's messages", || {
        (lab.log(1)
            .matches("Message { from: Process { node: n2")
            .count()
            == 102)
            .then_some(())
    });
    lab.shell(1, "seq 102 >/run/input");
    assert!(client.wait_with_output().unwrap().status.success());
    lab.stop(1, "KILL");
    start(&lab, 1, "std_udp", "authkey", "");
    until_printed(&lab, 1, "working with token");
    // From now on, corosync only has quorum with our node's vote.
    lab.stop(3, "TERM");
    until_members(&[1, 2]);
    lab.shell(1, "echo leave >/run/input");
    lab.until_quorum(&[2], false);
    assert!(!lab.log(2).contains("Invalid"), "{}", lab.log(2));
}

/// No real interface leads to this address, so it would fail to start if the simulation asked the
/// kernel.
#[test]
fn a_simulation_places_an_address_without_the_kernel() {
    Search::new(0..1).run(|trial| {
        let (mut sim, holder) = (trial.builder().build(), Rc::new(Cell::new(None)));
        for me in 1..=3 {
            let holder = holder.clone();
            trial.host(&mut sim, &format!("n{me}"), move || {
                let holder = holder.clone();
                async move {
                    let node = Node::builder(me)
                        .peers((1..=3).map(|id| (id, format!("n{id}:7400"))))
                        .key([7; 32])
                        .floating_address("ip", "203.0.113.7/24")
                        .constraint(Constraint::location("ip", 2, Score(100)))
                        .start()
                        .await?;
                    let mut placement = node.watch_placement();
                    loop {
                        placement.changed().await?;
                        holder.set(placement.borrow().node_of("ip"));
                    }
                }
            });
        }
        trial.run(&mut sim)?;
        assert_eq!(holder.get(), Some(ringwright::NodeId(2)));
        Ok(())
    });
}
