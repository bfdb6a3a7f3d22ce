//! Parses and resolves the addresses of peers, which a program passes to
//! [`Builder::peers`](crate::Builder::peers) and `ReplicatedNode::add_peer`.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use ringwright_node::unstable::knet::PORT;
use ringwright_runtime::host;
use ringwright_runtime::platform::unbound;

/// Debian resolves a machine's own name to this loopback address, at which no peer can reach it.
const DEBIAN_OWN_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 0, 1, 1);

/// A host's name or IP address, and a UDP port: `app-0.app:7400`, `10.0.0.1:7400` or
/// `[fd00::1]:7400`. The default port is 5405.
///
/// An address is converted from a string, a [`SocketAddr`] or an [`IpAddr`]. The conversion never
/// fails: a malformed string is reported by the call that takes the address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address(String);

macro_rules! from {
    ($($source:ty),*) => {$(
        impl From<$source> for Address {
            fn from(source: $source) -> Self {
                Self(source.to_string())
            }
        }
    )*};
}

from!(
    &str, &String, String, SocketAddr, IpAddr, Ipv4Addr, Ipv6Addr
);

/// An [`Address`] that was parsed successfully.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ParsedAddress {
    /// An IP address and a port.
    Fixed(SocketAddr),
    /// A host name in lower case, and a port.
    Named(String, u16),
}

impl Address {
    /// Parses the address, or returns a message that says what is wrong with it.
    pub(crate) fn parse(&self) -> Result<ParsedAddress, String> {
        let text = self.0.trim();
        let fixed = text
            .parse()
            .or_else(|_| text.parse::<IpAddr>().map(|ip| SocketAddr::new(ip, PORT)));
        let (name, port) = text
            .split_once(':')
            .map_or((text, Ok(PORT)), |(name, port)| (name, port.parse()));
        // A name of only digits and dots is a mistyped IP address.
        let is_name = (1..=253).contains(&name.len())
            && name
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
            && !name
                .bytes()
                .all(|byte| byte.is_ascii_digit() || byte == b'.');
        match (fixed, port) {
            (Ok(mut fixed), _) if fixed.port() != 0 => {
                // An IPv4-mapped IPv6 address counts as IPv4, because the node's IPv6 socket is
                // IPv6-only.
                fixed.set_ip(fixed.ip().to_canonical());
                Ok(ParsedAddress::Fixed(fixed))
            }
            (Err(_), Ok(port)) if is_name && port != 0 => {
                Ok(ParsedAddress::Named(name.to_ascii_lowercase(), port))
            }
            _ if text.ends_with(":0") => Err(format!(
                "`{text}` has port 0, at which no peer can find a node: bind a socket first, list its address, and pass it to `Builder::socket`"
            )),
            _ => Err(format!(
                "`{text}` is not a valid address: write HOST:PORT, with a port above 0"
            )),
        }
    }

    /// Like [`Address::parse`], for the address at which other nodes reach node `id`. It also
    /// checks the id, and refuses wildcard and multicast addresses.
    pub(crate) fn of_peer(&self, id: u32) -> Result<ParsedAddress, String> {
        if id == 0 || id > u16::MAX.into() {
            return Err(format!("node id {id}: ids are 1 to 65535"));
        }
        match self.parse().map_err(|why| format!("node {id}: {why}"))? {
            ParsedAddress::Fixed(fixed)
                if fixed.ip().is_unspecified() || fixed.ip().is_multicast() =>
            {
                Err(format!(
                    "node {id}: {fixed} is not the address of a single host; to listen on all addresses, use `listen`"
                ))
            }
            place => Ok(place),
        }
    }
}

impl ParsedAddress {
    /// Fails if the two addresses have different IP versions, because a node has only one socket. A
    /// host name may resolve to both versions.
    pub(crate) fn check_same_ip_version(&self, other: &Self) -> Result<(), String> {
        match (self, other) {
            (Self::Fixed(one), Self::Fixed(other)) if one.is_ipv6() != other.is_ipv6() => Err(
                format!("{one} can't reach {other}: all nodes need the same version of IP"),
            ),
            _ => Ok(()),
        }
    }

    /// Resolves this node's own address. The best address to listen on comes first: an address of
    /// this machine, and IPv4 before IPv6.
    pub(crate) async fn resolve_own(&self) -> Vec<SocketAddr> {
        let is_local = |ip: IpAddr| {
            let any_port = SocketAddr::new(ip, 0).into();
            host::simulated().is_some()
                || unbound(ip).is_ok_and(|socket| socket.bind(&any_port).is_ok())
        };
        let mut found = self.resolve().await;
        if let Self::Named(..) = self {
            found.retain(|address| address.ip() != DEBIAN_OWN_ADDRESS);
            found.sort_by_key(|address| (!is_local(address.ip()), address.is_ipv6()));
        }
        found
    }

    /// Returns the socket addresses. The list is empty if the name doesn't resolve at the moment.
    pub(crate) async fn resolve(&self) -> Vec<SocketAddr> {
        match (self, host::simulated()) {
            (Self::Fixed(address), _) => vec![*address],
            (Self::Named(name, port), Some(host)) => host
                .resolve(name)
                .map(|ip| (ip, *port).into())
                .into_iter()
                .collect(),
            (Self::Named(name, port), None) => {
                let found = tokio::net::lookup_host((&**name, *port)).await;
                found.map(Iterator::collect).unwrap_or_default()
            }
        }
    }
}

impl fmt::Display for ParsedAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fixed(address) => address.fmt(f),
            Self::Named(name, port) => write!(f, "{name}:{port}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_in_all_usual_forms() {
        let read = |text: &str| {
            Address::from(text)
                .of_peer(1)
                .map(|address| address.to_string())
                .ok()
        };
        for (text, place) in [
            ("App-0.app:7400", "app-0.app:7400"),
            ("app", "app:5405"),
            ("10.0.0.1", "10.0.0.1:5405"),
            ("::ffff:10.0.0.1", "10.0.0.1:5405"),
            ("fd00::1", "[fd00::1]:5405"),
            ("[fd00::1]:7", "[fd00::1]:7"),
        ] {
            assert_eq!(read(text).as_deref(), Some(place));
        }
        for text in [
            "",
            "app:",
            "app:0",
            "app:70000",
            "10.0.0.256:1",
            "http://app:1",
            "0.0.0.0:7400",
            "a b",
        ] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
