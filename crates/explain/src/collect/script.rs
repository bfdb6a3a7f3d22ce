//! The shell script that runs on each node. It needs a POSIX shell, only reads, and skips the
//! programs that a node lacks.
//!
//! The script prints each command's output, followed by a line with a random marker, the command's
//! index and its exit status.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use ringwright_conf::Config;

use crate::collect::{Options, nodes};

/// The exit statuses of `timeout`: 124 if it has stopped a command with SIGTERM, and 137 if it had
/// to use SIGKILL.
pub(crate) const TIMED_OUT: [i32; 2] = [124, 137];

/// The exit status of a command that isn't installed, or that doesn't apply to a node.
pub(crate) const SKIPPED: i32 = 127;

/// The maximum number of lines that are taken from the end of each log.
const LOG_LINES: u32 = 50_000;

/// The names under which the cluster's programs write to the journal.
const CLUSTER_PROGRAMS: &str = "corosync corosync-qdevice corosync-qnetd ringwrightd pacemakerd pacemaker-controld pacemaker-fenced \
    pacemaker-schedulerd pacemaker-execd pacemaker-attrd crmd pengine stonith-ng lrmd sbd dlm_controld pmxcfs pve-ha-crm pve-ha-lrm \
    watchdog-mux";

/// The other programs that may report a cause. The rest of the journal isn't collected, because it
/// is none of the cluster's business.
const HOST_PROGRAMS: &str = "kernel systemd systemd-networkd NetworkManager chronyd qemu-ga";

/// Where Pacemaker stores its configuration.
const PACEMAKER_CIB: &str = "/var/lib/pacemaker/cib/cib.xml";

/// What a command's output is, which decides where the archive keeps it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The state of the machine and its network.
    Host,
    /// The user's id, which shows whether the commands ran as root.
    User,
    /// The output of a tool that asks the daemon.
    Tool,
    /// The node's corosync.conf.
    Config,
    /// A salted digest of the node's key. It is only compared with the other nodes' digests, and
    /// never written.
    KeyDigest,
    /// The running cluster's CIB.
    Cib,
    /// A CIB on disk. It is only searched for secrets, and never written.
    StoredCib,
    /// The values that `cibsecret` keeps outside the CIB, one in each line. They are never written.
    CibSecrets,
    /// A log file, with its name in the archive.
    Log(&'static str),
    /// A part of the journal with the newest line first, and its name in the archive.
    Journal(&'static str),
}

/// One command of the script.
#[derive(Debug)]
pub(crate) struct Command {
    /// What its output is.
    pub(crate) kind: Kind,
    /// The command as the archive and messages name it.
    pub(crate) title: String,
    /// The shell code, which may add conditions and filters to the title.
    code: String,
}

fn command(kind: Kind, title: &str, code: &str) -> Command {
    Command {
        kind,
        title: title.to_owned(),
        code: code.replace("TITLE", title),
    }
}

/// The script for all nodes.
#[derive(Debug)]
pub(crate) struct Script {
    /// The commands, in the order in which they run.
    pub(crate) commands: Vec<Command>,
    /// The random word that begins the line after each command's output.
    pub(crate) marker: String,
    /// The shell code.
    pub(crate) text: String,
}

impl Script {
    /// Writes the script for the nodes of `config`. `salt` makes the digests of keys useless for
    /// anything but a comparison within this run.
    pub(crate) fn new(options: &Options, config: &Config, marker: String, salt: &str) -> Self {
        let addresses = nodes::addresses(config);
        let mut commands = host_commands(&addresses, &nodes::names(config), salt);
        commands.extend(secret_commands());
        commands.extend(tool_commands());
        commands.extend(log_commands(options.days));
        commands.extend(ping_command(&addresses));
        // A hanging file system blocks `df` in a way that no signal ends, so nothing comes after
        // it.
        commands.push(command(
            Kind::Host,
            "df -P /dev/shm /var/lib/corosync /var/log",
            "TITLE",
        ));
        let mut text = format!(
            r#"export LC_ALL=C PATH="$PATH:/usr/sbin:/sbin:/usr/local/sbin:/usr/local/bin" CONF={config}
limit=; skip_tools=
if [ "$(id -u)" != 0 ]; then skip_tools=yes; fi
if timeout -k 1 1 true </dev/null 2>/dev/null; then limit='timeout -k 1 {seconds}'; fi
run() {{ $limit sh -c "$2" </dev/null 2>&1; status=$?; printf '\n{marker} %s %s\n' "$1" $status; }}
ask() {{ if [ -z "$skip_tools" ]; then run "$@"; if [ $status = 124 ]; then skip_tools=yes; fi; fi; }}
"#,
            config = quoted(&options.config.to_string_lossy()),
            seconds = options.limit.as_secs().max(1),
        );
        for (index, command) in commands.iter().enumerate() {
            // If the daemon doesn't answer one tool, waiting for the other tools would only cost
            // time. And it logs an error for each tool of a user other than root.
            let function = if matches!(command.kind, Kind::Tool | Kind::Cib) {
                "ask"
            } else {
                "run"
            };
            let _ = writeln!(text, "{function} {index} {}", quoted(&command.code));
        }
        Self {
            commands,
            marker,
            text,
        }
    }
}

/// Quotes a text as one word for the shell.
fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Returns shell code that prints the first value of a key in the node's corosync.conf.
fn value_of(key: &str) -> String {
    format!(
        r#"sed -n 's/^[[:space:]]*{key}[[:space:]]*:[[:space:]]*//p' "$CONF" 2>/dev/null | head -n 1"#
    )
}

fn host_commands(addresses: &[&str], names: &BTreeSet<&str>, salt: &str) -> Vec<Command> {
    let digest = format!(
        r#"file=$({}); file=${{file:-/etc/corosync/authkey}}; key=$({})
if [ -n "$key" ]; then echo "{salt}$key" | sha256sum; elif [ -r "$file" ]; then {{ echo {salt}; cat "$file"; }} | sha256sum; else exit {SKIPPED}; fi"#,
        value_of("keyfile"),
        value_of("key"),
    );
    let mut commands = vec![
        command(Kind::User, "id -u", "TITLE"),
        command(Kind::Config, "cat corosync.conf", r#"cat "$CONF""#),
        command(Kind::KeyDigest, "compare keys", &digest),
    ];
    let plain = [
        "date",
        "uptime",
        "uname -snrm",
        "corosync -v",
        "ringwright --version",
        "pacemakerd --version",
        "ls -l /etc/corosync",
        "ps -C corosync,ringwrightd,corosync-qdevice,pacemakerd,sbd -o pid,stat,cls,etime,time,comm",
        "free -m",
        "ip address",
        "ip -s link",
        "ip route",
        "ip -6 route",
        "ip rule",
        "ip neigh",
        "tc qdisc",
        "ss -lunp",
        "iptables-save -c",
        "ip6tables-save -c",
        "nft list ruleset",
        "cat /etc/hosts",
    ];
    commands.extend(plain.map(|title| command(Kind::Host, title, "TITLE")));
    commands.extend(
        names
            .iter()
            .map(|name| command(Kind::Host, &format!("getent ahosts {name}"), "TITLE")),
    );
    for address in addresses {
        let code = format!(
            r#"{}; [ -n "$to" ] || exit {SKIPPED}; ip route get "$to""#,
            resolve(address)
        );
        commands.push(command(
            Kind::Host,
            &format!("ip route get {address}"),
            &code,
        ));
    }
    commands
}

/// Returns shell code that sets the variable `to` to the first IP address for a name or an address.
fn resolve(address: &str) -> String {
    if address.parse::<std::net::IpAddr>().is_ok() {
        return format!("to={address}");
    }
    format!("to=$(getent ahosts {address} | sed -n '1s/ .*//p')")
}

/// Returns the commands that find the secrets to remove, even on a node whose daemons don't run.
fn secret_commands() -> [Command; 3] {
    let ours = format!(
        r#"dir=$({}); cat "${{dir:-/var/lib/corosync}}/cib.xml""#,
        value_of("state_dir")
    );
    let outside = "find /var/lib/pacemaker/lrm/secrets -type f ! -name '*.sign' -exec awk 1 {} +";
    [
        (Kind::StoredCib, format!("cat {PACEMAKER_CIB}")),
        (Kind::StoredCib, ours),
        (Kind::CibSecrets, outside.into()),
    ]
    .map(|(kind, code)| {
        command(
            kind,
            "find secrets",
            &format!("{code} 2>/dev/null || exit {SKIPPED}"),
        )
    })
}

fn tool_commands() -> Vec<Command> {
    let of_corosync = [
        "corosync-quorumtool -s",
        "corosync-cfgtool -s",
        "corosync-cfgtool -n",
        "corosync-cmapctl",
    ];
    let mut commands = Vec::from(of_corosync.map(|title| command(Kind::Tool, title, "TITLE")));
    // corosync's tools also work with ringwright's daemon, whose own tools print the same.
    let if_ours = format!("pgrep -x ringwrightd >/dev/null || exit {SKIPPED}");
    let instead =
        format!("{if_ours}; ! command -v corosync-quorumtool >/dev/null || exit {SKIPPED}; TITLE");
    commands.extend(
        ["ringwright quorum", "ringwright links"].map(|title| command(Kind::Tool, title, &instead)),
    );
    commands.push(command(
        Kind::Tool,
        "ringwright status",
        &format!("{if_ours}; TITLE"),
    ));
    // Programs that are installed but not used would complain, and that would look like a fault.
    let if_device = format!(r#"grep -q '^[[:space:]]*model' "$CONF" || exit {SKIPPED}; TITLE"#);
    commands.push(command(Kind::Tool, "corosync-qdevice-tool -sv", &if_device));
    let if_pacemaker = format!(
        "pgrep -x pacemakerd >/dev/null || {{ [ -s {PACEMAKER_CIB} ] && ! pgrep -x ringwrightd >/dev/null; }} || exit {SKIPPED}; TITLE"
    );
    commands.push(command(Kind::Tool, "crm_mon -1 -r", &if_pacemaker));
    commands.push(command(
        Kind::Cib,
        "ringwright cib show",
        &format!("{if_ours}; TITLE"),
    ));
    commands.push(command(Kind::Cib, "cibadmin --query", &if_pacemaker));
    commands
}

fn log_commands(days: u32) -> Vec<Command> {
    // The newest lines come first, so that the time limit only costs the oldest lines.
    let journal = |name, programs: &str| {
        let programs: Vec<&str> = programs.split(' ').collect();
        let code = format!(
            "journalctl -q -r --no-pager -o short-precise --since '-{days} days' -n {LOG_LINES} -t {}",
            programs.join(" -t ")
        );
        command(Kind::Journal(name), &format!("journalctl > {name}"), &code)
    };
    // `paths` are alternatives. The first file that exists is read together with its predecessor,
    // which log rotation has renamed.
    let file = |name, paths: &str, pattern: &str| {
        let code = format!(
            r#"for file in {paths}; do
if [ -f "$file" ]; then tail -q -c 50000000 "$file.1" "$file" 2>/dev/null | grep -a -E '{pattern}' | tail -n {LOG_LINES}; exit; fi
done; exit {SKIPPED}"#
        );
        command(Kind::Log(name), &format!("tail > {name}"), &code)
    };
    let programs = format!("{CLUSTER_PROGRAMS} {HOST_PROGRAMS}").replace(' ', "|");
    vec![
        journal("journal-cluster.log", CLUSTER_PROGRAMS),
        journal("journal-host.log", HOST_PROGRAMS),
        file(
            "corosync.log",
            &format!(
                r#""$({})" /var/log/corosync/corosync.log /var/log/cluster/corosync.log"#,
                value_of("logfile")
            ),
            "^",
        ),
        // At the level `info`, Pacemaker logs every change of its configuration, with the passwords
        // in it.
        file(
            "pacemaker.log",
            "/var/log/pacemaker/pacemaker.log /var/log/pacemaker.log",
            "(notice|warning|error|crit|emerg): ",
        ),
        file(
            "syslog.log",
            "/var/log/syslog /var/log/messages",
            &format!(r"^([^ ]*[^ :] +){{1,5}}({programs})(\[[0-9]+\])?: "),
        ),
    ]
}

/// Returns the command that pings all addresses at once: twenty short packets, and ten that fill
/// the interface's MTU.
fn ping_command(addresses: &[&str]) -> Option<Command> {
    let mut code = format!(
        r#"command -v ping >/dev/null || exit {SKIPPED}
probe() {{ echo "$(ping -q -n -i 0.2 -W 1 "$@" 2>&1)"; }}
both() {{
[ -n "$to" ] || return
probe -c 20 "$to" &
mtu=$(cat "/sys/class/net/$(ip -o route get "$to" 2>/dev/null | sed -n 's/.* dev \([^ ]*\).*/\1/p')/mtu" 2>/dev/null)
case $to in *:*) headers=48 ;; *) headers=28 ;; esac
if [ "${{mtu:-65536}}" -lt 65536 ]; then probe -c 10 -s $((mtu - headers)) "$to"; fi
wait
}}
"#
    );
    for address in addresses {
        let _ = writeln!(code, "({}; both) &", resolve(address));
    }
    (!addresses.is_empty()).then(|| command(Kind::Host, "ping", &(code + "wait")))
}
