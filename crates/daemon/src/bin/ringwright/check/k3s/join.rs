//! Checks a k3s server's option `server: https://ADDRESS:6443`, which names the existing server
//! through which it joins the cluster.

use std::iter::successors;
use std::net::IpAddr;

use ringwright_conf::Severity;

use super::Report;
use super::read::{Server, canonical_address};

/// The port on which k3s servers listen by default.
const PORT: &str = "6443";

/// The parsed value of `server:`.
struct Target {
    /// The URL's scheme in lower case, if it has one.
    scheme: Option<String>,
    /// The host's name, or its address in canonical form.
    host: String,
    /// The port, if the URL has one.
    port: Option<String>,
}

/// Checks that `server` can join the cluster through the host that its option `server:` names.
pub(super) fn check(server: &Server, servers: &[Server], floating: Option<&str>, report: Report) {
    let Some(target) = server.first("server").map(Target::parse) else {
        return;
    };
    let has_token = server
        .first("token")
        .or(server.first("token-file"))
        .is_some();
    if !has_token && !server.has_more {
        let text = "no `token`: the server can't join; copy it from the other servers";
        report(&server.name, Severity::Error, text.into());
    }
    let host = target.host.as_str();
    let is_loopback = host.parse::<IpAddr>().is_ok_and(|host| host.is_loopback());
    if server.has("node-ip", host) || host == "localhost" || is_loopback {
        let text = format!(
            "`server` points to the machine itself ({host}); write the address of a server that runs"
        );
        return report(&server.name, Severity::Error, text);
    }
    let other = find(servers, host);
    if floating != Some(host)
        && is_in_cycle(server, servers)
        && servers.iter().any(|other| other.is_enabled("cluster-init"))
    {
        let text = "`server` leads in a circle, and never to the server with `cluster-init`; write the address of that server";
        report(&server.name, Severity::Error, text.into());
    }
    let is_known = other.is_some() || floating == Some(host);
    if !is_known {
        check_unknown_host(server, servers, host, report);
    }
    let port = other
        .unwrap_or(server)
        .first("https-listen-port")
        .unwrap_or(PORT);
    // An unknown host may be a load balancer, which can listen on any port.
    let severity = if is_known {
        Severity::Error
    } else {
        Severity::Warning
    };
    if let Some((severity, text)) = target.url_error(port, severity) {
        report(&server.name, severity, text);
    }
}

/// Returns the server that has `host` as one of its addresses, or as its name.
fn find<'a>(servers: &'a [Server], host: &str) -> Option<&'a Server> {
    let names = [
        "node-ip",
        "node-external-ip",
        "advertise-address",
        "node-name",
    ];
    servers
        .iter()
        .find(|other| names.iter().any(|name| other.has(name, host)))
}

/// Returns true if following the `server:` options from this server leads back to it.
fn is_in_cycle(server: &Server, servers: &[Server]) -> bool {
    let next = |from: &&Server| {
        let url = from
            .first("server")
            .filter(|_| !from.is_enabled("cluster-init"))?;
        find(servers, &Target::parse(url).host)
    };
    let joined = successors(next(&server), next);
    joined
        .take(servers.len())
        .any(|other| std::ptr::eq(other, server))
}

/// Reports a host that is neither one of the servers nor named in their certificates.
fn check_unknown_host(server: &Server, servers: &[Server], host: &str, report: Report) {
    let is_in_front = servers.iter().any(|other| other.has("tls-san", host));
    let are_all_known =
        servers.len() > 1 && servers.iter().all(|other| other.first("node-ip").is_some());
    if is_in_front || !are_all_known {
        return;
    }
    let (severity, problem) = if host.parse::<IpAddr>().is_ok() {
        (
            Severity::Error,
            "is not the address of any of these servers",
        )
    } else {
        (
            Severity::Info,
            "is not named in these files, and names are not resolved",
        )
    };
    let text = format!(
        "`server`: {host} {problem}; write the `node-ip` of one, or pass the address in front of them with `--floating`"
    );
    report(&server.name, severity, text);
}

impl Target {
    fn parse(url: &str) -> Self {
        let (scheme, rest) = match url.split_once("://") {
            Some((scheme, rest)) => (Some(scheme.to_lowercase()), rest),
            None => (None, url),
        };
        let place = rest.split('/').next().unwrap_or(rest);
        let (host, port) = match place
            .strip_prefix('[')
            .and_then(|rest| rest.split_once(']'))
        {
            Some((host, port)) => (host, port.strip_prefix(':')),
            None if place.parse::<IpAddr>().is_ok() => (place, None),
            None => match place.rsplit_once(':') {
                Some((host, port)) => (host, Some(port)),
                None => (place, None),
            },
        };
        let port = port.filter(|port| !port.is_empty()).map(str::to_owned);
        Self {
            scheme,
            host: canonical_address(host),
            port,
        }
    }

    /// Returns a finding if the URL doesn't use https, or names another port than `listens`. A
    /// wrong port is reported with `severity`.
    fn url_error(&self, listens: &str, severity: Severity) -> Option<(Severity, String)> {
        let host = if self.host.contains(':') {
            format!("[{}]", self.host)
        } else {
            self.host.clone()
        };
        let remedy = format!("write `https://{host}:{listens}`");
        if self.scheme.as_deref() != Some("https") {
            return Some((
                Severity::Error,
                format!("`server` has to begin with `https://`; {remedy}"),
            ));
        }
        let port = match self.port.as_deref() {
            Some(port) if port == listens => return None,
            Some(port) => format!("port {port}"),
            None => "no port, which means 443".to_owned(),
        };
        Some((
            severity,
            format!("`server` has {port}, but k3s listens on {listens}; {remedy}"),
        ))
    }
}
