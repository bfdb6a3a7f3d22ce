//! The names of agents, such as `ocf:heartbeat:IPaddr2`, and what ringwright knows about certain
//! agents.
//!
//! A name becomes part of a path and of a command line, so parsing rejects anything that could lead
//! outside the agents' directory.

use alloc::string::{String, ToString};
use core::fmt;
use core::str::FromStr;

/// The standard that an agent follows, which determines how it is called.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// The Open Cluster Framework's resource agent interface. Agents have a provider.
    Ocf,
    /// A systemd unit.
    Systemd,
    /// A Linux Standard Base init script.
    Lsb,
    /// A systemd unit or an init script, whichever exists on the host.
    Service,
    /// A fence agent.
    Stonith,
}

impl Class {
    const ALL: [Self; 5] = [
        Self::Ocf,
        Self::Systemd,
        Self::Lsb,
        Self::Service,
        Self::Stonith,
    ];

    /// Name in a resource's `class`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Ocf => "ocf",
            Self::Systemd => "systemd",
            Self::Lsb => "lsb",
            Self::Service => "service",
            Self::Stonith => "stonith",
        }
    }
}

/// An agent, written as `ocf:heartbeat:IPaddr2` or `systemd:nginx`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(into = "String", try_from = "String")
)]
pub struct Agent {
    /// The standard it follows.
    pub class: Class,
    /// Provider of an OCF agent, which is the script's directory. Empty for other classes.
    pub provider: String,
    /// Name of the script, unit or fence agent.
    pub kind: String,
}

impl Agent {
    /// The agent `ocf:PROVIDER:KIND`.
    #[must_use]
    pub fn ocf(provider: &str, kind: &str) -> Self {
        Self {
            class: Class::Ocf,
            provider: provider.to_string(),
            kind: kind.to_string(),
        }
    }

    /// Returns true for the floating IP address agent `ocf:heartbeat:IPaddr2`. ringwright
    /// implements this agent itself and holds the address on a lease, so the address disappears if
    /// the node dies. What any other agent has started may keep running.
    #[must_use]
    pub fn is_address(&self) -> bool {
        self.class == Class::Ocf && self.provider == "heartbeat" && self.kind == "IPaddr2"
    }

    /// Returns true for the health checks `ocf:ringwright:http` and `ocf:pacemaker:ping`. They
    /// start nothing, so they need no fencing.
    #[must_use]
    pub fn is_health_check(&self) -> bool {
        let name = (self.provider.as_str(), self.kind.as_str());
        self.class == Class::Ocf && matches!(name, ("ringwright", "http") | ("pacemaker", "ping"))
    }

    /// Returns true for well-known promotable agents that don't replicate without `notify=true`.
    #[must_use]
    pub fn needs_notifications(&self) -> bool {
        let known = [
            "drbd",
            "mariadb",
            "mysql",
            "ovndb-servers",
            "pgsql",
            "pgsqlms",
            "rabbitmq-server-ha",
            "redis",
        ];
        self.class == Class::Ocf && known.contains(&self.kind.as_str())
    }

    /// Returns true for a fence agent. Its resource describes a fence device, and isn't started on
    /// any node.
    #[must_use]
    pub fn is_device(&self) -> bool {
        self.class == Class::Stonith
    }

    /// Returns true unless this is a fence agent or a health check, which leave nothing running on
    /// a node.
    #[must_use]
    pub fn starts_something(&self) -> bool {
        !self.is_device() && !self.is_health_check()
    }
}

impl fmt::Display for Agent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.class.name())?;
        if self.class == Class::Ocf {
            write!(f, ":{}", self.provider)?;
        }
        write!(f, ":{}", self.kind)
    }
}

impl From<Agent> for String {
    fn from(agent: Agent) -> Self {
        agent.to_string()
    }
}

impl TryFrom<String> for Agent {
    type Error = AgentError;

    fn try_from(text: String) -> Result<Self, AgentError> {
        text.parse()
    }
}

/// Error for a text that doesn't name an agent.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AgentError {
    /// The first part is not a known class.
    UnknownClass(String),
    /// Wrong number of parts: OCF agents have three, others two.
    Parts {
        /// Number of parts for this class.
        expected: usize,
        /// Number of parts found.
        found: usize,
    },
    /// A part is empty or could escape the agents' directory. Names consist of letters, digits,
    /// `-`, `_`, `.`, `+` and `@` (for systemd units also `:` and `\`) and must not begin with `.`
    /// or `-`.
    Name(String),
    /// A resource refers to a missing template.
    NoTemplate(String),
}

impl fmt::Display for AgentError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownClass(class) => write!(
                f,
                "'{class}' is not an agent class: use ocf, systemd, lsb, service or stonith"
            ),
            Self::Parts { expected, found } => {
                write!(f, "expected {expected} parts between colons, found {found}")
            }
            Self::Name(name) if name.starts_with("external/") => write!(
                f,
                "'{name}' is a plugin of cluster-glue, which is not supported: use a fence agent, such as fence_ipmilan for external/ipmi"
            ),
            Self::Name(name) => write!(f, "'{name}' is not a valid agent name"),
            Self::NoTemplate(id) => write!(f, "template {id} does not exist"),
        }
    }
}

impl FromStr for Agent {
    type Err = AgentError;

    fn from_str(text: &str) -> Result<Self, AgentError> {
        let (name, rest) = text.split_once(':').unwrap_or((text, ""));
        let class = Class::ALL.into_iter().find(|class| class.name() == name);
        let class = class.ok_or_else(|| AgentError::UnknownClass(name.to_string()))?;
        let found = text.split(':').count();
        let (provider, kind) = match class {
            Class::Ocf if found == 3 => rest.split_once(':').unwrap_or_default(),
            // Unit names may contain colons.
            Class::Systemd if found > 1 => ("", rest),
            Class::Lsb | Class::Service | Class::Stonith if found == 2 => ("", rest),
            _ => {
                let expected = if class == Class::Ocf { 3 } else { 2 };
                return Err(AgentError::Parts { expected, found });
            }
        };
        if class == Class::Ocf {
            check_name(provider, class)?;
        }
        check_name(kind, class)?;
        Ok(Self {
            class,
            provider: provider.to_string(),
            kind: kind.to_string(),
        })
    }
}

/// Checks a name, which becomes part of a path and a program argument.
fn check_name(name: &str, class: Class) -> Result<(), AgentError> {
    let unit = class == Class::Systemd;
    let fits = |c: char| {
        c.is_ascii_alphanumeric() || "-_.+@".contains(c) || unit && (c == ':' || c == '\\')
    };
    let good = !name.is_empty() && !name.starts_with(['.', '-']) && name.chars().all(fits);
    good.then_some(())
        .ok_or_else(|| AgentError::Name(name.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    #[test]
    fn agents_round_trip() {
        for text in [
            "ocf:heartbeat:IPaddr2",
            "systemd:getty@tty1",
            "systemd:dev-disk-by\\x2did:a.device",
            "lsb:nginx",
            "service:nginx",
            "stonith:fence_ipmilan",
        ] {
            let agent: Agent = text.parse().unwrap();
            assert_eq!(agent.to_string(), text);
        }
        let address: Agent = "ocf:heartbeat:IPaddr2".parse().unwrap();
        assert!(address.is_address());
        assert_eq!(address, Agent::ocf("heartbeat", "IPaddr2"));
    }

    #[test]
    fn invalid_agent_names_are_refused() {
        let refusal = |text: &str| text.parse::<Agent>().unwrap_err().to_string();
        assert!(refusal("upstart:x").starts_with("'upstart' is not an agent class"));
        assert_eq!(
            refusal("ocf:IPaddr2"),
            "expected 3 parts between colons, found 2"
        );
        assert_eq!(
            refusal("lsb:a:b"),
            "expected 2 parts between colons, found 3"
        );
        assert_eq!(
            refusal("systemd"),
            "expected 2 parts between colons, found 1"
        );
        for text in [
            "ocf:heartbeat:../../x",
            "ocf::x",
            "ocf:..:x",
            "lsb:-x",
            "systemd:a b",
        ] {
            assert!(
                refusal(text).ends_with("is not a valid agent name"),
                "{text}"
            );
        }
    }
}
