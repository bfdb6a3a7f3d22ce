//! The schema of corosync.conf: tables of all known sections and keys, with their types.
//!
//! The module `store` looks up each key here to parse its value, and `unknown` uses the tables to
//! warn about misspelt and obsolete names.
//!
//! Source: corosync.conf(5) and votequorum(5). Types, ranges and allowed values are those observed
//! with corosync 3.1.7.

use ringwright_totem::ring::FailureDetection;

use crate::CorosyncVersion;
use crate::crypto::{Cipher, Hash};
use crate::words::{CompressionModel, LinkMode, LinkProtocol};

/// The type of a key's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Any text.
    Text,
    /// An unsigned 8-bit integer.
    U8,
    /// An unsigned 16-bit integer.
    U16,
    /// An unsigned 32-bit integer.
    U32,
    /// A signed 32-bit integer.
    I32,
    /// An unsigned 64-bit integer.
    U64,
    /// One of these words, checked at every occurrence of the key.
    Word(&'static [&'static str]),
    /// One of these words. If the key is repeated, only its last value is checked, as in corosync.
    LastWord(&'static [&'static str]),
    /// Like `LastWord`, but case-insensitive.
    LastWordAnyCase(&'static [&'static str]),
    /// `max`, `min` or a nice value, checked only at the last occurrence of the key.
    Priority,
}

impl Kind {
    pub(crate) fn is_number(self) -> bool {
        matches!(
            self,
            Self::U8 | Self::U16 | Self::U32 | Self::I32 | Self::U64
        )
    }
}

/// The description of a known key.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Key {
    /// The dotted path of the key, such as `totem.token`. `ringN_addr` stands for the address keys
    /// of all links.
    pub(crate) path: &'static str,
    /// The type of the key's value.
    pub(crate) kind: Kind,
    /// Set if the key has no effect in corosync 3.
    pub(crate) obsolete: Option<Obsolete>,
}

/// The reason why a key has no effect, and the first corosync version in which this is the case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Obsolete {
    /// The explanation that is shown in the warning.
    pub(crate) reason: &'static str,
    /// The first corosync version that ignores the key.
    pub(crate) since: CorosyncVersion,
}

const fn key(path: &'static str, kind: Kind) -> Key {
    Key {
        path,
        kind,
        obsolete: None,
    }
}

const fn obsolete(path: &'static str, kind: Kind, reason: &'static str) -> Key {
    let since = CorosyncVersion::FIRST;
    Key {
        obsolete: Some(Obsolete { reason, since }),
        ..key(path, kind)
    }
}

/// Creates a key that only corosync 2 still reads.
const fn obsolete_in_3(path: &'static str, kind: Kind, reason: &'static str) -> Key {
    let since = CorosyncVersion::KNET;
    Key {
        obsolete: Some(Obsolete { reason, since }),
        ..key(path, kind)
    }
}

/// The description of a known section.
#[derive(Debug)]
pub(crate) struct Section {
    /// The dotted path of the section, such as `totem.interface`.
    pub(crate) path: &'static str,
    /// How the keys in the section are checked.
    pub(crate) kind: SectionKind,
}

/// How the keys of a section are checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SectionKind {
    /// All valid keys of the section are in [`KEYS`], so any other key gets a warning.
    Listed,
    /// The keys are checked elsewhere or belong to another program, such as a quorum device.
    Unchecked,
    /// The section is not used, for this reason.
    Obsolete(&'static str),
}

/// The names of the sections that belong at the top level of the file.
pub(crate) const TOP_LEVEL_SECTIONS: &[&str] = &[
    "totem",
    "nodelist",
    "quorum",
    "logging",
    "system",
    "resources",
    "nozzle",
    "uidgid",
    "service",
];

/// Returns true if `name` is a typical section of corosync.conf, ignoring case. Tools use this to
/// recognise a text as a corosync.conf, or as an excerpt from one.
#[must_use]
pub fn is_section(name: &str) -> bool {
    let mut all = TOP_LEVEL_SECTIONS.iter().chain(&["node", "interface"]);
    all.any(|section| section.eq_ignore_ascii_case(name))
}

const PLUGIN: &str = "corosync 2 and later load no plugins: Pacemaker is started separately";
const OPENAIS: &str = "it belonged to openais and corosync 1";
const REDUNDANT_RING: &str =
    "corosync 3 has no redundant rings: several links need `transport: knet`";

pub(crate) const SECTIONS: &[Section] = &[
    Section {
        path: "totem",
        kind: SectionKind::Listed,
    },
    Section {
        path: "totem.interface",
        kind: SectionKind::Listed,
    },
    Section {
        path: "totem.interface.member",
        kind: SectionKind::Unchecked,
    },
    Section {
        path: "nodelist",
        kind: SectionKind::Listed,
    },
    Section {
        path: "nodelist.node",
        kind: SectionKind::Listed,
    },
    Section {
        path: "quorum",
        kind: SectionKind::Listed,
    },
    Section {
        path: "quorum.device",
        kind: SectionKind::Listed,
    },
    Section {
        path: "quorum.device.net",
        kind: SectionKind::Unchecked,
    },
    Section {
        path: "quorum.device.heuristics",
        kind: SectionKind::Unchecked,
    },
    Section {
        path: "logging",
        kind: SectionKind::Listed,
    },
    Section {
        path: "logging.logger_subsys",
        kind: SectionKind::Listed,
    },
    Section {
        path: "logging.logging_daemon",
        kind: SectionKind::Listed,
    },
    Section {
        path: "system",
        kind: SectionKind::Listed,
    },
    Section {
        path: "resources",
        kind: SectionKind::Unchecked,
    },
    Section {
        path: "nozzle",
        kind: SectionKind::Listed,
    },
    Section {
        path: "uidgid",
        kind: SectionKind::Unchecked,
    },
    Section {
        path: "service",
        kind: SectionKind::Obsolete(PLUGIN),
    },
    Section {
        path: "aisexec",
        kind: SectionKind::Obsolete(OPENAIS),
    },
    Section {
        path: "amf",
        kind: SectionKind::Obsolete(OPENAIS),
    },
    Section {
        path: "event",
        kind: SectionKind::Obsolete(OPENAIS),
    },
];

const YES_NO: &[&str] = &["yes", "no"];
const ON_OFF: &[&str] = &["on", "off"];
const SWITCH: &[&str] = &["yes", "on", "no", "off"];
const PRIORITIES: &[&str] = &[
    "emerg", "alert", "crit", "err", "error", "warning", "notice", "info", "debug",
];
const FACILITIES: &[&str] = &[
    "auth", "authpriv", "cron", "daemon", "ftp", "kern", "lpr", "mail", "news", "syslog", "user",
    "uucp", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7",
];

/// All known keys.
pub(crate) const KEYS: &[Key] = &[
    key("totem.version", Kind::U32),
    key("totem.transport", Kind::LastWord(&["knet", "udpu", "udp"])),
    key("totem.cluster_name", Kind::Text),
    // Used by pcs; corosync only stores it.
    key("totem.cluster_uuid", Kind::Text),
    key("totem.config_version", Kind::U64),
    key(
        "totem.ip_version",
        Kind::Word(&["ipv4", "ipv6", "ipv6-4", "ipv4-6"]),
    ),
    key("totem.netmtu", Kind::U32),
    // Used by corosync 3.1.10; older versions only store it.
    key("totem.ip_dscp", Kind::Text),
    key("totem.block_unlisted_ips", Kind::Text),
    key("totem.cancel_token_hold_on_retransmit", Kind::Text),
    key("totem.clear_node_high_bit", Kind::Text),
    key("totem.token", Kind::U32),
    key("totem.token_coefficient", Kind::U32),
    key("totem.token_retransmit", Kind::U32),
    key("totem.token_retransmits_before_loss_const", Kind::U32),
    key("totem.token_warning", Kind::U32),
    key("totem.hold", Kind::U32),
    key("totem.join", Kind::U32),
    key("totem.send_join", Kind::U32),
    key("totem.consensus", Kind::U32),
    key("totem.merge", Kind::U32),
    key("totem.downcheck", Kind::U32),
    key("totem.fail_recv_const", Kind::U32),
    key("totem.seqno_unchanged_const", Kind::U32),
    key("totem.heartbeat_failures_allowed", Kind::U32),
    key("totem.max_network_delay", Kind::U32),
    key("totem.window_size", Kind::U32),
    key("totem.max_messages", Kind::U32),
    key("totem.miss_count_const", Kind::U32),
    key("totem.threads", Kind::U32),
    // These keys are specific to ringwright. corosync stores them but doesn't use them.
    key(
        "totem.failure_detection",
        Kind::LastWord(FailureDetection::WORDS),
    ),
    key("totem.detect_refused", Kind::LastWord(YES_NO)),
    key("totem.detect_unplugged", Kind::LastWord(YES_NO)),
    key("totem.detect_unreachable", Kind::U32),
    key("totem.detect_silence", Kind::U32),
    key("totem.detect_suspect_timeout", Kind::U32),
    key("totem.detect_pulse", Kind::U32),
    key("totem.secauth", Kind::Text),
    key("totem.crypto_model", Kind::Word(&["nss", "openssl"])),
    key("totem.crypto_cipher", Kind::Word(Cipher::WORDS)),
    key("totem.crypto_hash", Kind::Word(Hash::WORDS)),
    key("totem.keyfile", Kind::Text),
    key("totem.key", Kind::Text),
    key("totem.link_mode", Kind::LastWord(LinkMode::WORDS)),
    key("totem.knet_pmtud_interval", Kind::U32),
    key("totem.knet_mtu", Kind::U32),
    key("totem.knet_compression_threshold", Kind::U32),
    key("totem.knet_compression_level", Kind::I32),
    key(
        "totem.knet_compression_model",
        Kind::Word(CompressionModel::WORDS),
    ),
    obsolete_in_3(
        "totem.nodeid",
        Kind::U32,
        "a node's id is the `nodeid` of its `node` section",
    ),
    obsolete("totem.vsftype", Kind::Text, OPENAIS),
    obsolete_in_3(
        "totem.rrp_mode",
        Kind::Text,
        "corosync 3 calls it `link_mode`, and only has it with `transport: knet`",
    ),
    obsolete_in_3("totem.rrp_token_expired_timeout", Kind::U32, REDUNDANT_RING),
    obsolete_in_3("totem.rrp_problem_count_timeout", Kind::U32, REDUNDANT_RING),
    obsolete_in_3(
        "totem.rrp_problem_count_threshold",
        Kind::U32,
        REDUNDANT_RING,
    ),
    obsolete_in_3(
        "totem.rrp_problem_count_mcast_threshold",
        Kind::U32,
        REDUNDANT_RING,
    ),
    obsolete_in_3(
        "totem.rrp_autorecovery_check_timeout",
        Kind::U32,
        REDUNDANT_RING,
    ),
    key("totem.interface.linknumber", Kind::U8),
    key("totem.interface.bindnetaddr", Kind::Text),
    key("totem.interface.mcastaddr", Kind::Text),
    key("totem.interface.mcastport", Kind::U16),
    key("totem.interface.broadcast", Kind::Text),
    key("totem.interface.ttl", Kind::U8),
    key(
        "totem.interface.knet_transport",
        Kind::LastWord(LinkProtocol::WORDS),
    ),
    key("totem.interface.knet_link_priority", Kind::U8),
    key("totem.interface.knet_ping_interval", Kind::U32),
    key("totem.interface.knet_ping_timeout", Kind::U32),
    key("totem.interface.knet_ping_precision", Kind::U32),
    key("totem.interface.knet_pong_count", Kind::U32),
    obsolete_in_3(
        "totem.interface.ringnumber",
        Kind::Text,
        "corosync 3 numbers the links by `linknumber`, from 0",
    ),
    key("totem.interface.member.memberaddr", Kind::Text),
    key("nodelist.node.nodeid", Kind::U32),
    key("nodelist.node.quorum_votes", Kind::U32),
    key("nodelist.node.name", Kind::Text),
    key("nodelist.node.ringN_addr", Kind::Text),
    key(
        "quorum.provider",
        Kind::LastWord(&["corosync_votequorum", "corosync_ykd"]),
    ),
    key("quorum.expected_votes", Kind::U32),
    key("quorum.votes", Kind::U32),
    key("quorum.two_node", Kind::U8),
    key(
        "quorum.two_node_semantics",
        Kind::LastWord(&["strict", "corosync"]),
    ),
    key("quorum.wait_for_all", Kind::U8),
    key("quorum.auto_tie_breaker", Kind::U8),
    key("quorum.auto_tie_breaker_node", Kind::Text),
    key("quorum.last_man_standing", Kind::U8),
    key("quorum.last_man_standing_window", Kind::U32),
    key("quorum.allow_downscale", Kind::U8),
    key("quorum.expected_votes_tracking", Kind::U8),
    obsolete_in_3(
        "quorum.leaving_timeout",
        Kind::U32,
        "corosync 3 does not read it",
    ),
    obsolete(
        "quorum.cancel_wait_for_all",
        Kind::Text,
        "it is a request made at run time, not a setting",
    ),
    key("quorum.device.model", Kind::Text),
    key("quorum.device.votes", Kind::U32),
    key("quorum.device.timeout", Kind::U32),
    key("quorum.device.sync_timeout", Kind::U32),
    key("quorum.device.master_wins", Kind::U8),
    key("logging.to_stderr", Kind::LastWord(SWITCH)),
    key("logging.to_syslog", Kind::LastWord(SWITCH)),
    key("logging.to_logfile", Kind::LastWord(SWITCH)),
    key("logging.logfile", Kind::Text),
    key("logging.debug", Kind::LastWord(&["on", "off", "trace"])),
    key("logging.timestamp", Kind::LastWord(&["on", "off", "hires"])),
    key("logging.fileline", Kind::LastWord(ON_OFF)),
    key("logging.function_name", Kind::LastWord(ON_OFF)),
    key("logging.blackbox", Kind::LastWord(ON_OFF)),
    key("logging.syslog_facility", Kind::LastWord(FACILITIES)),
    key("logging.syslog_priority", Kind::LastWordAnyCase(PRIORITIES)),
    key(
        "logging.logfile_priority",
        Kind::LastWordAnyCase(PRIORITIES),
    ),
    key(
        "system.qb_ipc_type",
        Kind::Word(&["native", "shm", "socket"]),
    ),
    key("system.sched_rr", Kind::Word(YES_NO)),
    key(
        "system.move_to_root_cgroup",
        Kind::Word(&["yes", "no", "auto"]),
    ),
    key("system.allow_knet_handle_fallback", Kind::Word(YES_NO)),
    key("system.state_dir", Kind::Text),
    key("system.priority", Kind::Priority),
    key("system.watchdog_device", Kind::Text),
    key("resources.watchdog_device", Kind::Text),
    key("resources.watchdog_timeout", Kind::U32),
    key("resources.system.poll_period", Kind::U64),
    key("resources.system.memory_used.poll_period", Kind::U64),
    key("resources.process.poll_period", Kind::U64),
    key("resources.process.memory_used.poll_period", Kind::U64),
    key("nozzle.name", Kind::Text),
    key("nozzle.ipaddr", Kind::Text),
    key("nozzle.ipprefix", Kind::Text),
    key("nozzle.macaddr", Kind::Text),
    key("uidgid.uid", Kind::Text),
    key("uidgid.gid", Kind::Text),
    obsolete("compatibility", Kind::Text, OPENAIS),
];

/// Values that corosync 2 accepted and corosync 3 rejects.
const OLD_WORDS: &[(&str, &str)] = &[("totem.transport", "iba"), ("totem.crypto_cipher", "3des")];

/// Given a value `text` that corosync 3.1.7 rejects for the key at `path`, returns the first
/// version that rejects it.
pub(crate) fn rejected_since(path: &str, text: &str) -> CorosyncVersion {
    if OLD_WORDS.contains(&(path, text)) {
        CorosyncVersion::KNET
    } else {
        CorosyncVersion::FIRST
    }
}

/// Returns the table entry of a key by its path.
pub(crate) fn key_at(path: &str) -> Option<&'static Key> {
    let path = match path.strip_prefix("nodelist.node.") {
        Some(name) if ring_number(name).is_some() => "nodelist.node.ringN_addr",
        _ => path,
    };
    KEYS.iter().find(|key| key.path == path)
}

/// Returns the path of a section or key inside `outer`, which is empty at the top level.
pub(crate) fn join(outer: &str, name: &str) -> String {
    if outer.is_empty() {
        name.into()
    } else {
        format!("{outer}.{name}")
    }
}

/// Returns true if corosync can store a key with this path.
pub(crate) fn can_store(path: &str) -> bool {
    const KEY_BYTES_MIN: usize = 3;
    path.len() >= KEY_BYTES_MIN
        && path
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || b"._-/:".contains(&b))
}

pub(crate) fn section_at(path: &str) -> Option<&'static Section> {
    SECTIONS.iter().find(|section| section.path == path)
}

/// Returns the N of `ringN_addr`.
pub(crate) fn ring_number(key: &str) -> Option<u32> {
    let digits = key.strip_prefix("ring")?.strip_suffix("_addr")?;
    (!digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit()))
        .then(|| digits.parse().unwrap_or(u32::MAX))
}

/// Returns the table entry of a key stored under `logging`, also for keys in a subsystem's section.
pub(crate) fn logging_key(name: &str) -> Option<&'static Key> {
    KEYS.iter()
        .find(|key| key.path.strip_prefix("logging.") == Some(name))
}
