//! Reads the settings of a bundle, and generates the primitives for its containers, IP addresses
//! and connections.
//!
//! Their parameters must match Pacemaker's exactly, because a different digest would look like a
//! changed configuration and restart them.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::remote::{connection, ocf_primitive, operation};
use crate::cib::value::{is_true, leading_integer};
use crate::cib::{Bundle, Element, Primitive};

/// Directory on the hosts for container logs.
const LOGS: &str = "/var/log/pacemaker/bundles";
/// The path of the key that authenticates connections. It is the same on the host and in the
/// container.
const AUTH_KEY: &str = "/etc/pacemaker/authkey";
/// Default command in a container with a resource.
const REMOTE_DAEMON: &str = "/usr/sbin/pacemaker-remoted";
/// The port for connections.
const REMOTE_PORT: &str = "3121";
/// Maximum number of replicas.
const REPLICAS_MAX: i64 = 1_000;

/// A directory or file of the host that is mounted in the containers.
struct Mount {
    source: String,
    target: String,
    options: Option<String>,
    /// True if each replica mounts its own subdirectory of `source`.
    own: bool,
}

/// A bundle's settings.
pub(super) struct Layout<'b> {
    /// The bundle's id, with which the generated ids begin.
    prefix: &'b str,
    /// The container technology: `docker`, `podman` or `rkt`.
    agent: &'b str,
    image: &'b str,
    /// The network mode of the containers, such as `host`.
    network: Option<&'b str>,
    /// The command to run in each container.
    command: Option<&'b str>,
    /// Additional options for starting a container.
    options: Option<&'b str>,
    /// The port of the connection to the resource inside.
    control_port: Option<&'b str>,
    /// The IP address of the first replica. The others count up from it.
    first_ip: Option<&'b str>,
    /// The host's interface for these addresses.
    interface: Option<&'b str>,
    /// The prefix length of these addresses.
    netmask: Option<&'b str>,
    /// True if each container gets the names and addresses of all replicas in its hosts file.
    add_host: bool,
    mounts: Vec<Mount>,
    /// The port mappings, each as the port on the host and the port in the container.
    ports: Vec<(String, String)>,
    /// The number of containers.
    pub(super) replicas: u32,
    /// The most containers on one host.
    pub(super) per_host: i32,
    /// The number of inner instances to promote.
    pub(super) promoted_max: u32,
    /// True if the bundle has a resource inside, and a port or addresses by which to reach it.
    pub(super) filled: bool,
}

impl<'b> Layout<'b> {
    pub(super) fn new(bundle: &'b Bundle) -> Self {
        let container = &bundle.container.attrs;
        let number = |names: &[&str]| {
            let text = names.iter().find_map(|name| container.get(name));
            text.map(|text| leading_integer(text).clamp(0, REPLICAS_MAX))
        };
        let small = |count: i64| u32::try_from(count).unwrap_or(0);
        let net = |name: &str| {
            bundle
                .network
                .as_ref()
                .and_then(|network| network.attrs.get(name))
        };
        let promoted = number(&["promoted-max", "masters"]).unwrap_or(0);
        let replicas = number(&["replicas"]).filter(|count| *count > 0);
        let per_host = number(&["replicas-per-host"]).filter(|count| *count > 0);
        let (control_port, first_ip) = (net("control-port"), net("ip-range-start"));
        let mut layout = Self {
            prefix: bundle.attrs.id(),
            agent: &bundle.container.name,
            image: container.get("image").unwrap_or(""),
            network: container.get("network"),
            command: container.get("run-command"),
            options: container.get("options"),
            control_port,
            first_ip,
            interface: net("host-interface"),
            netmask: net("host-netmask"),
            add_host: net("add-host").is_none_or(|value| is_true(Some(value))),
            mounts: Vec::new(),
            ports: Vec::new(),
            replicas: small(replicas.unwrap_or(promoted.max(1))),
            per_host: i32::try_from(per_host.unwrap_or(1)).unwrap_or(1),
            promoted_max: small(promoted),
            filled: bundle.primitive.is_some() && (control_port.is_some() || first_ip.is_some()),
        };
        // Without addresses, the port can only be used once per host.
        if first_ip.is_none() {
            layout.per_host = 1;
        }
        layout.read_mappings(bundle);
        layout
    }

    fn read_mappings(&mut self, bundle: &Bundle) {
        let ports = bundle
            .network
            .iter()
            .flat_map(|network| network.named("port-mapping"));
        for port in ports {
            let get = |name: &str| port.attrs.get(name).map(ToString::to_string);
            let outside = get("port").or_else(|| get("range"));
            if let Some(outside) = outside {
                let inside = get("internal-port").unwrap_or_else(|| outside.clone());
                self.ports.push((outside, inside));
            }
        }
        for mount in bundle
            .storage
            .iter()
            .flat_map(|storage| storage.named("storage-mapping"))
        {
            self.mounts.extend(read_mount(mount));
        }
        if !self.filled {
            return;
        }
        self.mounts.push(Mount {
            source: AUTH_KEY.to_string(),
            target: AUTH_KEY.to_string(),
            options: None,
            own: false,
        });
        self.mounts.push(Mount {
            source: LOGS.to_string(),
            target: "/var/log".to_string(),
            options: None,
            own: true,
        });
        let port = self.control_port.unwrap_or(REMOTE_PORT).to_string();
        self.ports.push((port.clone(), port));
    }

    /// Returns the address of a replica.
    pub(super) fn ip(&self, number: u32) -> Option<String> {
        let mut parts: Vec<u32> = Vec::new();
        for part in self.first_ip?.split('.') {
            parts.push(part.parse().ok()?);
        }
        let [first, second, mut third, mut fourth] = parts[..] else {
            return None;
        };
        for _ in 0..number {
            // Skip the broadcast address and the network's own address.
            if fourth > 253 {
                third += 1;
                fourth = 1;
            } else {
                fourth += 1;
            }
        }
        Some(format!("{first}.{second}.{third}.{fourth}"))
    }

    fn host_options(&self) -> String {
        let entry = |number: u32| {
            let ip = self.ip(number).filter(|_| self.add_host)?;
            let host = format!("{}-{number}", self.prefix);
            Some(match self.agent {
                "rkt" => format!(" --hosts-entry={ip}={host}"),
                _ => format!(" --add-host={host}:{ip}"),
            })
        };
        (0..self.replicas).filter_map(entry).collect()
    }

    /// Returns the container's run options as one text, with a space before each word.
    fn run_options(&self, number: u32) -> String {
        let prefix = self.prefix;
        let rkt = self.agent == "rkt";
        let env = if rkt { "--environment=" } else { "-e " };
        let mut words: Vec<String> = Vec::new();
        if self.agent == "docker" {
            words.push("--restart=no".to_string());
        }
        if self.first_ip.is_some() {
            let host = if rkt { "--hostname=" } else { "-h " };
            words.push(format!("{host}{prefix}-{number}"));
        }
        words.push(format!("{env}PCMK_stderr=1"));
        words.extend(self.network.map(|network| format!("--net={network}")));
        let port = self.control_port.unwrap_or(REMOTE_PORT);
        words.push(format!("{env}PCMK_remote_port={port}"));
        let mounts = self.mounts.iter().enumerate();
        words.extend(mounts.map(|(volume, mount)| {
            let source = mount.source_of(prefix, number);
            mount.option(&source, rkt.then_some(volume))
        }));
        let ip = self.ip(number);
        for (outside, inside) in &self.ports {
            let at = ip.as_ref().map_or(String::new(), |ip| format!("{ip}:"));
            if rkt {
                words.push(format!("--port={inside}:{at}{outside}"));
            } else if ip.is_some() || self.network != Some("host") {
                words.push(format!("-p {at}{outside}:{inside}"));
            }
        }
        words.extend(self.options.map(ToString::to_string));
        // Keep the space even if no hosts follow.
        words.push(self.host_options());
        let spaced: Vec<String> = words.iter().map(|word| format!(" {word}")).collect();
        spaced.concat()
    }

    pub(super) fn container(&self, number: u32) -> Primitive {
        let points: Vec<String> = self
            .mounts
            .iter()
            .filter(|mount| mount.own)
            .map(|mount| mount.source_of(self.prefix, number))
            .collect();
        let text = |text: &str| text.to_string();
        let mut params = alloc::vec![
            ("image", text(self.image)),
            ("allow_pull", text("true")),
            ("force_kill", text("false")),
            ("reuse", text("false")),
            ("run_opts", self.run_options(number)),
            ("mount_points", points.join(",")),
        ];
        let daemon = self.filled.then_some(REMOTE_DAEMON);
        if let Some(command) = self.command.or(daemon) {
            params.push(("run_cmd", text(command)));
        }
        params.push(("monitor_cmd", text("/bin/true")));
        let id = format!("{}-{}-{number}", self.prefix, self.agent);
        implicit_primitive(&id, self.agent, &params)
    }

    pub(super) fn address(&self, number: u32) -> Option<Primitive> {
        let ip = self.ip(number)?;
        let mut params = alloc::vec![("ip", ip.clone())];
        if let Some(interface) = self.interface {
            params.push(("nic", interface.to_string()));
        }
        params.push(("cidr_netmask", self.netmask.unwrap_or("32").to_string()));
        Some(implicit_primitive(
            &format!("{}-ip-{ip}", self.prefix),
            "IPaddr2",
            &params,
        ))
    }

    /// Returns the name of a replica's connection and node.
    pub(super) fn node(&self, number: u32) -> String {
        format!("{}-{number}", self.prefix)
    }

    pub(super) fn connection(&self, number: u32, container: &str) -> Primitive {
        let addr = self.ip(number).unwrap_or_else(|| "#uname".to_string());
        let port = self.control_port.unwrap_or(REMOTE_PORT).to_string();
        let meta = [
            ("internal_rsc", "true".to_string()),
            ("container", container.to_string()),
        ];
        connection(
            &self.node(number),
            &meta,
            &[("addr", addr), ("port", port)],
            None,
        )
    }
}

impl Mount {
    /// Returns the run option for this mount; the rkt agent numbers its volumes.
    fn option(&self, source: &str, volume: Option<usize>) -> String {
        let target = &self.target;
        let more = |mark: char| {
            let options = self.options.as_ref();
            options.map_or(String::new(), |options| format!("{mark}{options}"))
        };
        match volume {
            Some(number) => format!(
                "--volume vol{number},kind=host,source={source}{} --mount volume=vol{number},target={target}",
                more(',')
            ),
            None => format!("-v {source}:{target}{}", more(':')),
        }
    }

    fn source_of(&self, prefix: &str, number: u32) -> String {
        if self.own {
            format!("{}/{prefix}-{number}", self.source)
        } else {
            self.source.clone()
        }
    }
}

fn read_mount(element: &Element) -> Option<Mount> {
    let get = |name: &str| element.attrs.get(name).map(ToString::to_string);
    let own = get("source-dir").is_none();
    Some(Mount {
        source: get("source-dir").or_else(|| get("source-dir-root"))?,
        target: get("target-dir")?,
        options: get("options"),
        own,
    })
}

/// Creates a primitive with the agent `ocf:heartbeat:{agent}` and a monitor every 60 s.
fn implicit_primitive(id: &str, agent: &str, params: &[(&str, String)]) -> Primitive {
    let mut primitive = ocf_primitive(id, "heartbeat", agent, params);
    primitive
        .operations
        .push(operation(&[("name", "monitor"), ("interval", "60s")]));
    primitive
}
