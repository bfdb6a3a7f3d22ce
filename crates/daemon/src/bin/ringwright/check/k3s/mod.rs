//! `ringwright check --k3s`: checks the options of all k3s servers together, for errors that keep a
//! server from joining without any message in its log.
//!
//! The most common one: a server without `node-ip` advertises the address of its default route,
//! which is the same on every `VirtualBox` guest (10.0.2.15). The next server then looks for its
//! leader at its own address.
//!
//! Source: k3s v1.18 to v1.30.

mod join;
mod read;
mod shared;

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::IpAddr;
use std::path::PathBuf;
use std::process::ExitCode;

use ringwright_conf::Severity;
use ringwright_conf::term::{Outcome, counted};

use read::{Server, canonical_address, servers};
use ringwright_conf::term::colour;

/// Minimum number of servers for a datastore that survives the loss of one.
const SERVERS_MIN: usize = 3;

/// The address of the first interface of every `VirtualBox` guest.
const NAT_ADDRESS: &str = "10.0.2.15";

/// One problem in the options of a server.
#[derive(Debug)]
struct Finding {
    /// The name of the server's file, or of several files.
    server: String,
    /// How serious the problem is.
    severity: Severity,
    /// The problem and its remedy.
    text: String,
}

/// The callback with which a check reports a finding: the server's name, a severity and a message.
type Report<'a> = &'a mut dyn FnMut(&str, Severity, String);

/// Checks the files of all servers, and prints a line per finding. `floating` is the address in
/// front of the servers.
pub(crate) fn k3s(files: &[PathBuf], floating: Option<&str>) -> Outcome {
    let servers = servers(files)?;
    let found = check(&servers, floating.map(canonical_address).as_deref());
    let mut out = anstream::stdout().lock();
    show(&mut out, &found, servers.len())?;
    let has_errors = found
        .iter()
        .any(|finding| finding.severity == Severity::Error);
    Ok(ExitCode::from(u8::from(has_errors)))
}

fn show(out: &mut dyn Write, found: &[Finding], servers: usize) -> io::Result<()> {
    for finding in found {
        let colour = colour(finding.severity);
        writeln!(
            out,
            "{}: {colour}{}{colour:#}: {}",
            finding.server, finding.severity, finding.text
        )?;
    }
    match found.len() {
        0 => writeln!(out, "nothing found in {}", counted(servers, "server")),
        count => writeln!(
            out,
            "{} in {}",
            counted(count, "finding"),
            counted(servers, "server")
        ),
    }
}

/// Runs all checks, and returns the findings with errors first.
fn check(servers: &[Server], floating: Option<&str>) -> Vec<Finding> {
    let mut found = Vec::new();
    let mut report = |server: &str, severity, text: String| {
        found.push(Finding {
            server: server.to_owned(),
            severity,
            text,
        });
    };
    let mut owners: BTreeMap<String, &str> = BTreeMap::new();
    for server in servers {
        own_address(server, floating, &mut owners, &mut report);
        own_name(server, &mut owners, &mut report);
        check_certificate(server, floating, &mut report);
        join::check(server, servers, floating, &mut report);
    }
    check_cluster(servers, &mut report);
    shared::check(servers, &mut report);
    found.sort_by_key(|finding| finding.severity);
    found
}

/// Checks the address at which other servers reach this one. `owners` records which server uses
/// each address, to find duplicates.
fn own_address<'a>(
    server: &'a Server,
    floating: Option<&str>,
    owners: &mut BTreeMap<String, &'a str>,
    report: Report,
) {
    let name = &server.name;
    if server.first("node-ip").is_none() {
        let text = "no `node-ip`: the server advertises the address of its default route, on VirtualBox 10.0.2.15 on every machine, and \
                    the next one hangs silently; write `node-ip` with an address that the other servers reach";
        return report(name, Severity::Error, text.into());
    }
    for own in server.all("node-ip") {
        if floating == Some(own) {
            let text = format!(
                "`node-ip` is the floating address {own}, which moves away; write the machine's own"
            );
            report(name, Severity::Error, text);
        } else if own.parse::<IpAddr>().is_err() {
            report(
                name,
                Severity::Error,
                format!("`node-ip` {own} is not an IP address"),
            );
        } else if own == NAT_ADDRESS {
            let text = format!(
                "`node-ip` {own} is VirtualBox's NAT address, which no other machine reaches; write that of the shared network"
            );
            report(name, Severity::Error, text);
        } else if let Some(other) = owners.insert(format!("node-ip {own}"), name) {
            let text = format!("`node-ip` {own} is also that of {other}; write the machine's own");
            report(name, Severity::Error, text);
        }
    }
    if let Some(floating) = floating.filter(|floating| server.has("advertise-address", floating)) {
        let text = format!(
            "`advertise-address` is the floating address {floating}: pods and agents no longer find each server; remove it"
        );
        report(name, Severity::Warning, text);
    }
    if server.first("flannel-iface").is_none() && server.first("flannel-backend") != Some("none") {
        let text = "no `flannel-iface`: pods talk over the interface of the default route; write the one that has the `node-ip`";
        report(name, Severity::Warning, text.into());
    }
}

/// Checks that a server's name is unique.
fn own_name<'a>(server: &'a Server, owners: &mut BTreeMap<String, &'a str>, report: Report) {
    let Some(own) = server
        .first("node-name")
        .filter(|_| !server.is_enabled("with-node-id"))
    else {
        return;
    };
    if let Some(other) = owners.insert(format!("node-name {}", own.to_lowercase()), &server.name) {
        let text = format!("`node-name` {own} is also that of {other}; each server needs its own");
        report(&server.name, Severity::Error, text);
    }
}

/// Checks that clients accept the server's certificate at the floating address.
fn check_certificate(server: &Server, floating: Option<&str>, report: Report) {
    match floating {
        Some(floating) if !server.has("tls-san", floating) => {
            let text = format!(
                "`tls-san` lacks the floating address: clients refuse the certificate at {floating}; add it"
            );
            report(&server.name, Severity::Error, text);
        }
        None if server.all("tls-san").is_empty() => {
            let text = "no `tls-san`: with a floating address in front, add it here (`--floating` checks it)";
            report(&server.name, Severity::Info, text.into());
        }
        _ => {}
    }
}

/// Checks the number of servers, and that one of them starts the cluster.
fn check_cluster(servers: &[Server], report: Report) {
    let [first, .., last] = servers else { return };
    let has = |server: &Server, key| server.first(key).is_some();
    let has_datastore = servers
        .iter()
        .any(|server| has(server, "datastore-endpoint"));
    if servers.len() < SERVERS_MIN && !has_datastore {
        let text = "two servers: the datastore stops when either is lost; add a third, or use one";
        report(&last.name, Severity::Error, text.into());
    }
    let mut founders = servers
        .iter()
        .filter(|server| server.is_enabled("cluster-init"));
    let has_founder = founders.next().is_some();
    for server in founders {
        let text =
            "`cluster-init` on a second server starts a second cluster; write `server:` instead";
        report(&server.name, Severity::Error, text.into());
    }
    let mut alone = servers.iter().filter(|server| {
        !(server.has_more
            || server.is_enabled("cluster-init")
            || has(server, "server")
            || has(server, "datastore-endpoint"))
    });
    if !has_founder && !has_datastore && !servers.iter().any(|server| server.has_more) {
        if let Some(server) = alone.next() {
            let text = "no server has `cluster-init` or a datastore: the other servers can't join; write `cluster-init: true` here";
            report(&server.name, Severity::Error, text.into());
        } else {
            let text = "all servers join another: none starts a new cluster; write `cluster-init: true` on one, instead of `server:`";
            report(&first.name, Severity::Warning, text.into());
        }
    }
    for server in alone {
        let text = "neither `server` nor `cluster-init`: it doesn't join the cluster; write `server:` with the address of another server";
        report(&server.name, Severity::Error, text.into());
    }
}

#[cfg(test)]
mod tests {
    use yaml_rust2::YamlLoader;

    use super::*;

    fn errors(files: &[&str], floating: Option<&str>) -> Vec<String> {
        let server = |(number, text): (usize, &&str)| {
            let read = YamlLoader::load_from_str(text).unwrap();
            Server::of_yaml(format!("{}", number + 1), read.first()).unwrap()
        };
        let servers: Vec<Server> = files.iter().enumerate().map(server).collect();
        let found = check(&servers, floating).into_iter();
        found
            .filter(|finding| finding.severity == Severity::Error)
            .map(|finding| format!("{}: {}", finding.server, finding.text))
            .collect()
    }

    const ONE: &str = "cluster-init: true\ntoken: x\nnode-ip: 192.168.56.2\nflannel-iface: eth1\ntls-san: [192.168.56.56]\n";
    const TWO: &str = "server: https://192.168.56.2:6443\ntoken: x\nnode-ip: 192.168.56.3\nflannel-iface: eth1\ntls-san: 192.168.56.56\n";
    const THREE: &str = "server: https://192.168.56.2:6443\ntoken: x\nnode-ip: 192.168.56.4\n\
                         flannel-iface: eth1\ntls-san:\n- a\n- 192.168.56.56\n";

    #[test]
    fn correct_servers_have_no_errors() {
        assert!(errors(&[ONE, TWO, THREE], Some("192.168.56.56")).is_empty());
        assert!(errors(&[ONE], None).is_empty());
    }

    #[test]
    fn each_error_is_reported() {
        let floating = Some("192.168.56.56");
        for (files, wanted) in [
            (
                [
                    ONE,
                    "server: https://192.168.56.2:6443\ntls-san: 192.168.56.56\ntoken: x",
                    THREE,
                ],
                "2: no `node-ip`",
            ),
            (
                [ONE, &TWO.replace("56.3", "56.2"), THREE],
                "2: `node-ip` 192.168.56.2 is also that of 1",
            ),
            (
                [
                    ONE,
                    &TWO.replace("node-ip: 192.168.56.3", "node-ip: 192.168.56.56"),
                    THREE,
                ],
                "2: `node-ip` is the floating address",
            ),
            (
                [ONE, &TWO.replace("//192.168.56.2", "//192.168.56.3"), THREE],
                "2: `server` points to the machine itself",
            ),
            (
                [ONE, TWO, &THREE.replace("- 192.168.56.56\n", "")],
                "3: `tls-san` lacks the floating address",
            ),
            (
                [ONE, &TWO.replace("192.168.56.3", "10.0.2.15"), THREE],
                "2: `node-ip` 10.0.2.15 is VirtualBox's",
            ),
            (
                [ONE, &TWO.replace("56.3", "56.300"), THREE],
                "2: `node-ip` 192.168.56.300 is not an IP",
            ),
            (
                [
                    ONE,
                    &TWO.replace("56.2", "56.4"),
                    &THREE.replace("56.2", "56.3"),
                ],
                "2: `server` leads in a circle",
            ),
            (
                [ONE, ONE, THREE],
                "2: `node-ip` 192.168.56.2 is also that of 1",
            ),
            (
                [ONE, TWO, &THREE.replace("token: x", "token: y")],
                "3: `token` differs from that of the other",
            ),
        ] {
            let found = errors(&files, floating);
            assert!(
                found.iter().any(|text| text.starts_with(wanted)),
                "{wanted}: {found:?}"
            );
        }
        assert!(errors(&[ONE, TWO], floating)[0].starts_with("2: two servers"));
        let datastore = |text: &str| format!("{text}datastore-endpoint: postgres://db\n");
        assert!(errors(&[&datastore(ONE), &datastore(TWO)], floating).is_empty());
    }

    #[test]
    fn join_errors_are_reported() {
        let joins = |url: &str| TWO.replace("https://192.168.56.2:6443", url);
        for (second, wanted) in [
            (
                joins("https://192.168.56.9:6443"),
                "2: `server`: 192.168.56.9 is not the address of any",
            ),
            (
                joins("http://192.168.56.2:6443"),
                "2: `server` has to begin with `https://`",
            ),
            (
                joins("192.168.56.2:6443"),
                "2: `server` has to begin with `https://`",
            ),
            (joins("https://192.168.56.2"), "2: `server` has no port"),
            (joins("https://192.168.56.56/"), "2: `server` has no port"),
            (
                joins("https://192.168.56.2:6444"),
                "2: `server` has port 6444",
            ),
            (
                joins("https://localhost:6443"),
                "2: `server` points to the machine itself",
            ),
            (TWO.replace("token: x", ""), "2: no `token`"),
            (
                TWO.replace("server:", "# "),
                "2: neither `server` nor `cluster-init`",
            ),
        ] {
            let found = errors(&[ONE, &second, THREE], Some("192.168.56.56"));
            assert_eq!(found.len(), 1, "{found:?}");
            assert!(found[0].starts_with(wanted), "{wanted}: {found:?}");
        }
        for url in ["https://192.168.56.56:6443", "https://192.168.56.4:6443/"] {
            assert!(errors(&[ONE, &joins(url), THREE], None).is_empty());
        }
        let found = errors(&[&ONE.replace("cluster-init: true", ""), TWO, THREE], None);
        assert!(
            found[0].starts_with("1: no server has `cluster-init`"),
            "{found:?}"
        );
        let found = errors(
            &[
                &format!("{ONE}node-name: web"),
                &format!("{TWO}node-name: Web"),
                THREE,
            ],
            None,
        );
        assert!(
            found[0].starts_with("2: `node-name` Web is also that of 1"),
            "{found:?}"
        );
    }

    #[test]
    fn the_server_that_differs_is_reported() {
        let other = TWO.replace("token: x", "token: y");
        assert_eq!(
            errors(&[ONE, &other, THREE], None),
            ["2: `token` differs from that of the other servers; copy theirs"]
        );
        let third = THREE.replace("token: x", "token: z");
        assert_eq!(
            errors(&[ONE, &other, &third], None),
            ["1, 2, 3: `token` differs between the servers; use one value on all"]
        );
        let full = TWO.replace("token: x", "token: K10ab::server:x");
        assert!(errors(&[ONE, &full, THREE], None).is_empty());
        let (one, two) = (
            format!("{ONE}cluster-cidr: 10.50.0.0/16"),
            format!("{TWO}cluster-cidr: 10.50.0.0/16"),
        );
        assert_eq!(
            errors(&[&one, &two, THREE], None),
            [
                "3: `cluster-cidr` is 10.42.0.0/16, but 10.50.0.0/16 on the other servers; write the same on all"
            ]
        );
        assert!(
            errors(
                &[&format!("{ONE}cluster-cidr: 10.42.0.0/16"), TWO, THREE],
                None
            )
            .is_empty()
        );
    }
}
