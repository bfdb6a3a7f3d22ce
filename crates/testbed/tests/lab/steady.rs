//! Rings of real daemons stay as they are under load. `RINGWRIGHT_MINUTES` says for how long;
//! default 10.

use std::time::Duration;

use ringwright_testbed::{HUB, Lab, QUORUM_PLAIN};

use crate::campaign::{setting, wait};

const SIZES: [&str; 4] = ["64", "1600", "8000", "40000"];

/// Returns three hosts with fast failure detection, the most sensitive choice, whose daemons run in
/// real time like those of users.
fn hosts(name: &str, kinds: &str, transport: &str) -> Lab {
    let lab = Lab::up(name, kinds);
    let conf = lab
        .conf(QUORUM_PLAIN)
        .replace("sched_rr: no", "")
        .replace("token_coefficient: 0", "failure_detection: fast");
    for host in lab.hosts() {
        lab.configure(host, &conf.replace("udpu", transport));
        std::fs::write(lab.dir(host).join("etc/authkey"), [0; 256]).unwrap();
    }
    lab
}

fn count(lab: &Lab, text: &str) -> usize {
    lab.hosts()
        .map(|host| lab.log(host).matches(text).count())
        .sum()
}

fn seconds() -> u64 {
    setting("MINUTES").unwrap_or(10) * 60
}

#[test]
#[ignore = "long: forty busy processes"]
fn long_idle_rings_last_beside_busy_processes() {
    let knet = "knet\n crypto_cipher: aes256\n crypto_hash: sha256";
    let labs = [
        hosts("busyudpu", "RRR", "udpu"),
        hosts("busyknet", "RRR", knet),
    ];
    for lab in &labs {
        lab.start_all();
        lab.until_quorum(&[1, 2, 3], true);
    }
    let searches = || labs.each_ref().map(|lab| count(lab, "looking for members"));
    let before = searches();
    for number in 0..40 {
        labs[0].launch(
            HUB,
            &format!("busy{number}"),
            &["sh", "-c", "while :; do :; done"],
        );
    }
    wait(Duration::from_secs(seconds()), || false);
    assert_eq!(searches(), before, "udpu and knet");
}

#[test]
#[ignore = "long: full load"]
fn long_corosync_delivers_all_that_we_can_send() {
    let lab = hosts("mixed", "RCC", "udpu");
    lab.start(2);
    lab.start(3);
    let each = (seconds() / SIZES.len() as u64).to_string();
    let load = [
        "chrt",
        "--rr",
        "1",
        "measure",
        "load",
        "--no-latency",
        "3",
        &each,
    ];
    let output = lab.exec(1, &[&load[..], &SIZES].concat());
    assert!(output.status.success(), "{output:?}");
    let lines = String::from_utf8(output.stdout).unwrap();
    print!("bytes, messages, seconds:\n{lines}");
    let sent: u64 = lines
        .lines()
        .map(|line| {
            line.split_whitespace()
                .nth(1)
                .unwrap()
                .parse::<u64>()
                .unwrap()
        })
        .sum();
    for host in [2, 3] {
        // Function 3 of the service cpg delivers a message.
        let received = lab.shell(host, "corosync-cmapctl -g runtime.services.cpg.3.rx");
        assert!(
            received.ends_with(&format!("= {sent}\n")),
            "{sent} were sent: {received}"
        );
    }
    assert_eq!(
        [
            count(&lab, "Retransmit List"),
            count(&lab, "A processor failed")
        ],
        [0, 0]
    );
}
