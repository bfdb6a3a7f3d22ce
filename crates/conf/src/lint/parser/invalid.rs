//! The lint rules for the parser's semantic errors: files that are well-formed, but with which
//! corosync 3.1.7 does not start.

use super::error_rule;
use crate::lint::rule::Rule;

pub(in crate::lint) const INVALID: &[Rule] = &[
    error_rule(
        "wrong-value",
        "a value of the wrong type, out of range, or not one of the allowed words",
        "Numbers are decimal and nothing may follow them (not even a comment); words are in lower case and must match exactly.",
        "write a value as the finding describes it",
    ),
    error_rule(
        "member-key",
        "a key other than `memberaddr` in a section `member`",
        "corosync accepts no other key there.",
        "remove the key; the nodelist defines the members",
    ),
    error_rule(
        "uidgid-key",
        "a key other than `uid` and `gid` in a section `uidgid`",
        "The section only names users and groups that may use corosync.",
        "remove the key",
    ),
    error_rule(
        "uidgid-value",
        "a `uid` or `gid` that is neither a number nor a name",
        "corosync looks the name up when it starts.",
        "write a user's or group's number or name",
    ),
    error_rule(
        "logger-subsys",
        "a section `logger_subsys` without `subsys`",
        "It names the subsystem to which the section applies.",
        "add `subsys: NAME`, such as `QUORUM` or `TOTEM`",
    ),
    error_rule(
        "logging-daemon",
        "a section `logging_daemon` without `name`",
        "It names the daemon to which the section applies.",
        "add `name: corosync`",
    ),
    error_rule(
        "section-in-logger",
        "a section inside `logger_subsys` or `logging_daemon`",
        "Only keys are allowed there.",
        "move the section out",
    ),
    error_rule(
        "logfile-empty",
        "an empty `logfile`",
        "A log file needs a path.",
        "write a path, such as `/var/log/corosync/corosync.log`, or remove the key",
    ),
    error_rule(
        "version",
        "`totem.version` other than 2, or missing",
        "It is the version of the file format, and 2 is the only one.",
        "write `version: 2` in section `totem`",
    ),
    error_rule(
        "no-nodelist",
        "no nodelist with addresses",
        "corosync 3 finds its peers and itself only in the nodelist; `bindnetaddr` and `member` are no longer enough.",
        "list every node in a section `nodelist`",
    )
    .corosync_3_only(),
    error_rule(
        "no-address",
        "an empty `ringN_addr`",
        "The other nodes send to this address.",
        "write the node's address",
    ),
    error_rule(
        "address-family",
        "an address of a family that `ip_version` or the other addresses of its link do not allow",
        "The addresses of one link are all IPv4 or all IPv6.",
        "use one family, or correct `ip_version`",
    ),
    Rule {
        concerns: "corosync 3 does not start with it; corosync 2 has no knet, and generates ids from IPv4 addresses",
        ..error_rule(
            "nodeid",
            "a node without an id, or with one that its transport does not allow",
            "knet needs ids from 1 to 65535; udpu and udp generate ids, but only from IPv4 addresses.",
            "write a `nodeid` for every node: 1, 2, 3, …",
        )
    },
    error_rule(
        "duplicate-nodeid",
        "two nodes with the same id",
        "Nodes are identified by their ids. corosync 2.4 and 3 reject the file.",
        "give each node its own id",
    ),
    error_rule(
        "no-name",
        "a node without `name` in a cluster with several links",
        "With several addresses, a node is identified by its name.",
        "write a `name` for every node, preferably its host name",
    )
    .corosync_3_only(),
    error_rule(
        "links-differ",
        "a node without an address on a link that other nodes have",
        "Every node needs an address on every link. The numbers of the links do not matter: `ring1_addr` alone is fine.",
        "write the missing `ringN_addr`, or remove the link everywhere",
    )
    .corosync_3_only(),
    Rule {
        concerns: "corosync 3 does not start with it; corosync 2 has two rings, 0 and 1, with udpu and udp",
        ..error_rule(
            "too-many-links",
            "more links than the transport has",
            "udpu and udp have one link, knet has eight, numbered from 0.",
            "remove the link, or use `transport: knet`",
        )
    },
    error_rule(
        "unused-link",
        "a knet interface without addresses",
        "A link needs a `ringN_addr` for every node.",
        "write the addresses, or remove the section",
    )
    .corosync_3_only(),
    Rule {
        concerns: "corosync 3 does not start with it; corosync 2 has multicast by default, unless `transport` says otherwise",
        ..error_rule(
            "ttl",
            "a `ttl` other than 1 without multicast",
            "Only udp sends multicast datagrams.",
            "remove `ttl`",
        )
    },
    error_rule(
        "knet-link-priority",
        "`knet_link_priority` without knet",
        "A single link has no priority.",
        "remove the key, or use `transport: knet`",
    )
    .corosync_3_only(),
    Rule {
        concerns: "corosync 3 does not start with it; corosync 2 adds a hash by default",
        ..error_rule(
            "cipher-without-hash",
            "a `crypto_cipher` without a `crypto_hash`",
            "Traffic that is encrypted but not authenticated can be forged.",
            "add `crypto_hash: sha256`",
        )
    },
    error_rule(
        "crypto-needs-knet",
        "encryption with udpu or udp",
        "corosync 3 only encrypts with knet. corosync 2 also encrypts udpu: such a file is for 2.x, and --corosync 2.4.3 checks \
        it as one.",
        "use `transport: knet`, or `crypto_cipher: none` and `crypto_hash: none`",
    )
    .corosync_3_only(),
    error_rule(
        "no-group",
        "udp without a group to send to",
        "The group is `mcastaddr`, or derived from `cluster_name`.",
        "write a `cluster_name`",
    ),
    error_rule(
        "mcastaddr",
        "an `mcastaddr` that is not a multicast address, or is of another family",
        "udp sends to it, and every transport rejects text that is not an address.",
        "write an address from 239.0.0.0/8, or remove the key",
    ),
    error_rule(
        "timing",
        "a timer that is too short, or that does not match the others",
        "Timers must be at least 30 ms (`hold`: 14 ms), `consensus` at least `join`, and `token_warning` at most 100 percent. \
        Timers that are not set follow from `token`.",
        "raise the timer, or remove it to use its default",
    ),
    error_rule(
        "quorum-conflict",
        "votequorum options that exclude each other",
        "They would decide the same question in different ways.",
        "keep the intended one",
    ),
];
