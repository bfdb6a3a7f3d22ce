//! The state of a machine and its network, from the outputs of commands such as `ip address`,
//! `ping` and `iptables-save`.
//!
//! These outputs only make sense together with their commands, so they are recognised by the prompt
//! before them. `ringwright collect` writes such prompts, and so does a terminal from which a user
//! has copied.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::LazyLock;

use regex::Regex;

use super::firewall::Firewall;
use super::line::Place;
use super::tools::pattern;
use super::untrusted::safe_name;

/// The line that `ringwright collect` writes instead of the output of a command that it had to
/// stop.
const TIMED_OUT: &str = "# no answer in time";

/// The payload in bytes above which a ping counts as long.
const SHORT_PING_MAX: u32 = 500;

/// A network interface, as `ip address` shows it.
#[derive(Clone, Debug)]
pub struct Interface {
    /// Its name.
    pub name: String,
    /// True unless it was switched off.
    pub is_up: bool,
    /// True unless its cable or the device at the other end is missing.
    pub has_carrier: bool,
    /// Its MTU in bytes.
    pub mtu: u32,
    /// Its addresses.
    pub addresses: Vec<IpAddr>,
    /// Its first line.
    pub place: Place,
}

/// The result of one run of `ping`.
#[derive(Clone, Copy, Debug)]
pub struct Ping {
    /// The address that was pinged.
    pub to: IpAddr,
    /// True if the packets were long, to test the MTU.
    pub is_long: bool,
    /// The number of requests.
    pub sent: u32,
    /// The number of replies.
    pub received: u32,
    /// The line with these numbers.
    pub place: Place,
}

/// What commands on a host have shown about it.
#[derive(Clone, Debug, Default)]
pub struct HostState {
    /// All its interfaces; empty if they weren't listed.
    pub interfaces: Vec<Interface>,
    /// The addresses to which the host resolves each name. The list is empty if the name is unknown
    /// to it.
    pub resolved: BTreeMap<String, (Vec<IpAddr>, Place)>,
    /// The names and addresses to which the host has no route.
    pub unroutable: BTreeMap<String, Place>,
    /// Its pings.
    pub pings: Vec<Ping>,
    /// Its packet filter.
    pub firewall: Firewall,
    /// The number of its key. Hosts with the same key have the same number.
    pub key: Option<(u32, Place)>,
    /// The heading of a list of processes that would include the daemon.
    pub processes: Option<Place>,
    /// The state of the daemon's process, as the first letter that `ps` prints for it.
    pub daemon: Option<(char, Place)>,
    /// The heading of a list of processes that would include Pacemaker, and doesn't.
    pub lacks_pacemaker: Option<Place>,
    /// True if `corosync-qdevice-tool` shows a connection to the quorum device's server.
    pub is_device_connected: bool,
    /// The line that shows that a tool got no answer from the daemon in time.
    pub tool_timeout: Option<Place>,
    /// The file systems that the cluster needs and that are full, by their mount points.
    pub full: BTreeMap<String, Place>,
    /// The target and the kind of the ping whose result comes next.
    next_ping: Option<(IpAddr, bool)>,
}

impl HostState {
    /// Returns the interface that has an address.
    pub fn interface_with(&self, address: IpAddr) -> Option<&Interface> {
        self.interfaces
            .iter()
            .find(|it| it.addresses.contains(&address))
    }

    /// Handles the prompt with a command.
    pub(crate) fn begin(&mut self, command: &str, place: Place) {
        match command.split_whitespace().collect::<Vec<_>>()[..] {
            // `getent` prints nothing for an unknown name.
            ["getent", "ahosts" | "hosts", name] => {
                _ = self.resolved.insert(name.to_owned(), (Vec::new(), place));
            }
            ["ip", "a" | "addr" | "address"] | ["ip", "a" | "addr" | "address", "show"] => {
                self.interfaces.clear();
            }
            _ => {}
        }
    }

    /// Handles a line of the output of a command.
    pub(crate) fn read(&mut self, command: &str, place: Place, line: &str) {
        let words: Vec<&str> = line.split_whitespace().collect();
        match command.split_whitespace().collect::<Vec<_>>()[..] {
            ["ip", "a" | "addr" | "address"] | ["ip", "a" | "addr" | "address", "show"] => {
                self.read_interface(place, &words);
            }
            ["ip", "route", "get", to] if line.starts_with("RTNETLINK answers") => {
                _ = self.unroutable.insert(to.to_owned(), place);
            }
            ["getent", "ahosts" | "hosts", name] => {
                let address = words.first().and_then(|it| it.parse().ok());
                if let Some(((addresses, _), address)) = self.resolved.get_mut(name).zip(address)
                    && !addresses.contains(&address)
                {
                    addresses.push(address);
                }
            }
            ["ping", ..] => self.read_ping(place, line),
            ["iptables-save", ..] => self.firewall.read_iptables("ip", place, line),
            ["ip6tables-save", ..] => self.firewall.read_iptables("ip6", place, line),
            ["nft", "list", "ruleset"] => self.firewall.read_nft(place, line),
            ["compare", "keys"] => {
                self.key = self
                    .key
                    .or(words.last().and_then(|it| Some((it.parse().ok()?, place))));
            }
            ["ps", "-C", names, ..] if names.starts_with("corosync,ringwrightd") => match words[..]
            {
                ["PID", "STAT", ..] => {
                    self.processes = Some(place);
                    self.lacks_pacemaker = names.contains("pacemakerd").then_some(place);
                }
                [_, state, .., "pacemakerd"] if !state.starts_with('Z') => {
                    self.lacks_pacemaker = None;
                }
                // A zombie has ended, and only waits for its parent.
                [_, state, .., "corosync" | "ringwrightd"] if !state.starts_with('Z') => {
                    self.daemon = state.chars().next().zip(Some(place));
                }
                _ => {}
            },
            ["corosync-qdevice-tool", ..] if words.first() == Some(&"State:") => {
                self.is_device_connected = words[1..] == ["Connected"];
            }
            ["df", "-P", ..] => {
                if let [_, _, _, "0", "100%", mount] = words[..] {
                    self.full.insert(mount.to_owned(), place);
                }
            }
            ["corosync-quorumtool", ..] | ["ringwright", "quorum"] if line == TIMED_OUT => {
                self.tool_timeout = Some(place);
            }
            _ => {}
        }
    }

    fn read_interface(&mut self, place: Place, words: &[&str]) {
        match words {
            [_, name, flags, "mtu", mtu, ..] if flags.starts_with('<') => {
                let has = |flag: &str| flags.split(['<', ',', '>']).any(|it| it == flag);
                self.interfaces.push(Interface {
                    name: safe_name(name.split(['@', ':']).next().unwrap_or_default()),
                    is_up: has("UP"),
                    has_carrier: !has("NO-CARRIER"),
                    mtu: mtu.parse().unwrap_or(0),
                    addresses: Vec::new(),
                    place,
                });
            }
            ["inet" | "inet6", address, ..] => {
                if let Some(interface) = self.interfaces.last_mut() {
                    interface.addresses.extend(
                        address
                            .split('/')
                            .next()
                            .and_then(|it| it.parse::<IpAddr>().ok()),
                    );
                }
            }
            _ => {}
        }
    }

    fn read_ping(&mut self, place: Place, line: &str) {
        static START: LazyLock<Regex> =
            LazyLock::new(|| pattern(r"^PING [^\s(]+ ?\(([^)]+)\) (\d+)"));
        static END: LazyLock<Regex> =
            LazyLock::new(|| pattern(r"^(\d{1,6}) packets transmitted, (\d{1,6}) "));
        if let Some(found) = START.captures(line) {
            let is_long = found[2]
                .parse()
                .is_ok_and(|size: u32| size > SHORT_PING_MAX);
            self.next_ping = found[1].parse().ok().zip(Some(is_long));
        } else if let Some(found) = END.captures(line)
            && let (Some((to, is_long)), Ok(sent), Ok(received)) =
                (self.next_ping.take(), found[1].parse(), found[2].parse())
            && received <= sent
        {
            self.pings.push(Ping {
                to,
                is_long,
                sent,
                received,
                place,
            });
        }
    }
}
