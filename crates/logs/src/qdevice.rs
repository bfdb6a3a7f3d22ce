//! The errors of corosync-qdevice 3.0 other than an unreachable server, each with advice. The module `event` recognises them in logs, and
//! `ringwright-explain` prints the advice.

use super::line::Line;

/// An error of corosync-qdevice, and the advice for it. In the texts, `{}` stands for the node's name.
#[derive(Debug, PartialEq)]
pub struct DeviceError {
    /// Parts of the log messages that indicate this error.
    words: &'static [&'static str],
    /// Completes "The quorum device fails on n1: ".
    pub cause: &'static str,
    /// A command that confirms the cause.
    pub check: &'static str,
    /// What to do about it.
    pub remedy: &'static str,
}

const SETTINGS: &str = "corosync-cmapctl quorum.device  # on all nodes";
const CERTIFICATES: &str = "certutil -L -d /etc/corosync/qdevice/net/nssdb  # on {}";
const SAME_SETTINGS: &str = "Give all nodes the same `device` section, restart corosync-qdevice.";

static ERRORS: [DeviceError; 10] = [
    DeviceError {
        words: &["Configured algorithm differs in cluster"],
        cause: "its `algorithm` differs",
        check: SETTINGS,
        remedy: SAME_SETTINGS,
    },
    DeviceError {
        words: &["Configured tie-breaker differs in cluster"],
        cause: "its `tie_breaker` differs",
        check: SETTINGS,
        remedy: SAME_SETTINGS,
    },
    DeviceError {
        words: &["Duplicate node id may be result"],
        cause: "the server knows its `nodeid` already",
        check: "corosync-qnetd-tool -lv  # on the server",
        remedy: "Wait a minute. If it lasts, give each cluster its own `cluster_name`.",
    },
    DeviceError {
        words: &["Can't init nss"],
        cause: "it can't open its certificates",
        check: CERTIFICATES,
        remedy: "Create them with corosync-qdevice-net-certutil, restart corosync-qdevice.",
    },
    DeviceError {
        words: &["Server certificate is expired"],
        cause: "the server's certificate has expired",
        check: "date; certutil -L -d /etc/corosync/qnetd/nssdb  # on the server",
        remedy: "Correct the clocks, or renew the certificate of corosync-qnetd.",
    },
    DeviceError {
        words: &["Server certificate verification failure", "Can't start TLS"],
        cause: "TLS with the server fails",
        check: CERTIFICATES,
        remedy: "Import the server's CA again with corosync-qdevice-net-certutil.",
    },
    DeviceError {
        words: &["Incompatible tls configuration"],
        cause: "its `tls` doesn't fit the server's",
        check: "corosync-cmapctl quorum.device.net.tls  # on {}",
        remedy: "Make `tls` agree with option `-s` of corosync-qnetd, restart that side.",
    },
    DeviceError {
        words: &[
            "Server doesn't support required decision algorithm",
            "Heuristics are enabled but not supported by",
            "Server doesn't support heuristics",
        ],
        cause: "the server lacks a feature that it uses",
        check: "corosync-qnetd -v  # on the server",
        remedy: "Upgrade corosync-qnetd, or change `algorithm` or `heuristics` everywhere.",
    },
    DeviceError {
        words: &["50:50 split algorithm works only if"],
        cause: "`ffsplit` allows one vote each, no more",
        check: "corosync-cmapctl | grep votes  # on {}",
        remedy: "Give the device and each node one vote, restart corosync-qdevice.",
    },
    DeviceError {
        words: &[
            "Unknown decision algorithm",
            "quorum.device.net.tls value is not valid",
            "Can't read quorum.device.",
            "Can't register votequorum device",
        ],
        cause: "its settings are refused",
        check: "journalctl -u corosync-qdevice -n 20  # on {}",
        remedy: "Fix what the message names, then restart corosync-qdevice on {}.",
    },
];

impl DeviceError {
    /// Returns the error that a line reports. The line may lack a program name, because the daemon doesn't print one in the foreground.
    pub fn parse(line: &Line<'_>) -> Option<&'static Self> {
        if !matches!(line.program, "" | "corosync-qdevice") {
            return None;
        }
        let is_it = |error: &&Self| error.words.iter().any(|words| line.text.contains(words));
        ERRORS.iter().find(is_it)
    }
}
