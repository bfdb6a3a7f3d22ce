//! Chooses the route that determines the interface and prefix length of a floating address.
//!
//! `place` calls this with the routes that it has read from the kernel. This module makes no system
//! calls.

use std::net::IpAddr;

use crate::linux::interfaces::same_network;

/// A connected route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Route {
    pub(crate) network: IpAddr,
    /// The length of the network's prefix.
    pub(crate) prefix_len: u8,
    /// The index of the interface.
    pub(crate) link: u32,
    /// The source address of packets that take this route.
    pub(crate) source: Option<IpAddr>,
}

/// Returns the route to `ip` with the longest prefix, limited to `prefix_len` and to the interface
/// `link` if they are given. Of equal routes the last one wins, as with IPaddr2. Default routes and
/// routes to single hosts are ignored, because they don't tell the prefix.
pub(crate) fn best(
    routes: &[Route],
    ip: IpAddr,
    prefix_len: Option<u8>,
    link: Option<u32>,
) -> Option<Route> {
    let host = if ip.is_ipv4() { 32 } else { 128 };
    let fits = |route: &&Route| {
        (1..host).contains(&route.prefix_len)
            && prefix_len.is_none_or(|len| route.prefix_len <= len)
            && link.is_none_or(|link| route.link == link)
            && same_network(route.network, ip, route.prefix_len)
    };
    let fitting = routes.iter().filter(fits);
    fitting.max_by_key(|route| route.prefix_len).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn route(network: &str, prefix_len: u8, link: u32) -> Route {
        Route {
            network: network.parse().unwrap(),
            prefix_len,
            link,
            source: None,
        }
    }

    fn found(ip: &str, prefix_len: Option<u8>, link: Option<u32>) -> Option<(u8, u32)> {
        let routes = [
            route("0.0.0.0", 0, 1),
            route("10.0.0.0", 8, 2),
            route("10.1.0.0", 16, 3),
            route("10.1.0.0", 16, 4),
            route("10.1.2.3", 32, 5),
            route("fd00::", 64, 6),
        ];
        best(&routes, ip.parse().unwrap(), prefix_len, link).map(|r| (r.prefix_len, r.link))
    }

    #[test]
    fn the_last_route_with_the_longest_prefix_wins() {
        assert_eq!(found("10.1.2.3", None, None), Some((16, 4)));
        assert_eq!(found("10.2.2.3", None, None), Some((8, 2)));
        assert_eq!(found("fd00::9", None, None), Some((64, 6)));
    }

    #[test]
    fn default_routes_are_ignored() {
        assert_eq!(found("192.168.56.56", None, None), None);
    }

    #[test]
    fn parameters_limit_the_routes() {
        assert_eq!(found("10.1.2.3", Some(12), None), Some((8, 2)));
        assert_eq!(found("10.1.2.3", None, Some(3)), Some((16, 3)));
        assert_eq!(found("10.1.2.3", Some(24), Some(3)), Some((16, 3)));
        assert_eq!(found("10.1.2.3", None, Some(6)), None);
    }
}
