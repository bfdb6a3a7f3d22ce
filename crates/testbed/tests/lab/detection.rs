//! Real programs and a real corosync make a fast ring patient.

use ringwright_testbed::{Lab, QUORUM_PLAIN, RINGWRIGHT};

fn until_detection(lab: &Lab, host: usize, expected: &str) {
    lab.until(expected, || {
        let status = lab.exec(host, &[RINGWRIGHT, "status"]).stdout;
        let line = format!("Detection:  {expected}");
        String::from_utf8_lossy(&status)
            .contains(&line)
            .then_some(())
    });
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn corosync_and_its_programs_make_a_ring_patient() {
    let lab = Lab::up("detection", "RRC");
    let conf = lab.conf(QUORUM_PLAIN);
    let conf = conf.replace(" token: 1000\n token_coefficient: 0\n", "");
    lab.hosts().for_each(|host| lab.configure(host, &conf));
    (1..=2).for_each(|host| lab.start(host));
    lab.until_quorum(&[1, 2], true);
    lab.exec(2, &["corosync-cpgtool"]);
    lab.exec(2, &["corosync-quorumtool", "-s"]);
    until_detection(&lab, 1, "fast;");

    lab.start(3);
    until_detection(&lab, 1, "patient, as node 3 runs corosync");
    lab.until_ring(&[1, 2, 3]);
    lab.stop(3, "TERM");
    until_detection(&lab, 1, "fast;");

    let mut follower = lab.piped(2, &["corosync-quorumtool", "-m"]);
    until_detection(&lab, 1, "patient, as node 2 has a program");
    follower.kill().unwrap();
    follower.wait().unwrap();
}
