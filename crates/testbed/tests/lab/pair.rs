//! Pairs on real hosts: the example `pair` with Prometheus and `ringwright-witness`, and two links.

use std::io::{Read, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;

use ringwright::Node;
use ringwright::group::Event;
use ringwright_testbed::{HUB, Lab, TIME_LIMIT, address, alone, program};
use tokio::time::timeout;

use crate::campaign::watch::{self, Watch};
use crate::campaign::{Running, wait};
use crate::resources::holders;

const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 168, 56, 99));
/// The address that only the second release declares.
const WRITE_IP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 168, 56, 98));

/// Starts a node with its id, key and directory, then the `extra` arguments, and then the peers.
fn launch(lab: &Lab, host: usize, command: &str, extra: &str, peers: &[usize]) {
    let peer = |id: &usize| format!(" {id}={}:5405", address(*id));
    let peers: String = peers.iter().map(peer).collect();
    let prepare = "[ -p /run/input ] || mkfifo /run/input; seq 99 >/run/key; chmod a+r /run/key";
    lab.shell(host, prepare);
    let line = format!("exec {command} {host} /run/key /dev/shm/node {extra}{peers} <>/run/input");
    lab.launch(host, "daemon", &["sh", "-c", &line]);
}

/// Starts a release of the example. The last of the `peers` is the witness.
fn start_node(lab: &Lab, host: usize, ip: IpAddr, release: u32, peers: &[usize]) {
    let mut command = program("examples/pair").display().to_string();
    if release == 2 {
        command = format!("env WRITE_ADDRESS={WRITE_IP} {command}");
    }
    let arguments = format!("{ip} {}", peers.last().unwrap());
    launch(lab, host, &command, &arguments, peers);
}

fn start_witness(lab: &Lab, host: usize, peers: &[usize]) {
    // An unprivileged user may be unable to reach the build directory.
    let built = program("ringwright-witness");
    lab.shell(host, &format!("install {} /run/witness", built.display()));
    let command = "setpriv --reuid 65534 --regid 65534 --clear-groups /run/witness";
    launch(lab, host, command, "", peers);
}

fn start_prometheus(lab: &Lab, host: usize) {
    let line = format!(
        "exec prometheus --config.file=/dev/null --storage.tsdb.path=/run/tsdb \
         --web.page-title=host-{host}"
    );
    lab.launch(host, "prometheus", &["sh", "-c", &line]);
    lab.until("Prometheus is ready", || {
        let answer = lab.within(host, || ask(Ipv4Addr::LOCALHOST.into()));
        answer.filter(|by| *by == host)
    });
}

/// Starts the nodes 1 and 2, and the witness 3.
fn start_pair(lab: &Lab, ip: IpAddr) {
    for host in [1, 2] {
        start_prometheus(lab, host);
        start_node(lab, host, ip, 1, &[1, 2, 3]);
    }
    start_witness(lab, 3, &[1, 2, 3]);
}

/// Sends a request to Prometheus, and returns the host that has answered.
fn ask(ip: IpAddr) -> Option<usize> {
    let (limit, mut answer) = (Duration::from_millis(500), String::new());
    let mut stream = TcpStream::connect_timeout(&(ip, 9090).into(), limit).ok()?;
    stream.set_read_timeout(Some(limit)).unwrap();
    let request = b"GET /api/v1/status/flags HTTP/1.0\r\n\r\n";
    stream.write_all(request).ok()?;
    stream.read_to_string(&mut answer).ok()?;
    let title = answer.split_once("\"host-")?.1;
    title.split_once('"')?.0.parse().ok()
}

/// Repeats an operator's command until the answer has the `expected` text. A loaded machine may
/// lose a member for a moment, and then refuses a change.
fn command(lab: &Lab, host: usize, line: &str, expected: &str) {
    let prompt = format!("\n{line}: ");
    let answers = || lab.log(host).matches(&prompt).count();
    lab.until(&format!("{line}: {expected}"), || {
        let before = answers();
        lab.shell(host, &format!("echo {line} >/run/input"));
        lab.until("an answer", || (answers() > before).then_some(()));
        let log = lab.log(host);
        let answer = log.rsplit_once(&prompt)?.1;
        // Events follow the answer, whose further lines are indented.
        let lines = answer.lines().enumerate();
        let mut lines = lines.take_while(|(index, line)| *index == 0 || line.starts_with(' '));
        lines.any(|(_, line)| line.contains(expected)).then_some(())
    });
}

/// A cluster under a client's requests.
struct Life<'a> {
    lab: &'a Lab,
    watch: &'a Watch,
    /// The host that has given the client its latest answer.
    server: &'a Mutex<Option<usize>>,
}

impl Life<'_> {
    /// Waits until exactly these hosts are members, and a member serves the client. Returns that
    /// member.
    fn until_served(&self, members: &[usize]) -> usize {
        let ids: Vec<_> = members.iter().map(usize::to_string).collect();
        let expected = format!("members {}, with quorum", ids.join(" "));
        let agrees = |host: &usize| {
            let log = self.lab.log(*host);
            log.lines().rfind(|line| line.starts_with("members")) == Some(&expected)
        };
        let are_members = || members.iter().all(agrees).then_some(());
        self.lab.until(&expected, are_members);
        let server = self.until_server(|host| members.contains(&host));
        assert_eq!(self.watch.take_failures(), [""; 0]);
        server
    }

    fn until_server(&self, is_wanted: impl Fn(usize) -> bool) -> usize {
        let take = || self.server.lock().unwrap().take();
        take();
        let wanted = || take().filter(|host| is_wanted(*host));
        self.lab.until("the client is served", wanted)
    }

    /// Takes both machines to a release, the present server first, so that both hand over.
    fn roll_out(&self, release: u32) {
        let first = self.until_served(&[1, 2, 3]);
        for host in [first, 3 - first] {
            self.lab.signal(host, "INT");
            let has_ended = || (!self.lab.is_alive(host)).then_some(());
            self.lab.until("the old release has ended", has_ended);
            assert!(self.lab.log(host).contains("the node left the cluster"));
            self.until_served(&[3 - host, 3]);
            start_node(self.lab, host, IP, release, &[1, 2, 3]);
            self.until_served(&[1, 2, 3]);
            // The address runs as long as one member declares it.
            let is_declared = release == 2 || host == first;
            self.lab.until("the second address", || {
                (self.watch.owners(WRITE_IP).len() == usize::from(is_declared)).then_some(())
            });
        }
    }

    fn pull_cables(&self) {
        let first = self.until_served(&[1, 2, 3]);
        for host in [first, 3 - first, 3] {
            self.lab.cut(host);
            let others: Vec<_> = (1..=3).filter(|other| *other != host).collect();
            self.until_server(|server| server != host);
            // The watch can't hear a host without a cable, so its kernel is asked. One look
            // takes several commands, and may be misled if the address is removed between them.
            let holds = || holders(self.lab).contains(&host);
            assert!(!(holds() && holds()), "host {host} is a second holder");
            self.until_served(&others);
            self.lab.heal(host);
            self.until_served(&[1, 2, 3]);
        }
        // The watch still hears a paused holder, which only its kernel can silence.
        let holder = self.until_served(&[1, 2, 3]);
        self.lab.signal(holder, "STOP");
        self.until_served(&[3 - holder, 3]);
        self.lab.signal(holder, "CONT");
        self.until_served(&[1, 2, 3]);
    }

    /// Replaces machine 1 after its death by machine 4, and the running witness 3 by witness 5.
    fn replace_machines(&self) {
        self.lab.cut(1);
        self.lab.stop(1, "KILL");
        self.until_served(&[2, 3]);
        command(
            self.lab,
            2,
            &format!("replace 1 4 {}:5405", address(4)),
            "done",
        );
        start_prometheus(self.lab, 4);
        start_node(self.lab, 4, IP, 1, &[2, 4, 3]);
        self.until_served(&[2, 3, 4]);
        start_witness(self.lab, 5, &[2, 4, 5]);
        command(
            self.lab,
            4,
            &format!("replace 3 5 {}:5405", address(5)),
            "done",
        );
        self.until_removed(3);
        self.until_served(&[2, 4, 5]);
        // Only the two new machines are left to make a majority.
        self.lab.cut(2);
        self.until_served(&[4, 5]);
        self.lab.heal(2);
        self.until_served(&[2, 4, 5]);
    }

    /// Adds machine 6, removes the witness, and ends Prometheus everywhere else.
    fn grow(&self) {
        start_prometheus(self.lab, 6);
        start_node(self.lab, 6, IP, 1, &[2, 4, 6, 5]);
        command(self.lab, 2, &format!("add 6 {}:5405", address(6)), "done");
        self.until_served(&[2, 4, 5, 6]);
        command(self.lab, 6, "remove 5", "done");
        self.until_removed(5);
        self.until_served(&[2, 4, 6]);
        for host in [2, 4] {
            self.lab.end(host, "prometheus", "KILL");
        }
        self.until_server(|server| server == 6);
        self.until_served(&[2, 4, 6]);
    }

    fn until_removed(&self, witness: usize) {
        self.lab.until("the witness has ended", || {
            let says_why = self
                .lab
                .log(witness)
                .contains("witness: this node was removed");
            (says_why && !self.lab.is_alive(witness)).then_some(())
        });
    }
}

#[test]
#[ignore = "runs real nodes and Prometheus in network namespaces"]
fn a_pair_with_a_witness_serves_prometheus_all_its_life_and_never_has_two_holders() {
    let lab = &Lab::up("pair", "RRRRRR");
    let (watch, server) = (&Watch::default(), &Mutex::new(None));
    watch::prepare(lab);
    let request = || {
        let answer = ask(IP);
        *server.lock().unwrap() = answer;
        watch.is_over.load(Ordering::Relaxed)
    };
    thread::scope(|scope| {
        let _running = Running(watch);
        scope.spawn(|| watch.probe(lab, &[IP, WRITE_IP]));
        scope.spawn(|| lab.within(HUB, || wait(Duration::from_hours(1), request)));
        let life = Life { lab, watch, server };
        start_pair(lab, IP);
        life.roll_out(2);
        life.roll_out(1);
        life.pull_cables();
        life.replace_machines();
        life.grow();
    });
    assert_eq!(watch.take_failures(), [""; 0]);
}

#[test]
#[ignore = "runs real nodes and Prometheus in network namespaces"]
fn an_address_leaves_a_pulled_cable_that_the_ring_does_not_use() {
    let (lab, ip) = (&Lab::up("cable", "RRR"), IpAddr::from([10, 1, 0, 100]));
    for host in lab.hosts() {
        lab.second_network(host, &format!("10.1.0.{host}/24"));
    }
    start_pair(lab, ip);
    let server = || lab.within(3, || ask(ip));
    let first = lab.until("the client is served", server);
    lab.second_link(first, false);
    lab.until("the address has moved", || {
        server().filter(|host| *host != first)
    });
    for question in ["ready", "why"] {
        command(lab, first, question, "unplugged");
    }
    command(lab, 3 - first, "ready", "yes");
    lab.second_link(first, true);
    command(lab, first, "ready", "yes");
}

/// Sends messages from the first node until the second node gets a message.
async fn exchange(nodes: &[Node], group: &str) {
    let mut sender = nodes[0].join_group(group).await.unwrap();
    let mut receiver = nodes[1].join_group(group).await.unwrap();
    loop {
        // A message only reaches the members of the present ring, so each change sends another.
        tokio::select! {
            event = sender.recv() => if let Event::Membership { .. } = event.unwrap() {
                sender.send("hello").await.unwrap();
            },
            event = receiver.recv() => if let Event::Message { .. } = event.unwrap() {
                return;
            },
        }
    }
}

#[tokio::test]
#[ignore = "drops packets in a network namespace"]
async fn a_pair_survives_the_loss_of_either_link() {
    if !alone::inside("pair::a_pair_survives_the_loss_of_either_link") {
        return;
    }
    alone::ip("link set lo up");
    let link =
        |link: u8| [1, 2].map(|id| (u32::from(id), SocketAddr::from(([127, 0, link, id], 5405))));
    let mut nodes = Vec::new();
    for me in [1, 2] {
        let builder = Node::builder(me).peers(link(1)).second_link(link(2));
        nodes.push(builder.key([7; 32]).start().await.unwrap());
    }
    for lost in ["127.0.1.0/24", "127.0.2.0/24"] {
        let filter = |action| {
            let rule = ["-w", action, "INPUT", "-d", lost, "-j", "DROP"];
            assert!(
                Command::new("iptables")
                    .args(rule)
                    .status()
                    .unwrap()
                    .success()
            );
        };
        let exchange = async |group: &str| timeout(TIME_LIMIT, exchange(&nodes, group)).await;
        exchange(&format!("before {lost}"))
            .await
            .expect("both links work");
        filter("-I");
        exchange(lost).await.expect(lost);
        filter("-D");
    }
}
