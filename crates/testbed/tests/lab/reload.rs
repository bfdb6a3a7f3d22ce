//! `corosync-cfgtool -R` and `ringwright reload` add and remove nodes without restarting the
//! others.

use ringwright_testbed::{Kind, Lab, QUORUM_PLAIN, RINGWRIGHT};

/// Changes the nodelist in every host's file, then reloads all nodes from one of them.
fn reload(lab: &Lab, listed: std::ops::RangeInclusive<usize>, by: usize) {
    for host in lab.hosts() {
        lab.configure(host, &Lab::conf_of(listed.clone(), QUORUM_PLAIN));
    }
    let command: &[&str] = match lab.kind(by) {
        Kind::Corosync => &["corosync-cfgtool", "-R"],
        Kind::Ringwright => &[RINGWRIGHT, "reload"],
    };
    let output = lab.exec(by, command);
    assert!(output.status.success(), "{output:?}");
}

/// Changes the token timeout in the files of hosts 1 to 3 and reloads them. Programs written for
/// corosync read the new value.
fn change_token(lab: &Lab, by: usize) {
    for host in lab.hosts() {
        let conf = Lab::conf_of(1..=3, QUORUM_PLAIN);
        lab.configure(host, &conf.replace("token: 1000", "token: 1500"));
    }
    let output = lab.exec(by, &["corosync-cfgtool", "-R"]);
    assert!(output.status.success(), "{output:?}");
    let expected = [
        ("runtime.config.totem.token", "= 1500"),
        ("config.reload_in_progress", "= 0"),
    ];
    for (host, (key, value)) in (1..=3).flat_map(|host| expected.map(|it| (host, it))) {
        lab.until(key, || {
            let output = lab.exec(host, &["corosync-cmapctl", "-g", key]);
            let text = String::from_utf8_lossy(&output.stdout).into_owned();
            text.trim().ends_with(value).then_some(())
        });
    }
}

/// Returns a counter of host 3, which runs ringwright.
fn counter(lab: &Lab, name: &str) -> u64 {
    let output = lab.exec(3, &[RINGWRIGHT, "cmap", "-m", "stats", name]);
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let value = text.trim().rsplit(' ').next().map(str::parse);
    value
        .and_then(Result::ok)
        .unwrap_or_else(|| panic!("{name}: {text}"))
}

fn rings(lab: &Lab) -> u64 {
    counter(lab, "stats.srp.operational_entered")
}

/// Checks that the ring stays stable for 60 token rotations.
fn assert_stable(lab: &Lab, rings_before: u64) {
    let visits = || counter(lab, "stats.srp.orf_token_rx");
    let enough = visits() + 60;
    lab.until("60 token rotations", || (visits() >= enough).then_some(()));
    assert_eq!(rings(lab), rings_before + 1, "{}", lab.log(3));
}

fn rejected(lab: &Lab) -> (u64, u64) {
    let output = lab.exec(3, &[RINGWRIGHT, "status", "--json"]);
    let status: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let count = |what: &str| status["dropped"][what].as_u64().unwrap();
    (count("rejected"), count("unlisted"))
}

fn node_4_comes_and_goes(name: &str, kinds: &str, by: [usize; 2]) {
    let lab = Lab::up(name, kinds);
    for host in lab.hosts() {
        lab.configure(host, &Lab::conf_of(1..=3, QUORUM_PLAIN));
    }
    (1..=3).for_each(|host| lab.start(host));
    lab.until_quorum(&[1, 2, 3], true);

    let before = rings(&lab);
    reload(&lab, 1..=4, by[0]);
    lab.until("four expected votes", || {
        let views = (1..=3).map(|host| lab.view(host));
        let agree = views.flatten().filter(|view| view.expected == 4).count() == 3;
        agree.then_some(())
    });
    lab.start(4);
    lab.until_quorum(&[1, 2, 3, 4], true);
    assert_stable(&lab, before);
    assert_eq!(rejected(&lab), (0, 0), "all nodes are listed");

    let before = rings(&lab);
    reload(&lab, 1..=3, by[1]);
    lab.until_quorum(&[1, 2, 3], true);
    assert_stable(&lab, before);
    change_token(&lab, by[1]);
    lab.assert_healthy();

    if lab.kind(4) == Kind::Ringwright {
        // The removed node keeps running, and rejoins after a reload once it is listed again.
        reload(&lab, 1..=4, 3);
        reload(&lab, 1..=4, 4);
        lab.until_quorum(&[1, 2, 3, 4], true);
    }
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn a_node_of_ours_comes_and_goes_by_reload() {
    node_4_comes_and_goes("rlr", "CCRR", [3, 1]);
}

/// More cases, only run by `cargo xtask lab`.
mod matrix {
    use super::*;

    #[test]
    #[ignore = "runs real daemons in network namespaces"]
    fn a_corosync_comes_and_goes_by_reload() {
        node_4_comes_and_goes("rlc", "CCRC", [1, 2]);
    }
}
