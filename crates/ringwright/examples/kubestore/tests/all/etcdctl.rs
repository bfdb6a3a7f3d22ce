//! Uses kubestore with etcd's own client.

use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};

use crate::{Cluster, Process};

/// Creates an authority `ca` with the certificates `server` and `client`, and a certificate
/// `stranger` that it hasn't signed.
const CERTIFICATES: &str = "
key='-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2'
leaf='-addext basicConstraints=CA:FALSE'
openssl req -x509 $key -subj /CN=ca -keyout ca.key -out ca.crt
openssl req -x509 $key $leaf -CA ca.crt -CAkey ca.key -subj /CN=server -addext subjectAltName=IP:$0.1 -keyout server.key -out server.crt
openssl req -x509 $key $leaf -CA ca.crt -CAkey ca.key -subj /CN=client -keyout client.key -out client.crt
openssl req -x509 $key $leaf -subj /CN=client -keyout stranger.key -out stranger.crt
";

#[test]
fn keys_watches_and_leases_outlast_the_loss_of_members() {
    let mut cluster = Cluster::new(1);
    (1..=3).for_each(|id| cluster.start(id));
    (1..=3).for_each(|id| cluster.until_ready(id));
    let [first, second, third] = [1, 2, 3].map(|id| cluster.address(id));
    cluster.until(&first, "put kept 1", |output| output == "OK\n");
    let granted = cluster.until(&second, "lease grant 10", |_| true);
    let lease = granted.split(' ').nth(1).unwrap();
    cluster.until(
        &second,
        &format!("put leased 2 --lease {lease}"),
        |output| output == "OK\n",
    );
    cluster.kill(1);

    // The lease expires although the member that was the first sequencer is gone.
    cluster.until(&third, "get leased", str::is_empty);
    let mut watch = Command::new("etcdctl");
    watch.args(["--endpoints", &third, "watch", "--rev", "1", "leased"]);
    let mut watch = Process(
        watch
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap(),
    );
    let events = BufReader::new(watch.0.stdout.take().unwrap())
        .lines()
        .take(5);
    assert_eq!(
        events.map(Result::unwrap).collect::<Vec<_>>(),
        ["PUT", "leased", "2", "DELETE", "leased"]
    );

    (2..=3).for_each(|id| cluster.kill(id));
    (1..=3).for_each(|id| cluster.start(id));
    assert_eq!(
        cluster.until(&first, "get --from-key a", |_| true),
        "kept\n1\n"
    );
    let refusal = String::from_utf8(cluster.etcdctl(&first, "member remove 2").stderr).unwrap();
    assert!(
        refusal.contains("kubestore does not support /etcdserverpb.Cluster/MemberRemove"),
        "{refusal}"
    );
}

#[test]
fn with_tls_only_clients_with_a_signed_certificate_are_served() {
    let mut cluster = Cluster::new(2);
    let made = Command::new("sh")
        .args(["-ec", CERTIFICATES, &cluster.network])
        .current_dir(&cluster.directory)
        .output()
        .unwrap();
    assert!(made.status.success(), "{made:?}");
    cluster.options = "--cert-file server.crt --key-file server.key --trusted-ca-file ca.crt"
        .split(' ')
        .map(String::from)
        .collect();
    (1..=3).for_each(|id| cluster.start(id));
    let (plain, secure) = (
        cluster.address(1),
        format!("https://{}", cluster.address(1)),
    );
    cluster.until(
        &secure,
        "--cacert ca.crt --cert client.crt --key client.key put key 1",
        |output| output == "OK\n",
    );
    for (address, words) in [
        (
            &secure,
            "--cacert ca.crt --cert stranger.crt --key stranger.key get key",
        ),
        (&secure, "--cacert ca.crt get key"),
        (&plain, "get key"),
    ] {
        let output = cluster.etcdctl(address, &format!("--command-timeout 1s {words}"));
        assert!(
            !output.status.success() && output.stdout.is_empty(),
            "{output:?}"
        );
    }
}

#[test]
fn the_checks_of_kubeadm_and_etcdctl_tell_the_truth() {
    let mut cluster = Cluster::new(9);
    let address = cluster.address(1);
    let get = |path| {
        let (mut stream, mut answer) = (TcpStream::connect(&address).unwrap(), String::new());
        write!(stream, "GET {path} HTTP/1.0\r\n\r\n").unwrap();
        stream.read_to_string(&mut answer).unwrap();
        answer
    };
    cluster.start(1);
    assert!(
        !cluster
            .etcdctl(&address, "member list --command-timeout 1s")
            .status
            .success(),
        "a member takes clients before it is ready"
    );
    (2..=3).for_each(|id| cluster.start(id));
    cluster.until(&address, "member list", |output| {
        output.matches("http://").count() == 3
    });
    cluster.until(&address, "endpoint health", |_| true);
    cluster.until(&address, "alarm list", str::is_empty);
    assert!(get("/version").contains(r#""etcdserver":"3.5."#));
    assert!((0..20).any(|_| get("/health").contains(r#""health":"true""#)));
    assert!(get("/readyz").starts_with("HTTP/1.0 404"));
    (2..=3).for_each(|id| cluster.kill(id));
    assert!(get("/health").starts_with("HTTP/1.0 503"));
}

#[test]
fn without_tls_a_member_only_listens_on_loopback() {
    let cluster = Cluster::new(3);
    let output = cluster
        .command(1)
        .args(["--listen", "0.0.0.0:0"])
        .output()
        .unwrap();
    assert!(
        String::from_utf8(output.stderr)
            .unwrap()
            .contains("0.0.0.0:0 is not a loopback address")
    );
    assert!(!output.status.success());
}

#[test]
fn a_member_refuses_huge_reads_in_a_write_and_notices_damage() {
    let mut cluster = Cluster::new(4);
    (1..=3).for_each(|id| cluster.start(id));
    let (address, value) = (cluster.address(1), "x".repeat(100_000));
    cluster.until(&address, &format!("put big {value}"), |output| {
        output == "OK\n"
    });
    cluster.until(&address, &format!("put big2 {value}"), |output| {
        output == "OK\n"
    });
    std::fs::write(
        cluster.path("txn"),
        format!("\nput other 1\n{}\n\n", "get --prefix big\n".repeat(100)),
    )
    .unwrap();
    let mut txn = Command::new("etcdctl");
    let output = txn
        .args(["--endpoints", &address, "txn"])
        .stdin(File::open(cluster.path("txn")).unwrap())
        .output()
        .unwrap();
    assert!(
        String::from_utf8(output.stderr)
            .unwrap()
            .contains("may read at most 16 MiB")
    );
    assert_eq!(cluster.until(&address, "get other", |_| true), "");

    // After a clean shutdown, redb has no reason of its own to check the file.
    cluster.stop(1);
    cluster.start(1);
    cluster.until(&address, "get big --print-value-only", |output| {
        output.trim() == value
    });
    cluster.stop(1);
    let database = std::fs::read(cluster.path("1/keys.redb")).unwrap();
    let is_value = |page: &[u8]| page.iter().all(|byte| *byte == b'x');
    let damaged = database
        .chunks(4096)
        .flat_map(|page| if is_value(page) { &[b'y'; 4096] } else { page });
    std::fs::write(
        cluster.path("1/keys.redb"),
        damaged.copied().collect::<Vec<u8>>(),
    )
    .unwrap();
    cluster.start(1);
    let mut member = cluster.members[0].take().unwrap();
    while member.0.try_wait().unwrap().is_none() {
        let read = cluster.etcdctl(&address, "--command-timeout 1s get big");
        assert!(!read.status.success(), "the damaged database is served");
    }
}
