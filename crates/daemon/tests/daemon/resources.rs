//! Resource management by three daemons on loopback addresses, over their control sockets, without
//! root and without running resources.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::thread;

use ringwright_testbed::{Daemon, Loopback, program};
use serde_json::{Value, json};

struct ResourceCluster {
    daemons: [Option<Daemon>; 3],
    files: Loopback,
}

impl ResourceCluster {
    /// Starts three daemons and waits until they agree.
    fn start() -> Self {
        let files = Loopback::new(3, "  token: 1000\n", "");
        let cluster = Self {
            daemons: [1, 2, 3].map(|id| Some(files.start(id))),
            files,
        };
        cluster.settle();
        cluster
    }

    fn start_one(&mut self, id: usize) {
        self.daemons[id - 1] = Some(self.files.start(id.try_into().unwrap()));
    }

    fn daemon(&self, id: usize) -> &Daemon {
        self.daemons[id - 1].as_ref().unwrap()
    }

    /// Waits until all three agree.
    fn settle(&self) {
        for id in 1..=3 {
            self.status(id);
        }
    }

    /// Returns the status of resources at a daemon once all three agree.
    fn status(&self, id: usize) -> Value {
        self.ask(id, &json!({"resources": {"wait_members": 3}}))
    }

    /// Returns the answer to a request, which must succeed.
    fn ask(&self, id: usize, request: &Value) -> Value {
        let answer = self.daemon(id).ask(request);
        assert!(answer["error"].is_null(), "{request}: {answer}");
        answer["ok"].clone()
    }

    fn kill(&mut self, id: usize) {
        self.daemons[id - 1] = None;
    }
}

fn configuration(option: &str, value: &str, resources: &str) -> String {
    format!(
        "<cib validate-with=\"pacemaker-3.7\" admin_epoch=\"0\" epoch=\"0\" num_updates=\"0\"><configuration><crm_config>\
<cluster_property_set id=\"o\"><nvpair id=\"o1\" name=\"{option}\" value=\"{value}\"/></cluster_property_set></crm_config>\
<nodes/><resources>{resources}</resources><constraints/></configuration><status/></cib>"
    )
}

fn replace(xml: &str, base: &Value) -> Value {
    json!({"change": {"replace": {"xml": xml, "base": base}}})
}

#[test]
fn changes_are_replicated_and_durable() {
    let mut cluster = ResourceCluster::start();
    let xml = configuration("stonith-enabled", "false", "");
    let version = cluster.ask(2, &replace(&xml, &Value::Null));
    assert_eq!(version, "0.1.0");
    for id in 1..=3 {
        let status = cluster.status(id);
        assert_eq!(status["dc"], "n1");
        assert_eq!(status["version"], "0.1.0");
        let node_states: Vec<_> = status["nodes"]
            .as_array()
            .unwrap()
            .iter()
            .map(|n| &n["state"])
            .collect();
        assert_eq!(node_states, ["online", "online", "online"]);
        let cib = cluster.ask(id, &json!("cib"));
        assert!(
            cib["xml"].as_str().unwrap().contains("value=\"false\""),
            "{cib}"
        );
        assert_eq!(cib["base"], json!([0, 1]));
    }
    // Each daemon refuses a change that is based on an old version.
    let stale = cluster.daemon(3).ask(&replace(&xml, &json!([0, 0])));
    assert_eq!(
        stale["error"],
        "the configuration was changed meanwhile: it is at version 0.1.0"
    );
    cluster.ask(3, &replace(&xml, &json!([0, 1])));
    for id in 1..=3 {
        cluster.kill(id);
    }
    // A node with a damaged file gets the configuration from the others.
    let stored = cluster.files.path("state1/cib.xml");
    std::fs::write(&stored, "<cib").unwrap();
    for id in 1..=3 {
        cluster.start_one(id);
    }
    cluster.settle();
    for id in 1..=3 {
        let cib = cluster.ask(id, &json!("cib"));
        assert_eq!(cib["base"], json!([0, 2]));
    }
    assert!(stored.with_file_name("cib.damaged-1.xml").exists());
    let whole = std::fs::read_to_string(stored).unwrap();
    assert!(whole.contains("stonith-enabled"), "{whole}");
}

#[test]
fn invalid_configurations_are_refused() {
    let cluster = ResourceCluster::start();
    let dummy = "<primitive id=\"d\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/>";
    let refused = |xml: &str| {
        let answer = cluster.daemon(1).ask(&replace(xml, &Value::Null));
        answer["error"].as_str().unwrap_or_default().to_owned()
    };
    let word = refused(&configuration("no-quorum-policy", "stop", dummy));
    assert!(
        word.starts_with("d: ocf:pacemaker:Dummy needs fencing when its node fails"),
        "{word}"
    );
    assert!(
        refused("<cib>").starts_with("cib.xml:1:"),
        "{}",
        refused("<cib>")
    );
    let confirm = json!({"change": {"confirm_fenced": {"node": "n9"}}});
    assert_eq!(
        cluster.daemon(1).ask(&confirm)["error"],
        "no node is called 'n9'"
    );
    assert_eq!(cluster.ask(1, &json!("cib"))["base"], json!([0, 0]));
}

#[test]
fn acknowledged_changes_survive_killing_all_nodes() {
    let mut cluster = ResourceCluster::start();
    for round in 1..=4 {
        let acknowledged = format!("round {round}");
        let xml = configuration("word", &acknowledged, "");
        cluster.ask(round % 3 + 1, &replace(&xml, &Value::Null));
        // All are killed while another change is in flight: it may be applied or not.
        let unacknowledged = format!("after {round}");
        let xml = configuration("word", &unacknowledged, "");
        let _unread = cluster
            .daemon(round % 3 + 1)
            .connect(&replace(&xml, &Value::Null));
        (1..=3).for_each(|id| cluster.kill(id));
        (1..=3).for_each(|id| cluster.start_one(id));
        cluster.settle();
        let cibs = [1, 2, 3].map(|id| cluster.ask(id, &json!("cib")));
        for cib in &cibs {
            let xml = cib["xml"].as_str().unwrap();
            let is = |word: &String| xml.contains(&format!("value=\"{word}\""));
            assert!(is(&acknowledged) || is(&unacknowledged), "{xml}");
            assert_eq!(cib["base"], cibs[0]["base"]);
        }
    }
}

impl ResourceCluster {
    /// Runs a command against a daemon.
    fn command(&self, id: usize, words: &[&str]) -> std::process::Output {
        let control = &self.daemon(id).control;
        let mut command = Command::new(program("ringwright"));
        let subcommands = match words[..2] {
            ["status", "cluster" | "xml"] => 2,
            ["status" | "place", _] => 1,
            ["stonith", "level"] => 3,
            _ => 2,
        };
        let (before, after) = words.split_at(subcommands);
        command.args(before).arg("--control").arg(control);
        command.args(after).output().unwrap()
    }

    /// Returns the output of a command, which must succeed.
    fn run(&self, id: usize, line: &str) -> String {
        let words: Vec<&str> = line.split(' ').collect();
        let output = self.command(id, &words);
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Returns the error message of a command, which must fail.
    fn refused(&self, id: usize, line: &str) -> String {
        let words: Vec<&str> = line.split(' ').collect();
        let output = self.command(id, &words);
        assert_eq!(output.status.code(), Some(1), "{line}: {output:?}");
        String::from_utf8(output.stderr).unwrap()
    }
}

#[test]
fn commands_change_the_shared_configuration() {
    let cluster = ResourceCluster::start();
    cluster.run(1, "property set stonith-enabled=false");
    // It stays disabled, as starting it would need root.
    cluster.run(
        2,
        "resource create ClusterIP ocf:heartbeat:IPaddr2 ip=192.168.56.56 cidr_netmask=24 op monitor interval=30s --disabled",
    );
    cluster.run(3, "constraint location ClusterIP prefers n1=50");
    cluster.run(3, "node standby n2 --wait=60");
    assert_eq!(cluster.run(1, "property list"), "stonith-enabled  false\n");
    let constraints = cluster.run(2, "constraint list");
    assert!(
        constraints.contains("Node: n1 (score:50) (id:location-ClusterIP-n1-50)\n"),
        "{constraints}"
    );
    let status = cluster.status(1);
    assert_eq!(status["version"], "0.4.0");
    let status = cluster.run(1, "status --wait-members 3");
    let lines: Vec<&str> = status.lines().collect();
    for line in [
        "Current DC: n1 (1) - partition with quorum",
        "3 nodes configured",
        "1 resource configured",
        "Node n2: standby",
        "Online: [ n1 n3 ]",
        " ClusterIP  (ocf:heartbeat:IPaddr2):  Stopped (disabled)",
        "     it is disabled: `ringwright resource enable ClusterIP`",
        "Quorate:    yes",
    ] {
        assert!(lines.contains(&line), "{line} is not in\n{status}");
    }
    let json: Value = serde_json::from_str(&cluster.run(1, "status --json")).unwrap();
    assert_eq!(json["cluster"]["nodes"][1]["standby"], true);
    assert_eq!(json["cluster"]["resources"][0]["role"], "Stopped");
    let why = json["cluster"]["resources"][0]["why"].as_str().unwrap();
    assert!(why.starts_with("it is disabled"), "{why}");
    let list: Value = serde_json::from_str(&cluster.run(3, "resource list --json")).unwrap();
    assert_eq!(list[0]["agent"], "ocf:heartbeat:IPaddr2");
    let why = cluster.run(2, "place --why ClusterIP");
    assert!(why.starts_with("ClusterIP will not run\n  n1"), "{why}");
    assert!(
        why.contains("+50 location location-ClusterIP-n1-50"),
        "{why}"
    );
}

#[test]
fn status_has_the_parts_of_pcs() {
    let cluster = ResourceCluster::start();
    cluster.run(
        2,
        "resource create ClusterIP ocf:heartbeat:IPaddr2 ip=192.168.56.56 cidr_netmask=24 --disabled",
    );
    let summary = cluster.run(1, "status cluster");
    assert!(summary.contains("Online: [ n1 n2 n3 ]"), "{summary}");
    assert!(!summary.contains("ClusterIP"), "{summary}");
    let xml = cluster.run(1, "status xml");
    for part in [
        "<current_dc present=\"true\" name=\"n1\" id=\"1\" with_quorum=\"true\"/>",
        "<resources_configured number=\"1\" disabled=\"1\" blocked=\"0\"/>",
        "<resource id=\"ClusterIP\" resource_agent=\"ocf:heartbeat:IPaddr2\" role=\"Stopped\"",
    ] {
        assert!(xml.contains(part), "{part} is not in\n{xml}");
    }
}

#[test]
fn refused_commands_change_nothing() {
    let cluster = ResourceCluster::start();
    cluster.run(1, "property set stonith-enabled=false");
    let cases = [
        ("resource delete ClusterIP", "no resource `ClusterIP`"),
        ("node standby n4", "no node named `n4`; similar: n1, n2, n3"),
        (
            "resource create a ocf:heartbeat:IPaddr2 ipp=1",
            "`a` has invalid parameters for ocf:heartbeat:IPaddr2",
        ),
        ("property set ringwright-lease=soon", "ringwright-lease"),
        ("resource status nix", "no resource `nix`"),
        (
            "resource cleanup a operation=monitor",
            "expected [RESOURCE] [node=NODE]",
        ),
        (
            "alert create path=/bin/true",
            "only Pacemaker runs alerts: a program can follow `ringwright events --json`",
        ),
        ("property set stonith-enabled=fasle", "it takes true, false"),
        (
            "property set --force no-quorum-policy=suicide",
            "a partition without quorum stops its resources",
        ),
        ("property set batch-limit=", "`batch-limit` is not set"),
        (
            "resource create u nagios:check_http",
            "'nagios' is not an agent class",
        ),
        ("resource cleanup nothing", "no resource `nothing`"),
    ];
    for (line, word) in cases {
        let error = cluster.refused(2, line);
        assert!(error.contains(word), "{line}: {error}");
    }
    let conf = std::fs::read_to_string(cluster.files.conf()).unwrap();
    let mut own = conf
        .lines()
        .filter_map(|line| line.trim().strip_prefix("ring0_addr: "));
    let create = "resource create a ocf:heartbeat:IPaddr2";
    let error = cluster.refused(1, &format!("{create} ip={}", own.nth(1).unwrap()));
    assert!(error.contains("the address of node n2"), "{error}");
    assert_eq!(cluster.ask(1, &json!("cib"))["base"], json!([0, 1]));
    // The XML from `cib show` can be written back, unless the configuration has changed meanwhile.
    let file = cluster.files.path("cib.xml");
    let path = file.to_str().unwrap();
    std::fs::write(&file, cluster.run(1, "cib show --configuration")).unwrap();
    assert_eq!(cluster.run(1, &format!("cib diff {path}")), "");
    cluster.run(3, "property set no-quorum-policy=stop");
    let output = cluster.command(1, &["cib", "diff", path]);
    assert_eq!(output.status.code(), Some(1));
    let diff = String::from_utf8(output.stdout).unwrap();
    assert!(
        diff.contains("\n-        <nvpair id=\"cib-bootstrap-options-no-quorum-policy\""),
        "{diff}"
    );
    let stale = cluster.refused(1, &format!("cib replace --if-unchanged {path}"));
    assert!(stale.contains("was changed meanwhile"), "{stale}");
    assert_eq!(cluster.run(1, &format!("cib replace {path}")), "0.3.0\n");
    std::fs::write(&file, "<cib>\n <configuration x=1/>\n</cib>").unwrap();
    let broken = cluster.command(1, &["cib", "replace", path]);
    let error = String::from_utf8(broken.stderr).unwrap();
    assert!(
        error.contains("cib.xml:2:19: error: the value of `x` has no quotes"),
        "{error}"
    );
}

#[test]
fn documents_are_checked_like_commands() {
    let cluster = ResourceCluster::start();
    let file = cluster.files.path("cib.xml");
    let path = file.to_str().unwrap();
    std::fs::write(&file, cluster.run(1, "cib show --configuration")).unwrap();
    let empty = std::fs::read_to_string(&file).unwrap();
    let address = "<resources><primitive id=\"a\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\"><instance_attributes id=\"b\">\
<nvpair id=\"c\" name=\"ipp\" value=\"127.0.0.9\"/></instance_attributes></primitive></resources>";
    let nowhere =
        "<constraints><rsc_location id=\"l\" rsc=\"nix\" node=\"n7\" score=\"5\"/></constraints>";
    let invalid = empty.replace("<resources/>", address);
    std::fs::write(&file, invalid.replace("<constraints/>", nowhere)).unwrap();
    let errors = cluster.refused(1, &format!("cib replace {path}"));
    for error in [
        "did you mean ip?",
        "l: no resource `nix`",
        "l: no node named `n7`",
    ] {
        assert!(errors.contains(error), "{errors}");
    }
    cluster.run(1, &format!("cib replace --force {path}"));
}

#[test]
fn creating_a_fence_device_fences_no_node() {
    if !std::path::Path::new("/usr/sbin/fence_dummy").exists() {
        println!("skipped: Debian's package fence-agents is not installed");
        return;
    }
    let cluster = ResourceCluster::start();
    cluster.run(1, "stonith create power fence_dummy");
    cluster.run(2, "stonith level add 1 n3 power");
    let levels = cluster.run(3, "stonith level list");
    assert_eq!(levels, "n3 level 1: power\n");
    let status = cluster.status(1);
    let nodes = status["nodes"].as_array().unwrap();
    assert!(
        nodes.iter().all(|node| node["state"] == "online"),
        "{status}"
    );
    assert_eq!(status["resources"][0]["nodes"].as_array().unwrap().len(), 1);
    assert_eq!(status["failures"], json!([]));
    let refused = cluster.refused(1, "stonith delete powr");
    assert!(refused.contains("similar: power"), "{refused}");
    cluster.run(1, "stonith delete power");
    assert_eq!(cluster.run(3, "stonith level list"), "");
}

#[test]
fn concurrent_changes_are_all_applied() {
    let cluster = ResourceCluster::start();
    thread::scope(|scope| {
        for id in 1..=3 {
            let cluster = &cluster;
            scope.spawn(move || {
                for number in 0..4 {
                    cluster.run(id, &format!("property set --force a{id}{number}=x"));
                }
            });
        }
    });
    let options: Value = serde_json::from_str(&cluster.run(1, "property list --json")).unwrap();
    assert_eq!(options.as_object().unwrap().len(), 12);
}

#[test]
fn events_report_changes_on_other_nodes() {
    let cluster = ResourceCluster::start();
    let control = cluster.files.control(2);
    let mut events = Command::new(program("ringwright"))
        .args(["events", "--json", "--control"])
        .arg(control)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(events.stdout.take().unwrap()).lines();
    // Repeats the change until `events` has subscribed.
    let mut number = 0;
    let seen = thread::scope(|scope| {
        let reader = scope.spawn(|| {
            lines
                .by_ref()
                .map_while(Result::ok)
                .find(|line| line.contains("\"configured\""))
        });
        while !reader.is_finished() {
            number += 1;
            cluster.run(1, &format!("property set cluster-delay={number}s"));
        }
        reader.join().unwrap()
    });
    events.kill().unwrap();
    events.wait().unwrap();
    let event: Value = serde_json::from_str(&seen.unwrap()).unwrap();
    let version = event["version"].as_str().unwrap();
    assert!(version.starts_with("0."), "{event}");
    assert_eq!(
        event["text"],
        format!("the configuration is at version {version}")
    );
}

#[test]
fn status_reads_every_spelling_as_the_scheduler_does() {
    let cluster = ResourceCluster::start();
    let daemon = cluster.daemon(1);
    let mut recorded = String::new();
    for (standby, maintenance) in [("TRUE", "Off"), ("0", "y"), ("No", "FALSE")] {
        daemon.run(&[
            "node",
            "attribute",
            "n2",
            &format!("standby={standby}"),
            &format!("maintenance={maintenance}"),
        ]);
        recorded.extend([
            "== standby=",
            standby,
            " maintenance=",
            maintenance,
            "\n",
            &daemon.run(&["status", "nodes"]),
        ]);
    }
    insta::assert_snapshot!(recorded);
}
