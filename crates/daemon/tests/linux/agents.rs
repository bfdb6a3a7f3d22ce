//! Runs OCF agents from Debian's packages, fence agents, and agents that misbehave.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use ringwright_daemon::linux::agent::Paths;
use ringwright_daemon::linux::{Addresses, LinuxExecutor};
use ringwright_node::unstable::manager::resource::{
    Action, Execution, ExitCode, FenceOperation, Fencing, Lease, Operation, Outcome,
};
use ringwright_runtime::Executor;
use ringwright_scheduler::cib::agent::MetaData;
use tempfile::TempDir;

use crate::support::{TIME_LIMIT, action, documented, inside};

/// Agents, their parameters, and the operations to run in order. `@` stands for a temporary
/// directory, `%` for the hostname; a number after a slash is a timeout in seconds.
const SEQUENCES: [(&str, &str, &str); 11] = [
    (
        "ocf:heartbeat:Dummy",
        "state=@/dummy",
        "meta-data validate-all monitor start start monitor promote stop stop monitor",
    ),
    (
        "ocf:pacemaker:Stateful",
        "state=@/stateful",
        "monitor start monitor promote monitor demote monitor stop monitor",
    ),
    (
        "ocf:pacemaker:Dummy",
        "state=@/slow op_sleep=60",
        "monitor/1 start/1",
    ),
    (
        "ocf:pacemaker:Dummy",
        "state=@/failing fail_start_on=%",
        "monitor start stop",
    ),
    (
        "ocf:heartbeat:anything",
        "binfile=/bin/sleep cmdline_options=600 pidfile=@/pid",
        "monitor start monitor stop monitor",
    ),
    (
        "ocf:heartbeat:IPaddr2",
        "cidr_netmask=24",
        "validate-all monitor start stop",
    ),
    (
        "ocf:heartbeat:IPaddr2",
        "ip=192.0.2.9",
        "validate-all monitor start stop",
    ),
    (
        "ocf:heartbeat:Filesystem",
        "device=/dev/no directory=@/mnt fstype=ext4",
        "monitor start stop",
    ),
    (
        "ocf:heartbeat:symlink",
        "target=@/t link=@/l",
        "monitor start monitor stop monitor",
    ),
    (
        "ocf:heartbeat:named",
        "named=/no/such/named",
        "monitor start stop",
    ),
    ("ocf:heartbeat:no_such_agent", "", "monitor start"),
];

fn executor() -> LinuxExecutor {
    LinuxExecutor::new(Paths::default(), Addresses::Script)
}

/// Runs the operations, and returns one cell for each.
async fn run_operations(
    agent: &str,
    parameters: &str,
    operations: &str,
    directory: &Path,
) -> String {
    let executor = executor();
    let host = ringwright_daemon::linux::hostname().unwrap();
    let parameters = parameters.replace('@', &directory.to_string_lossy());
    let parameters = parameters.replace('%', &host);
    let mut cells = Vec::new();
    for operation in operations.split(' ') {
        let (name, limit) = operation.split_once('/').unwrap_or((operation, "60"));
        let mut action = action(agent, name.parse().unwrap(), &parameters);
        action.timeout = Duration::from_secs(limit.parse().unwrap());
        action.meta.insert("on_node".into(), host.clone());
        let outcome = executor.execute(&action, None).await;
        let code = u8::from(outcome.code);
        cells.push(match outcome.execution {
            Execution::Done => format!("{name} {code}"),
            other => format!("{name} {code} ({other})"),
        });
    }
    cells.join(", ")
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn debian_agents_match_the_documented_table() {
    if !inside("agents::debian_agents_match_the_documented_table") {
        return;
    }
    let directory = TempDir::new().unwrap();
    let mut errors = Vec::new();
    for (agent, parameters, operations) in SEQUENCES {
        let cells = run_operations(agent, parameters, operations, directory.path()).await;
        let row = format!("| `{agent}` | `{parameters}` | {cells} |");
        println!("{row}");
        if !documented(&row) {
            errors.push(row);
        }
    }
    assert!(
        errors.is_empty(),
        "not in exit-codes.md:\n{}",
        errors.join("\n")
    );
}

#[tokio::test]
#[ignore = "needs Debian's resource agents"]
async fn every_installed_agent_describes_itself() {
    let root = Path::new("/usr/lib/ocf/resource.d");
    let (mut read, mut without) = (0, Vec::new());
    for provider in ["heartbeat", "pacemaker"] {
        for entry in fs::read_dir(root.join(provider)).expect(provider) {
            let name = entry.unwrap().file_name().into_string().unwrap();
            if name.starts_with('.') {
                continue; // shared by scripts
            }
            let agent = ringwright_node::unstable::manager::resource::Agent::ocf(provider, &name);
            match executor().describe(&agent).await {
                Ok(metadata) => {
                    read += 1;
                    assert!(metadata.action("start").is_some(), "{agent}");
                }
                Err(error) => without.push(format!("{agent}: {error}")),
            }
        }
    }
    println!("{read} agents described themselves");
    assert!(without.is_empty(), "{without:#?}");
}

#[tokio::test]
async fn the_built_in_address_agent_describes_itself() {
    let address = ringwright_node::unstable::manager::resource::Agent::ocf("heartbeat", "IPaddr2");
    let ours = LinuxExecutor::default().describe(&address).await.unwrap();
    let parameters = action_parameters("ip=192.168.56.56 cidr_netmask=24");
    assert!(ours.invalid_parameters(&parameters).is_empty());
}

#[tokio::test]
#[ignore = "needs Debian's resource agents"]
async fn the_built_in_address_agent_has_ipaddr2s_parameters() {
    let address = ringwright_node::unstable::manager::resource::Agent::ocf("heartbeat", "IPaddr2");
    let ours = LinuxExecutor::default().describe(&address).await.unwrap();
    let script = executor().describe(&address).await.unwrap();
    let names = |agent: &MetaData| {
        let mut names: Vec<_> = agent.parameters.iter().map(|p| p.name.clone()).collect();
        names.sort();
        names
    };
    let mut theirs = names(&script);
    theirs.extend(["probe_count", "probe_interval"].map(str::to_owned));
    theirs.sort();
    assert_eq!(names(&ours), theirs);
}

fn action_parameters(text: &str) -> std::collections::BTreeMap<String, String> {
    action("ocf:heartbeat:IPaddr2", Operation::Start, text).parameters
}

/// An OCF root, a directory of init scripts and one of fence agents, all written by a test.
struct Agents {
    directory: TempDir,
}

impl Agents {
    fn new() -> Self {
        Self {
            directory: TempDir::new().unwrap(),
        }
    }

    fn write(&self, path: &str, script: &str, mode: u32) {
        let directory = self.directory.path();
        let (draft, path) = (directory.join("draft"), directory.join(path));
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        // A process started by another test briefly inherits this process's open files, and a file
        // that is open for writing can't be executed. So another process writes it.
        fs::write(&draft, script).unwrap();
        let mode = format!("--mode={mode:o}");
        let mut copy = Command::new("install");
        let copied = copy.arg(mode).arg(&draft).arg(&path).status().unwrap();
        assert!(copied.success());
    }

    fn ocf(&self, script: &str) {
        self.write(
            "resource.d/test/agent",
            &format!("#!/bin/sh\n{script}\n"),
            0o755,
        );
    }

    fn executor(&self) -> LinuxExecutor {
        let root = self.directory.path();
        let paths = Paths {
            ocf: root.to_owned(),
            scratch: root.join("scratch"),
            fence: root.join("fence"),
            init: root.join("init"),
            systemd: root.join("systemd"),
            ..Paths::default()
        };
        LinuxExecutor::new(paths, Addresses::default())
    }

    async fn ask(&self, agent: &str, operation: Operation) -> Outcome {
        self.executor()
            .execute(&action(agent, operation, "x=1"), None)
            .await
    }

    async fn start(&self) -> Outcome {
        self.ask("ocf:test:agent", Operation::Start).await
    }
}

#[tokio::test]
async fn agents_that_cannot_run_are_reported() {
    let agents = Agents::new();
    let missing = agents.start().await;
    assert_eq!(
        (missing.execution, missing.code),
        (Execution::NotInstalled, ExitCode::NotInstalled)
    );
    assert!(
        missing.reason.ends_with("is not installed on this host"),
        "{missing}"
    );
    agents.write("resource.d/test/agent", "#!/bin/sh\n", 0o644);
    let plain = agents.start().await;
    let expected = (Execution::Error, ExitCode::InsufficientPrivileges);
    assert_eq!((plain.execution, plain.code), expected);
    assert!(plain.reason.ends_with("is not executable"), "{plain}");
    agents.write("resource.d/test/agent", "#!/no/such/interpreter\n", 0o755);
    let foreign = agents.start().await;
    assert_eq!(
        (foreign.execution, foreign.code),
        (Execution::NotInstalled, ExitCode::NotInstalled)
    );
    agents.write("resource.d/test/agent", "\x7fELF garbage", 0o755);
    let garbage = agents.start().await;
    assert_eq!(
        (garbage.execution, garbage.code),
        (Execution::Error, ExitCode::Error)
    );
    agents.write("resource.d/test/directory/file", "", 0o755);
    let directory = agents.ask("ocf:test:directory", Operation::Start).await;
    assert_eq!(directory.execution, Execution::NotInstalled);
    assert!(directory.reason.ends_with("is not a file"), "{directory}");
}

#[tokio::test]
async fn the_last_exit_reason_is_reported() {
    let agents = Agents::new();
    agents.ocf(
        "echo ocf-exit-reason:first >&2; echo \"ocf-exit-reason:no $OCF_RESKEY_x\" >&2; exit 6",
    );
    let outcome = agents.start().await;
    assert_eq!(outcome.to_string(), "not configured: no 1");
    agents.ocf("kill -9 $$");
    let killed = agents.start().await;
    assert_eq!(killed.to_string(), "Error (error): killed by signal 9");
}

#[tokio::test]
async fn a_hanging_agent_is_killed_with_its_children() {
    let agents = Agents::new();
    agents.ocf("trap '' TERM; (trap '' TERM; sleep 600) & sleep 600");
    let mut slow = action("ocf:test:agent", Operation::Start, "x=1");
    slow.timeout = Duration::from_secs(1);
    let ended = agents.executor().execute(&slow, None).await;
    let expected = "Timed Out (error): killed after 1s";
    assert_eq!(ended.to_string(), expected);
}

#[tokio::test]
async fn forks_and_long_output_do_not_block() {
    let agents = Agents::new();
    agents.ocf("yes | head -c 3000000; (sleep 600) & exit 0");
    let flood = agents.start().await;
    assert_eq!(flood.code, ExitCode::Ok);
    assert_eq!(
        flood.output.len(),
        ringwright_node::unstable::manager::resource::OUTPUT_MAX
    );
}

#[tokio::test]
async fn only_addresses_get_leases() {
    let agents = Agents::new();
    agents.ocf("exit 0");
    let start = action("ocf:test:agent", Operation::Start, "x=1");
    let since = tokio::time::Instant::now();
    let lease = Lease {
        since,
        until: since + TIME_LIMIT,
        inherited: false,
    };
    let refused = agents.executor().execute(&start, Some(lease)).await;
    assert_eq!(refused.execution, Execution::NotSupported);
    assert_eq!(refused.reason, "ocf:test:agent does not support leases");
}

#[tokio::test]
async fn init_scripts_are_supported() {
    let agents = Agents::new();
    let missing = agents.ask("lsb:web", Operation::Start).await;
    assert_eq!(missing.execution, Execution::NotInstalled);
    agents.write("init/web", "#!/bin/sh\ntest $1 = start || exit 3\n", 0o755);
    for class in ["lsb", "service"] {
        let agent = format!("{class}:web");
        assert_eq!(
            agents.ask(&agent, Operation::Start).await.code,
            ExitCode::Ok
        );
        assert_eq!(
            agents.ask(&agent, Operation::Monitor).await.code,
            ExitCode::NotRunning
        );
        let refused = agents.ask(&agent, Operation::Promote).await;
        assert_eq!(refused.execution, Execution::NotSupported);
    }
}

#[tokio::test]
async fn units_need_a_running_systemd() {
    let absent = Agents::new().ask("systemd:web", Operation::Start).await;
    assert_eq!(
        absent.to_string(),
        "Not installed (not installed): systemd is not running on this host"
    );
}

#[tokio::test]
async fn the_last_lines_of_an_agents_log_are_kept() {
    let agents = Agents::new();
    agents.ocf(
        "yes filler | head -n 20000 >&2; echo 'Dec 27 10:00:00 DEBUG: hidden' >&2; echo 'Dec 27 10:00:00 ERROR: bad \u{1b}[1mconf' >&2; \
         echo ocf-exit-reason:why >&2; printf unfinished >&2; exit 5",
    );
    assert_eq!(
        agents.start().await.log,
        [
            "filler",
            "filler",
            "filler",
            "ERROR: bad conf",
            "unfinished"
        ]
    );
    agents.ocf("echo only on standard output; exit 1");
    assert_eq!(agents.start().await.log, ["only on standard output"]);
}

#[tokio::test]
async fn agents_reload_as_their_api_version_says() {
    for (version, action, restart) in [
        ("1.1", "reload-agent", Some("port plain")),
        ("1.0", "reload", Some("port")),
        ("1.1", "reload", None),
    ] {
        let agents = Agents::new();
        agents.ocf(&format!(
            "[ $1 = meta-data ] || exec echo $1; echo '<resource-agent name=\"a\"><version>{version}</version><parameters>\
             <parameter name=\"port\" unique=\"1\"/><parameter name=\"level\" reloadable=\"1\"/><parameter name=\"plain\"/></parameters>\
             <actions><action name=\"{action}\"/></actions></resource-agent>'"
        ));
        assert_eq!(
            agents
                .start()
                .await
                .restart_parameters
                .map(|it| it.join(" "))
                .as_deref(),
            restart
        );
        if restart.is_some() {
            assert_eq!(
                agents
                    .ask("ocf:test:agent", Operation::ReloadAgent)
                    .await
                    .output
                    .trim(),
                action
            );
        }
    }
}

fn fencing(agent: &str, operation: FenceOperation, parameters: &str) -> Fencing {
    Fencing {
        agent: agent.into(),
        operation,
        target: Some("n2".into()),
        parameters: action_parameters(parameters),
        timeout: TIME_LIMIT,
    }
}

#[tokio::test]
async fn fence_agents_read_standard_input() {
    let agents = Agents::new();
    let script = "#!/bin/sh\nsort > $0.input; grep -q ^action=status $0.input && exit 2; \
                  grep -q ^action=off $0.input || { echo 'no such action' >&2; exit 1; }\n";
    agents.write("fence/fence_test", script, 0o755);
    let executor = agents.executor();
    let off = executor
        .fence(&fencing("fence_test", FenceOperation::Off, "ip=10.0.0.9"))
        .await;
    assert_eq!(off.code, ExitCode::Ok, "{off}");
    let input = fs::read_to_string(agents.directory.path().join("fence/fence_test.input")).unwrap();
    assert_eq!(input, "action=off\nip=10.0.0.9\nnodename=n2\nport=n2\n");
    let status = executor
        .fence(&fencing("fence_test", FenceOperation::Status, ""))
        .await;
    assert_eq!(status.code, ExitCode::NotRunning, "the target is off");
    let list = executor
        .fence(&fencing("fence_test", FenceOperation::List, ""))
        .await;
    assert_eq!(list.to_string(), "error: no such action");
    let missing = executor
        .fence(&fencing("fence_none", FenceOperation::Off, ""))
        .await;
    assert_eq!(missing.execution, Execution::NotInstalled);
    let outside = executor
        .fence(&fencing("../bin/sh", FenceOperation::Off, ""))
        .await;
    assert_eq!(outside.code, ExitCode::NotConfigured);
}

/// A fence agent that records its requests; `says` is its output for `list`, with `+` for a
/// newline.
const RECORDER: &str = r#"#!/bin/sh
in=$(cat)
get() { printf '%s\n' "$in" | sed -n "s/^$1=//p"; }
case $(get action) in
metadata) echo '<resource-agent name="x"><parameters><parameter name="port"/><parameter name="says"/></parameters><actions>
  <action name="on"/><action name="off"/><action name="reboot"/><action name="status"/><action name="list"/><action name="monitor"/>
  </actions></resource-agent>'; exit ;;
esac
echo $(get action) $(get port) >> $0.input
test "$(get action)" = list && get says | tr + '\n'
test "$(get action)" != "$(get fails)"
"#;

#[tokio::test]
async fn fence_targets_are_checked_and_failures_retried() {
    let agents = Agents::new();
    agents.write("fence/fence_recorder", RECORDER, 0o755);
    let executor = agents.executor();
    let recorded = agents.directory.path().join("fence/fence_recorder.input");
    let ask = async |operation, parameters: &str| {
        let _ = fs::remove_file(&recorded);
        let outcome = executor
            .fence(&fencing("fence_recorder", operation, parameters))
            .await;
        let recorded = fs::read_to_string(&recorded).unwrap_or_default();
        (outcome.code == ExitCode::Ok, recorded.replace('\n', ";"))
    };
    let serves = FenceOperation::Serves;
    for (parameters, answer, asked) in [
        ("says=n1+N2", true, "list;"),
        ("says=n1+n3", false, "list;"),
        (
            "says=7 pcmk_host_map=n2:7 pcmk_host_check=dynamic-list",
            true,
            "list;",
        ),
        ("pcmk_host_list=N2", true, ""),
        ("pcmk_host_list=n1", false, ""),
        ("pcmk_host_list=n1 pcmk_host_check=none", true, ""),
        ("pcmk_host_check=status", true, "status n2;"),
        ("pcmk_host_check=nonsense", false, ""),
        // Pacemaker doesn't use a device that can't list its nodes either.
        ("fails=list", false, "list;list;"),
    ] {
        let expected = (answer, asked.to_owned());
        assert_eq!(ask(serves, parameters).await, expected, "{parameters}");
    }
    let reboot = FenceOperation::Reboot;
    assert_eq!(
        ask(reboot, "fails=reboot").await,
        (false, "reboot n2;reboot n2;".to_owned())
    );
    assert_eq!(
        ask(reboot, "fails=reboot pcmk_reboot_retries=1").await,
        (false, "reboot n2;".to_owned())
    );
}

#[tokio::test]
async fn fence_device_resources_fence_nothing() {
    let agents = Agents::new();
    agents.write("fence/fence_recorder", RECORDER, 0o755);
    let executor = agents.executor();
    let told = agents.directory.path().join("fence/fence_recorder.input");
    for (operation, interval, code, asked) in [
        (Operation::Monitor, 0, ExitCode::NotRunning, ""),
        (Operation::Start, 0, ExitCode::Ok, "monitor\n"),
        (Operation::Monitor, 60, ExitCode::Ok, "monitor\n"),
        (Operation::Stop, 0, ExitCode::Ok, ""),
    ] {
        let _ = fs::remove_file(&told);
        let device = Action {
            interval: Duration::from_secs(interval),
            ..action("stonith:fence_recorder", operation, "")
        };
        let outcome = executor.execute(&device, None).await;
        assert_eq!(outcome.code, code, "{operation}: {outcome}");
        let told = fs::read_to_string(&told).unwrap_or_default();
        assert_eq!(told, asked, "{operation}");
    }
}

#[tokio::test]
#[ignore = "needs Debian's fence agents"]
async fn a_real_fence_agent_switches_its_target_off_and_on() {
    let directory = TempDir::new().unwrap();
    let parameters = format!("status_file={}/power", directory.path().display());
    let executor = executor();
    let ask = async |operation| {
        executor
            .fence(&fencing("fence_dummy", operation, &parameters))
            .await
    };
    let described = ask(FenceOperation::Metadata).await;
    let described = MetaData::parse(&described.output).unwrap();
    assert!(described.parameters.iter().any(|p| p.name == "status_file"));
    for (operation, then) in [
        (FenceOperation::On, ExitCode::Ok),
        (FenceOperation::Off, ExitCode::NotRunning),
        (FenceOperation::Reboot, ExitCode::Ok),
    ] {
        let done = ask(operation).await;
        assert_eq!(done.code, ExitCode::Ok, "{operation}: {done}");
        assert_eq!(
            ask(FenceOperation::Status).await.code,
            then,
            "after {operation}"
        );
    }
}
