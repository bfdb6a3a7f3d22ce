//! Reads the output of `iptables-save` and `nft list ruleset`, and finds out whether the rules drop
//! the cluster's packets.
//!
//! Both languages have many more matches than this module knows. It therefore only reports a drop
//! if no rule that it doesn't understand could have accepted the packet before.

use std::net::IpAddr;
use std::sync::LazyLock;

use regex::Regex;

use super::line::Place;
use super::tools::pattern;

/// The maximum number of rules that are tried for one packet. Chains that jump to each other would
/// otherwise never end.
const STEPS_MAX: usize = 20_000;

/// The maximum number of nested jumps; the kernel allows 16.
const JUMPS_MAX: usize = 16;

/// A UDP packet between two nodes, as one of them sees it.
#[derive(Clone, Copy, Debug)]
pub struct Packet<'a> {
    /// The sender's address.
    pub from: IpAddr,
    /// The receiver's address.
    pub to: IpAddr,
    /// The receiver's port.
    pub port: u16,
    /// True if the node whose rules are asked receives the packet; false if it sends it.
    pub is_incoming: bool,
    /// The interface through which the packet enters or leaves, if it is known.
    pub interface: Option<&'a str>,
    /// True if both nodes send from the port on which they listen, as knet does. Connection
    /// tracking then takes each node's packets for replies to the other's. With `udp` and `udpu`,
    /// every packet is a new connection from an arbitrary port.
    pub is_symmetric: bool,
    /// The length of the IP packet in bytes.
    pub length: u32,
}

/// The rule or policy that drops a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dropped {
    /// The line with the rule or policy.
    pub place: Place,
    /// True if the rule only drops a random share of the packets.
    pub is_random: bool,
}

/// What a condition of a rule looks at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Field {
    /// The sender's address.
    Source,
    /// The receiver's address.
    Destination,
    /// The protocol above IP.
    Protocol,
    /// The sender's port.
    SourcePort,
    /// The receiver's port.
    DestinationPort,
    /// The interface through which a packet enters or leaves.
    Interface,
    /// The state of the connection.
    State,
    /// The packet's length.
    Length,
    /// Something that this module doesn't know.
    Unknown,
}

/// A condition of a rule: a field has one of some values, or none of them.
#[derive(Clone, Debug)]
struct Condition {
    /// What it looks at.
    field: Field,
    /// The values, networks or ranges, in lower case.
    values: Vec<String>,
    /// True if the field must have none of the values.
    is_negated: bool,
}

impl Condition {
    fn new(field: Field, values: &str, is_negated: bool) -> Self {
        let values = values
            .split(',')
            .map(|it| it.trim_matches(['{', '}', '"', ' ']).to_lowercase());
        Self {
            field,
            values: values.collect(),
            is_negated,
        }
    }

    /// Returns whether a packet meets the condition; `None` if that can't be told.
    fn holds(&self, packet: &Packet<'_>) -> Option<bool> {
        let has = |value: &String| match self.field {
            Field::Source => is_in_network(packet.from, value),
            Field::Destination => is_in_network(packet.to, value),
            Field::Protocol => Some(matches!(value.as_str(), "udp" | "17" | "all")),
            Field::SourcePort => {
                is_in_range(packet.port.into(), value).filter(|_| packet.is_symmetric)
            }
            Field::DestinationPort => is_in_range(packet.port.into(), value),
            Field::Interface => match (packet.interface, value.strip_suffix(['+', '*'])) {
                (None, _) => (value == "lo").then_some(false),
                (Some(_), _) if value.starts_with('@') => None,
                (Some(name), Some(prefix)) => Some(name.to_lowercase().starts_with(prefix)),
                (Some(name), None) => Some(name.eq_ignore_ascii_case(value)),
            },
            Field::State => Some(
                value
                    == if packet.is_symmetric {
                        "established"
                    } else {
                        "new"
                    },
            ),
            Field::Length => is_in_range(packet.length, value),
            Field::Unknown => None,
        };
        let results: Option<Vec<bool>> = self.values.iter().map(has).collect();
        Some(results?.contains(&true) != self.is_negated)
    }
}

/// Returns whether an address is in a network such as `192.0.2.0/24`; `None` if the text is no
/// network.
fn is_in_network(address: IpAddr, network: &str) -> Option<bool> {
    let (base, length) = network.split_once('/').unwrap_or((network, "128"));
    let (difference, bits) = match (address, base.parse().ok()?) {
        (IpAddr::V4(one), IpAddr::V4(other)) => {
            (u128::from(one.to_bits() ^ other.to_bits()), 32_u32)
        }
        (IpAddr::V6(one), IpAddr::V6(other)) => (one.to_bits() ^ other.to_bits(), 128),
        _ => return Some(false),
    };
    Some(
        difference
            .checked_shr(bits.saturating_sub(length.parse().ok()?))
            .unwrap_or(0)
            == 0,
    )
}

/// Returns whether a number is in a range such as `5405`, `5404:5412` or `5404-5412`; `None` if the
/// text is no range.
fn is_in_range(number: u32, range: &str) -> Option<bool> {
    let (first, last) = range.split_once([':', '-']).unwrap_or((range, range));
    Some((first.parse().ok()?..=last.parse().ok()?).contains(&number))
}

/// What a rule does with the packets that meet its conditions.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Action {
    /// The packet passes. Actions that this module doesn't know count as this, so that they never
    /// lead to a report.
    Accept,
    /// The packet is dropped or rejected.
    Drop,
    /// The packet goes through the chain with this name, and then returns.
    Jump(String),
    /// The packet goes through the chain with this name, and doesn't return.
    Goto(String),
    /// The packet returns to the calling chain.
    Return,
    /// The rule only counts, logs or marks.
    Continue,
}

/// A rule of a chain.
#[derive(Clone, Debug)]
struct Rule {
    /// The conditions, which must all hold.
    conditions: Vec<Condition>,
    /// True if the rule only applies to a random share of the packets.
    is_random: bool,
    /// What the rule does.
    action: Action,
    /// The rule's line.
    place: Place,
}

/// A chain of rules.
#[derive(Clone, Debug, Default)]
struct Chain {
    /// Its name.
    name: String,
    /// True if the kernel calls it for incoming packets, false if for outgoing packets, and `None`
    /// if only other chains call it.
    hook_is_incoming: Option<bool>,
    /// The line with the chain's policy, if that is to drop.
    drops: Option<Place>,
    /// Its rules, in order.
    rules: Vec<Rule>,
}

/// A table of chains.
#[derive(Clone, Debug)]
struct Table {
    /// The family as nft names it; `ip`, `ip6` and `inet` concern the cluster.
    family: String,
    /// Its chains.
    chains: Vec<Chain>,
}

/// How a chain ends for a packet.
enum Verdict {
    /// The packet passes, or may pass.
    Passes,
    /// The packet is dropped.
    Dropped(Dropped),
    /// The chain hasn't decided.
    Returns,
}

impl Table {
    /// Sends a packet through a chain. `steps` is the number of rules that may still be tried.
    fn traverse(
        &self,
        chain: &Chain,
        packet: &Packet<'_>,
        jumps: usize,
        steps: &mut usize,
    ) -> Verdict {
        for rule in &chain.rules {
            if *steps == 0 || jumps > JUMPS_MAX {
                return Verdict::Passes;
            }
            *steps -= 1;
            let results: Vec<Option<bool>> =
                rule.conditions.iter().map(|it| it.holds(packet)).collect();
            if results.contains(&Some(false)) {
                continue;
            }
            let is_sure = !results.contains(&None);
            let verdict = match &rule.action {
                Action::Drop if is_sure => Verdict::Dropped(Dropped {
                    place: rule.place,
                    is_random: rule.is_random,
                }),
                // A rule that may drop the packet proves nothing, but a later rule still may.
                Action::Drop | Action::Continue => continue,
                _ if !is_sure || rule.is_random => Verdict::Passes,
                Action::Accept => Verdict::Passes,
                Action::Return => return Verdict::Returns,
                Action::Jump(name) | Action::Goto(name) => {
                    match self.chains.iter().find(|it| it.name == *name) {
                        Some(next) => self.traverse(next, packet, jumps + 1, steps),
                        None => Verdict::Passes,
                    }
                }
            };
            if !matches!(
                (&verdict, &rule.action),
                (Verdict::Returns, Action::Jump(_))
            ) {
                return verdict;
            }
        }
        Verdict::Returns
    }
}

/// The packet filter of one host.
#[derive(Clone, Debug, Default)]
pub struct Firewall(Vec<Table>);

impl Firewall {
    /// Returns the rule that drops a packet, if there certainly is such a rule.
    pub fn drops(&self, packet: &Packet<'_>) -> Option<Dropped> {
        let family = if packet.to.is_ipv4() { "ip" } else { "ip6" };
        let mut steps = STEPS_MAX;
        let mut tables = self
            .0
            .iter()
            .filter(|it| it.family == family || it.family == "inet");
        // A packet that one base chain accepts still goes through all the others.
        tables.find_map(|table| {
            let mut chains = table
                .chains
                .iter()
                .filter(|it| it.hook_is_incoming == Some(packet.is_incoming));
            chains.find_map(|chain| match table.traverse(chain, packet, 0, &mut steps) {
                Verdict::Passes => None,
                Verdict::Dropped(dropped) => Some(dropped),
                Verdict::Returns => chain.drops.map(|place| Dropped {
                    place,
                    is_random: false,
                }),
            })
        })
    }

    /// Reads a line of `iptables-save` for the `family` `ip`, or of `ip6tables-save` for `ip6`.
    pub(crate) fn read_iptables(&mut self, family: &str, place: Place, line: &str) {
        let words = words(line);
        // With `-c`, a rule begins with its counters.
        let words = &words[usize::from(line.starts_with('['))..];
        if let Some(name) = line.strip_prefix('*') {
            // The rules for address translation only see the first packet of a connection.
            let family = if name.trim() == "nat" { "nat" } else { family };
            self.0.push(Table {
                family: family.to_owned(),
                chains: Vec::new(),
            });
        }
        match (words, self.0.last_mut()) {
            ([name, policy, ..], Some(table)) if name.starts_with(':') => {
                table.chains.push(Chain {
                    name: name[1..].to_owned(),
                    hook_is_incoming: is_incoming_hook(&name[1..].to_lowercase())
                        .filter(|_| *policy != "-"),
                    drops: (*policy == "DROP").then_some(place),
                    rules: Vec::new(),
                });
            }
            (["-A", name, rest @ ..], Some(table)) => {
                if let Some(chain) = table.chains.iter_mut().find(|it| it.name == *name) {
                    chain.rules.push(iptables_rule(rest, place));
                }
            }
            _ => {}
        }
    }

    /// Reads a line of `nft list ruleset`.
    pub(crate) fn read_nft(&mut self, place: Place, line: &str) {
        let words = words(line);
        if let ["table", family, ..] = words[..] {
            return self.0.push(Table {
                family: family.to_owned(),
                chains: Vec::new(),
            });
        }
        let Some(table) = self.0.last_mut() else {
            return;
        };
        match (&words[..], table.chains.last_mut()) {
            (["chain", name, ..], _) => table.chains.push(Chain {
                name: (*name).to_owned(),
                ..Chain::default()
            }),
            // The lines of a set must not become rules of the chain before it, so they get a chain
            // that nothing calls.
            (["set" | "map" | "flowtable", ..], _) => table.chains.push(Chain::default()),
            (["type", kind, "hook", hook, ..], Some(chain)) => {
                chain.hook_is_incoming = is_incoming_hook(hook).filter(|_| *kind != "nat");
                chain.drops = line.contains("policy drop").then_some(place);
            }
            ([] | ["}" | "#", ..], _) | (_, None) => {}
            (words, Some(chain)) => chain.rules.push(nft_rule(words, place)),
        }
    }
}

/// Returns the direction of the packets that a hook sees; `None` for forwarded packets and for
/// names that are no hooks.
fn is_incoming_hook(hook: &str) -> Option<bool> {
    match hook {
        "prerouting" | "input" => Some(true),
        "output" | "postrouting" => Some(false),
        _ => None,
    }
}

/// Splits a line into words. A quoted text and a set in braces count as one word.
fn words(line: &str) -> Vec<&str> {
    static WORD: LazyLock<Regex> = LazyLock::new(|| pattern(r#""[^"]*"|\{[^}]*\}|\S+"#));
    WORD.find_iter(line).map(|it| it.as_str()).collect()
}

/// Parses the words of a rule of iptables, after its chain.
fn iptables_rule(words: &[&str], place: Place) -> Rule {
    let mut rule = Rule {
        conditions: Vec::new(),
        is_random: false,
        action: Action::Continue,
        place,
    };
    let (mut words, mut is_negated) = (words.iter().copied().peekable(), false);
    while let Some(option) = words.next() {
        if option == "!" {
            is_negated = true;
            continue;
        }
        let value = words
            .next_if(|it| !it.starts_with(['-', '!']))
            .unwrap_or_default();
        let field = match option {
            "-s" => Field::Source,
            "-d" => Field::Destination,
            "-p" => Field::Protocol,
            "-i" | "-o" => Field::Interface,
            "--sport" | "--sports" => Field::SourcePort,
            "--dport" | "--dports" => Field::DestinationPort,
            "--state" | "--ctstate" => Field::State,
            "--length" => Field::Length,
            "--probability" | "--every" => {
                rule.is_random = true;
                continue;
            }
            // These load a module, or say how it works.
            "-m" | "--comment" | "--mode" | "--packet" => continue,
            // Whatever follows the target is an option of the target.
            "-j" | "-g" => {
                rule.action = match value {
                    "DROP" | "REJECT" => Action::Drop,
                    "ACCEPT" => Action::Accept,
                    "RETURN" => Action::Return,
                    "LOG" | "NFLOG" | "MARK" | "CONNMARK" | "CT" | "NOTRACK" | "DSCP" => {
                        Action::Continue
                    }
                    chain if option == "-g" => Action::Goto(chain.to_owned()),
                    chain => Action::Jump(chain.to_owned()),
                };
                break;
            }
            _ => Field::Unknown,
        };
        rule.conditions.push(Condition::new(
            field,
            value,
            std::mem::take(&mut is_negated),
        ));
    }
    rule
}

/// Returns the action with which these words of a rule of nftables begin, if they do.
fn nft_action(words: &[&str]) -> Option<Action> {
    Some(match words {
        ["accept" | "vmap" | "queue", ..] | ["xt", "target", ..] => Action::Accept,
        ["drop" | "reject", ..] => Action::Drop,
        ["return", ..] => Action::Return,
        ["jump", chain, ..] => Action::Jump((*chain).to_owned()),
        ["goto", chain, ..] => Action::Goto((*chain).to_owned()),
        _ => return None,
    })
}

/// Parses the words of a rule of nftables.
fn nft_rule(mut words: &[&str], place: Place) -> Rule {
    let mut rule = Rule {
        conditions: Vec::new(),
        is_random: false,
        action: Action::Continue,
        place,
    };
    loop {
        if let [
            protocol @ ("udp" | "tcp" | "sctp" | "icmp" | "icmpv6" | "igmp"),
            "dport" | "sport" | "type" | "flags",
            ..,
        ] = words
        {
            rule.conditions
                .push(Condition::new(Field::Protocol, protocol, false));
        }
        if let Some(action) = nft_action(words) {
            return Rule { action, ..rule };
        }
        let (field, rest) = match words {
            [] | ["comment", ..] => return rule,
            [
                "numgen",
                "random",
                "mod",
                _,
                "<" | "<=" | ">" | ">=",
                _,
                rest @ ..,
            ] => {
                (rule.is_random, words) = (true, rest);
                continue;
            }
            ["counter", "packets", _, "bytes", _, rest @ ..]
            | ["log", "prefix", _, rest @ ..]
            | ["log" | "counter", rest @ ..] => {
                words = rest;
                continue;
            }
            // In a verdict map, the field isn't compared with a value: it selects the action.
            [_, "vmap", ..] | [_, _, "vmap", ..] => (Field::Unknown, &words[1..]),
            ["ip" | "ip6", "saddr", rest @ ..] => (Field::Source, rest),
            ["ip" | "ip6", "daddr", rest @ ..] => (Field::Destination, rest),
            ["ip", "protocol", rest @ ..]
            | ["ip6", "nexthdr", rest @ ..]
            | ["meta", "l4proto", rest @ ..] => (Field::Protocol, rest),
            ["udp" | "tcp" | "th", "sport", rest @ ..] => (Field::SourcePort, rest),
            ["udp" | "tcp" | "th", "dport", rest @ ..] => (Field::DestinationPort, rest),
            ["iif" | "iifname" | "oif" | "oifname", rest @ ..] => (Field::Interface, rest),
            ["ct", "state", rest @ ..] => (Field::State, rest),
            ["meta" | "ip", "length", rest @ ..] => (Field::Length, rest),
            [_, rest @ ..] => (Field::Unknown, rest),
        };
        let (condition, rest) = match rest {
            // The number of words that belong to an unknown expression isn't known, so they are
            // skipped one by one.
            _ if field == Field::Unknown => (Condition::new(field, "", false), rest),
            ["!=", values, rest @ ..] => (Condition::new(field, values, true), rest),
            [values, rest @ ..] => (Condition::new(field, values, false), rest),
            [] => return rule,
        };
        rule.conditions.push(condition);
        words = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the line that drops a packet from 192.0.2.2 to 192.0.2.1 on eth0, with knet and with
    /// udpu. Lines count from 1.
    fn dropping_lines(rules: &str) -> [Option<usize>; 2] {
        let mut firewall = Firewall::default();
        for (line, text) in (1..).zip(rules.split('|')) {
            let place = Place { file: 0, line };
            if rules.starts_with("table") {
                firewall.read_nft(place, text);
            } else {
                firewall.read_iptables("ip", place, text);
            }
        }
        [true, false].map(|is_symmetric| {
            let (from, to) = ([192, 0, 2, 2].into(), [192, 0, 2, 1].into());
            let packet = Packet {
                from,
                to,
                port: 5405,
                is_incoming: true,
                interface: Some("eth0"),
                is_symmetric,
                length: 100,
            };
            firewall.drops(&packet).map(|it| it.place.line)
        })
    }

    #[test]
    fn iptables_rules_are_followed() {
        for (policy, rules, wanted) in [
            (
                "ACCEPT",
                "[3:90] -A INPUT -s 192.0.2.0/24 -p udp -m udp --dport 5404:5406 -j DROP",
                [Some(4); 2],
            ),
            (
                "ACCEPT",
                "-A INPUT ! -s 192.0.2.2/32 -j DROP|-A INPUT -p tcp -j DROP|-A INPUT -i eth1 -j REJECT",
                [None; 2],
            ),
            (
                "ACCEPT",
                "-A INPUT -m length --length 1100:65535 -j DROP|-A INPUT -m set --match-set bad src -j DROP",
                [None; 2],
            ),
            (
                "DROP",
                "-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT",
                [None, Some(2)],
            ),
            (
                "DROP",
                "-A INPUT -j own|-A own -p udp -m multiport --dports 53,5405 -j ACCEPT",
                [None; 2],
            ),
            (
                "DROP",
                "-A INPUT -j own|-A own -j RETURN|-A own -j ACCEPT",
                [Some(2); 2],
            ),
            // The set may contain the other node.
            (
                "DROP",
                "-A INPUT -m set --match-set friends src -j ACCEPT",
                [None; 2],
            ),
            ("DROP", "-A INPUT -j own|-A own -j own", [None; 2]),
        ] {
            let all = format!("*filter|:INPUT {policy} [0:0]|:own - [0:0]|{rules}|COMMIT");
            assert_eq!(dropping_lines(&all), wanted, "{rules}");
        }
    }

    #[test]
    fn nft_rules_are_followed() {
        for (policy, rules, wanted) in [
            (
                "accept",
                "ip saddr { 192.0.2.2, 192.0.2.3 } udp dport 5405 counter packets 1 bytes 9 drop",
                [Some(4); 2],
            ),
            (
                "accept",
                r#"tcp dport 5405 drop|iifname != "eth*" reject|ip6 saddr ::/0 drop|counter comment "drop""#,
                [None; 2],
            ),
            (
                "drop",
                "ct state established,related accept|tcp dport 22 accept|icmp type echo-request accept",
                [None, Some(3)],
            ),
            ("drop", "udp dport 5404-5412 accept", [None; 2]),
            ("drop", "ip saddr @friends accept", [None; 2]),
            (
                "drop",
                "ct state vmap { invalid : drop, established : accept }",
                [None; 2],
            ),
        ] {
            let all = format!(
                "table inet filter {{|chain input {{|type filter hook input priority filter; policy {policy};|{rules}|}}|}}"
            );
            assert_eq!(dropping_lines(&all), wanted, "{rules}");
        }
    }
}
