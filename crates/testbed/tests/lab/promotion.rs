//! Promotable clones, and the commands with which their agents set promotion scores.

use std::process::Output;

use ringwright_testbed::{Lab, RINGWRIGHT};
use serde_json::Value;

use crate::resources::{configure_at, fails, place, succeeds, until};

const AGENT: &str = "class=\"ocf\" provider=\"pacemaker\" type=\"Stateful\"";

fn call(lab: &Lab, host: usize, command: &str) -> Output {
    let path = "PATH=/run/ringwright/control.agents:$PATH OCF_RESOURCE_INSTANCE=web";
    lab.exec(host, &["sh", "-c", &format!("export {path}; {command}")])
}

/// `commands.txt` was recorded with Pacemaker 2.1.5 on the nodes n1 and n2, with the resource `web`
/// on n1.
#[test]
#[ignore = "runs real daemons in network namespaces"]
fn agent_commands_match_pacemaker() {
    let lab = Lab::up("cmd", "RR");
    lab.start_all();
    lab.until_ring(&[1, 2]);
    let web = "<primitive id=\"web\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\"/>";
    configure_at(&lab, 1, &[("stonith-enabled", "false")], web, "");
    until(&lab, 1, "started on host 1", |status| {
        place(status, "web") == ["n1"]
    });
    let recorded = include_str!("commands.txt");
    for case in recorded
        .split("\n$ ")
        .map(|case| case.trim_start_matches("$ "))
    {
        let (command, expected) = case.split_once('\n').expect("a command and its answer");
        let output = call(&lab, 1, command);
        let text = |bytes| String::from_utf8(bytes).unwrap();
        let status = output.status.code().unwrap();
        let (stdout, stderr) = (text(output.stdout), text(output.stderr));
        assert_eq!(
            format!("{stdout}= {status}\n{stderr}").trim_end(),
            expected.trim_end(),
            "{command}"
        );
    }
    let ringwright = RINGWRIGHT;
    let starts = || {
        lab.log(1)
            .matches("web: start_0 on node 1: exit code 0")
            .count()
    };
    assert_eq!(starts(), 1);
    let output = lab.exec(2, &[ringwright, "resource", "restart", "web"]);
    assert!(output.status.success(), "{output:?}");
    assert_eq!(starts(), 2);
    let output = lab.exec(2, &[ringwright, "resource", "failcount", "show", "web"]);
    assert_eq!(String::from_utf8_lossy(&output.stdout), "no failures\n");
    commands_without_effect_fail(&lab);
}

/// Continues with `web` on host 1.
fn commands_without_effect_fail(lab: &Lab) {
    let succeeds = |line: &str| succeeds(lab, line);
    let fails = |line: &str, why: &str| fails(lab, line, why);
    // As `azure-events` checks that nothing is pending.
    let output = call(lab, 1, "crm_resource --list-operations -N n1");
    let text = String::from_utf8_lossy(&output.stdout);
    let start = "web\t(ocf:heartbeat:Dummy):\t Started: web_start_0 (node=n1, call=";
    assert!(
        text.contains(start) && text.ends_with("): complete\n"),
        "{output:?}"
    );
    fails("resource restart web n1", "not a clone");
    succeeds("resource move-with-constraint web n2 --wait=20");
    succeeds("node standby n1 --wait=20");
    fails("resource move web n1", "can't move to n1");
    succeeds("constraint delete cli-prefer-web");
    succeeds("node unstandby n1");
    succeeds("resource move web n1");
    succeeds("cluster cib old.xml");
    // As `pgsql` bans a node whose data is too new.
    assert!(
        call(lab, 1, "crm_resource -B -r web -N n2 -Q")
            .status
            .success()
    );
    fails("cluster cib-push old.xml", "older than the configuration");
    succeeds(
        "resource defaults set create id=lately meta maintenance=true rule date gt 2020-01-01",
    );
    fails("resource restart web --wait=5", "in maintenance");
    succeeds("resource defaults set delete lately");
    succeeds("resource unmanage web");
    fails("resource restart web", "unmanaged");
    fails("resource disable web --wait=20", "is still running");
    succeeds("resource manage web");
    succeeds("resource ban web n1 --wait=20");
    fails("resource enable web --wait=20", "is not running");
    call(
        lab,
        1,
        "echo primitive d Dummy op monitor intervall=5s > /run/new.crm",
    );
    fails("cib load new.crm", "no option `intervall`");
}

/// Returns the host of the promoted instance, if there is one.
fn promoted(status: &Value) -> Option<usize> {
    let all = status["resources"].as_array().into_iter().flatten();
    let promoted: Vec<_> = all.filter(|it| it["role"] == "Promoted").collect();
    assert!(promoted.len() < 2, "{status}");
    let name = promoted.first()?["nodes"][0].as_str()?;
    name.strip_prefix('n')?.parse().ok()
}

/// Starts three hosts with a promotable clone. Returns them with the host of the promoted instance.
fn start_promotable(name: &str) -> (Lab, usize) {
    let lab = Lab::up(name, "RRR");
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    let db = format!(
        "<clone id=\"db-clone\"><meta_attributes id=\"m\"><nvpair id=\"p\" name=\"promotable\" value=\"true\"/>\
         <nvpair id=\"n\" name=\"notify\" value=\"true\"/></meta_attributes><primitive id=\"db\" {AGENT}/></clone>"
    );
    configure_at(&lab, 1, &[("stonith-enabled", "false")], &db, "");
    let status = until(&lab, 1, "promoted", |status| promoted(status).is_some());
    (lab, promoted(&status).unwrap())
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn another_instance_is_promoted_after_a_loss() {
    let (lab, first) = start_promotable("pro");
    lab.signal(first, "KILL");
    let other = first % 3 + 1;
    let status = until(&lab, other, "promoted elsewhere", |status| {
        promoted(status).is_some_and(|host| host != first)
    });
    let second = promoted(&status).unwrap();
    // The agent has raised the score of the promoted instance.
    let score = call(
        &lab,
        other,
        &format!("crm_attribute -Q -G -N n{second} -p db"),
    );
    assert_eq!(String::from_utf8_lossy(&score.stdout).trim(), "10");
    lab.start(first);
    lab.until_quorum(&[1, 2, 3], true);
    lab.assert_healthy();
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn the_promoted_instance_can_be_moved() {
    let (lab, first) = start_promotable("prm");
    let move_to = |node: &str| {
        let command = ["resource", "move", "db-clone", node, "--promoted"];
        lab.exec(first, &[&[RINGWRIGHT], &command[..]].concat())
    };
    let other = first % 3 + 1;
    let output = move_to(&format!("n{other}"));
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(text, format!("db-clone is promoted on n{other}\n"));
    let output = move_to(&format!("n{other}"));
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(text.contains("already"), "{text}");
    let stops = |host| {
        lab.log(host)
            .matches(&format!("stop_0 on node {host}: exit code 0"))
            .count()
    };
    let before = [stops(first), stops(other)];
    let restart = [
        RINGWRIGHT,
        "resource",
        "restart",
        "db-clone",
        &format!("n{first}"),
    ];
    let output = lab.exec(first, &restart);
    assert!(output.status.success(), "{output:?}");
    assert_eq!([stops(first), stops(other)], [before[0] + 1, before[1]]);
    let constraints = lab.exec(first, &[RINGWRIGHT, "constraint", "location"]);
    assert_eq!(String::from_utf8_lossy(&constraints.stdout), "");
}
