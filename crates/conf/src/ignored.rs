//! Keys that have an effect in corosync, but none in ringwright or in its simulation of corosync.
//!
//! A file with such keys is still accepted. [`Config::ignored_keys`] describes them, so that an
//! operator who replaces corosync learns what changes. [`Config::unsimulated_keys`] names the keys
//! that a prediction leaves out.

use crate::watchdog::TIMEOUT_RANGE_S;
use crate::{Config, Value};

const NO_COMPRESSION: &str = "compressed messages are read, but none is sent";
const NO_MONITORS: &str = "the host's memory and load are not watched";
const ONE_LOG: &str = "all parts of the daemon share the settings of section `logging`";
const NO_SOURCE_LOCATIONS: &str = "log lines don't name their place in the code";

/// The ignored keys. Each row has three columns:
///
/// 1. The path of a key, or of a whole section if it ends with a dot.
/// 2. Values that need no notice, because they describe what ringwright does anyway.
/// 3. The explanation for the operator.
const IGNORED: &[(&str, &[&str], &str)] = &[
    (
        "logging.blackbox",
        &["off"],
        "`ringwrightd --journal` records a node instead",
    ),
    ("logging.fileline", &["off"], NO_SOURCE_LOCATIONS),
    ("logging.function_name", &["off"], NO_SOURCE_LOCATIONS),
    ("logging.logger_subsys.", &["off"], ONE_LOG),
    ("logging.logging_daemon.", &["off"], ONE_LOG),
    (
        "logging.syslog_facility",
        &["daemon"],
        "the facility is always `daemon`",
    ),
    ("nozzle.", &[], "no network device is made over knet"),
    ("resources.process.", &[], NO_MONITORS),
    ("resources.system.", &[], NO_MONITORS),
    (
        "system.allow_knet_handle_fallback",
        &["yes"],
        "knet needs no privileges here",
    ),
    (
        "system.move_to_root_cgroup",
        &["no"],
        "the daemon stays in its control group",
    ),
    (
        "system.watchdog_device",
        &[],
        "the key belongs in section `resources`",
    ),
    (
        "totem.crypto_model",
        &["nss", "openssl"],
        "the ciphers are built in, and work with both",
    ),
    ("totem.ip_dscp", &["0"], "packets are not marked"),
    ("totem.knet_compression_level", &[], NO_COMPRESSION),
    ("totem.knet_compression_model", &["none"], NO_COMPRESSION),
    ("totem.knet_compression_threshold", &[], NO_COMPRESSION),
    ("totem.threads", &["0"], "one thread runs the ring"),
];

/// The keys and sections that can change a time or a vote in corosync, and that the simulator
/// doesn't read. Each has the values that describe what the simulator does anyway.
const UNSIMULATED: &[(&str, &[&str])] = &[
    ("quorum.allow_downscale", &["0"]),
    ("quorum.device.heuristics.", &["off"]),
    ("quorum.device.master_wins", &["0"]),
    ("quorum.device.net.algorithm", &["ffsplit", "lms"]),
    ("quorum.device.net.connect_timeout", &[]),
    ("quorum.expected_votes_tracking", &["0"]),
    ("quorum.leaving_timeout", &[]),
    ("quorum.provider", &["corosync_votequorum"]),
    ("resources.", &["off"]),
    ("system.move_to_root_cgroup", &["yes", "auto"]),
    ("system.priority", &[]),
    ("system.sched_rr", &["yes"]),
    ("totem.interface.knet_ping_precision", &[]),
    ("totem.interface.knet_transport", &["udp"]),
    ("totem.ip_dscp", &["0"]),
    ("totem.knet_compression_level", &[]),
    ("totem.knet_compression_model", &["none"]),
    ("totem.knet_compression_threshold", &[]),
    ("totem.rrp_autorecovery_check_timeout", &[]),
    ("totem.rrp_mode", &["none"]),
    ("totem.rrp_problem_count_mcast_threshold", &[]),
    ("totem.rrp_problem_count_threshold", &[]),
    ("totem.rrp_problem_count_timeout", &[]),
    ("totem.rrp_token_expired_timeout", &[]),
    ("totem.threads", &["0"]),
    ("totem.vsftype", &["none"]),
];

/// Returns true if `path` is the key `pattern`, or lies in the section `pattern`, which ends with a
/// dot.
fn covers(pattern: &str, path: &str) -> bool {
    path == pattern || pattern.ends_with('.') && path.starts_with(pattern)
}

/// Returns the row of [`IGNORED`] that covers the key at `path`.
fn row(path: &str) -> Option<&'static (&'static str, &'static [&'static str], &'static str)> {
    IGNORED.iter().find(|(pattern, ..)| covers(pattern, path))
}

/// Returns a value as the tables write it; empty for types that they don't list.
fn written(value: &Value) -> String {
    match value {
        Value::Str(text) => text.clone(),
        Value::U8(number) => number.to_string(),
        Value::U32(number) => number.to_string(),
        _ => String::new(),
    }
}

impl Config {
    /// Returns the file's keys and sections that can change a time or a vote, but that a simulation
    /// ignores.
    #[must_use]
    pub fn unsimulated_keys(&self) -> Vec<&'static str> {
        let is_set = |pattern: &str, simulated_values: &[&str]| {
            self.cmap.iter().any(|(path, entry)| {
                // The map has the number of the link in the path of each interface's key.
                let names = path.split('.').filter(|name| name.parse::<u8>().is_err());
                covers(pattern, &names.collect::<Vec<_>>().join("."))
                    && !simulated_values.contains(&&*written(&entry.value))
            })
        };
        let rows = UNSIMULATED
            .iter()
            .filter(|(key, values)| is_set(key, values));
        rows.map(|(key, _)| key.trim_end_matches('.')).collect()
    }

    /// Describes each key or section that has an effect in corosync, but none in ringwright's
    /// daemon.
    #[must_use]
    pub fn ignored_keys(&self) -> Vec<String> {
        let ignored = self.cmap.iter().filter_map(|(path, entry)| {
            let (key, harmless_values, why) = row(path)?;
            let value = written(&entry.value);
            // `subsys` and `name` only identify their logging section. They aren't settings, so
            // they need no notice.
            let is_name = key.starts_with("logging.")
                && matches!(path.rsplit('.').next(), Some("subsys" | "name"));
            (!is_name && !harmless_values.contains(&&*value))
                .then(|| format!("`{}` has no effect: {why}", key.trim_end_matches('.')))
        });
        let mut lines: Vec<_> = ignored.collect();
        lines.dedup();
        if self
            .cmap
            .u32("resources.watchdog_timeout")
            .is_some_and(|it| !TIMEOUT_RANGE_S.contains(&it))
        {
            lines.push(
                "`resources.watchdog_timeout` has no effect: it takes 2 to 120 seconds".into(),
            );
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::{KEYS, Key, Kind};
    use crate::{Cmap, parse};

    /// Keys that are only for other programs, which ask the daemon for them.
    const FOR_OTHERS: [&str; 5] = [
        "totem.cluster_uuid",
        "quorum.device.master_wins",
        "quorum.device.model",
        "quorum.device.sync_timeout",
        "quorum.device.timeout",
    ];

    /// Keys that the daemon reads from the map itself, and those that are only checked.
    const ELSEWHERE: [&str; 7] = [
        "quorum.allow_downscale",
        "quorum.expected_votes_tracking",
        "totem.interface.member.memberaddr",
        "system.qb_ipc_type",
        "uidgid.uid",
        "uidgid.gid",
        "totem.version",
    ];

    /// The beginnings of the keys that change no time and no vote while no messages are sent:
    /// names, addresses, sizes, encryption, logging, access, and keys that corosync never reads.
    const IRRELEVANT: &str = "compatibility logging. nozzle. uidgid. nodelist.node.name \
        nodelist.node.ringN_addr quorum.cancel_wait_for_all \
        system.allow_knet_handle_fallback system.qb_ipc_type system.state_dir \
        system.watchdog_device totem.block_unlisted_ips totem.clear_node_high_bit totem.cluster_ \
        totem.config_version totem.crypto_ totem.interface.bindnetaddr totem.interface.broadcast \
        totem.interface.linknumber totem.interface.mcast totem.interface.member. \
        totem.interface.ringnumber totem.interface.ttl totem.ip_version totem.key totem.netmtu \
        totem.nodeid totem.secauth totem.version";

    /// Returns the configuration of two nodes on knet with one more line.
    fn with(path: &str, value: &str) -> Config {
        let (sections, key) = path.rsplit_once('.').unwrap();
        let mut text = "totem {\nversion: 2\nsecauth: on\n}\nquorum {\nprovider: corosync_votequorum\n}\nsystem {\nsched_rr: no\n}\n".to_owned();
        text += "quorum {\ndevice {\nmodel: net\n}\n}\n";
        text += "resources {\nwatchdog_device: /dev/watchdog\n}\n";
        text.extend(sections.split('.').flat_map(|name| [name, " {\n"]));
        if key == "quorum_votes" {
            text += "nodeid: 1\n";
        }
        if key == "linknumber" {
            text += "mcastport: 7000\n";
        }
        text += &[&key.replace("ringN", "ring0"), ": ", value, "\n"].concat();
        text.extend(sections.split('.').map(|_| "}\n"));
        if !sections.starts_with("nodelist") {
            text += "nodelist {\nnode {\nnodeid: 1\nring0_addr: 10.0.0.1\n}\nnode {\nnodeid: 2\nring0_addr: 10.0.0.2\n}\n}\n";
        }
        parse("corosync.conf", text).config
    }

    /// Returns some values of a key's type.
    fn samples(key: &Key) -> &'static [&'static str] {
        match key.kind {
            Kind::Word(words) | Kind::LastWord(words) | Kind::LastWordAnyCase(words) => words,
            Kind::Text => &[
                "net",
                "yes",
                "no",
                "on",
                "off",
                "10.0.0.7",
                "239.0.0.9",
                "corosync_votequorum",
                "lowest",
                "highest",
                "active",
            ],
            _ => &["0", "1", "2", "7", "70", "1400"],
        }
    }

    fn has_effect(key: &Key) -> bool {
        let values = samples(key);
        let settings = |value: &&str| {
            let config = with(key.path, value);
            let derived = format!(
                "{:?} {:?}",
                config.knet(|name| name.parse().into_iter().collect()),
                config.watchdog()
            );
            (
                derived,
                Config {
                    cmap: Cmap::default(),
                    ..config
                },
            )
        };
        let first = settings(&values[0]);
        values.iter().map(settings).any(|other| other != first)
    }

    #[test]
    fn every_key_has_an_effect_or_is_reported() {
        let is_explained = |key: &&Key| {
            key.obsolete.is_some()
                || FOR_OTHERS.contains(&key.path)
                || ELSEWHERE.contains(&key.path)
                || row(key.path).is_some()
                || has_effect(key)
        };
        let silent: Vec<_> = KEYS
            .iter()
            .filter(|key| !is_explained(key))
            .map(|key| key.path)
            .collect();
        assert_eq!(silent, [""; 0]);
    }

    #[test]
    fn every_key_is_simulated_or_named_or_changes_no_time_and_no_vote() {
        // The simulator builds its nodes from these typed settings.
        let simulated = |key: &Key, value: &str| {
            let config = with(key.path, value);
            let knet = config.knet(|name| name.parse().into_iter().collect());
            let links = knet.ok().flatten().map(|knet| {
                let links = knet.links.iter();
                let timers = links.map(|link| {
                    let pings = (link.ping_interval, link.ping_timeout, link.pong_count);
                    (link.priority, pings)
                });
                let sizes = (knet.mtu, knet.pmtud_interval);
                (timers.collect::<Vec<_>>(), knet.mode, sizes)
            });
            let ring = (config.totem.transport, &config.totem.timing_keys);
            format!("{:?}", (ring, links, config.quorum_options()))
        };
        let is_simulated = |key: &Key| {
            let first = simulated(key, samples(key)[0]);
            samples(key)
                .iter()
                .any(|value| simulated(key, value) != first)
        };
        let is_named = |key: &Key| {
            samples(key).iter().any(|value| {
                let mut named = with(key.path, value).unsimulated_keys().into_iter();
                named.any(|name| key.path.starts_with(name))
            })
        };
        let is_irrelevant = |key: &Key| {
            let mut prefixes = IRRELEVANT.split_whitespace();
            prefixes.any(|prefix| key.path.starts_with(prefix))
        };
        let silent = KEYS
            .iter()
            .filter(|key| !(is_irrelevant(key) || is_simulated(key) || is_named(key)));
        assert_eq!(silent.map(|key| key.path).collect::<Vec<_>>(), [""; 0]);
    }

    #[test]
    fn only_values_that_make_a_difference_are_reported() {
        assert_eq!(with("logging.fileline", "off").ignored_keys(), [""; 0]);
        assert_eq!(with("totem.threads", "0").ignored_keys(), [""; 0]);
        assert_eq!(
            with("totem.ip_dscp", "af41").ignored_keys(),
            ["`totem.ip_dscp` has no effect: packets are not marked"]
        );
        for (path, value) in [
            ("nozzle.name", "tap0"),
            ("resources.system.load_15min.max", "9"),
            ("resources.watchdog_timeout", "1"),
        ] {
            assert_eq!(with(path, value).ignored_keys().len(), 1, "{path}");
        }
    }
}
