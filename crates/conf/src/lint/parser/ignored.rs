//! The lint rules for the parser's warnings: settings that corosync accepts, but that have no
//! effect or an unexpected one.

use super::warning_rule;
use crate::lint::fix;
use crate::lint::rule::Rule;

pub(in crate::lint) const IGNORED: &[Rule] = &[
    Rule {
        concerns: "corosync 2 and 3",
        fix: Some(fix::remove_key),
        ..warning_rule(
            "broadcast",
            "`broadcast` without `transport: udp`",
            "It is left over from multicast setups, and misleads readers who look for a fault.",
            "remove it; `--fix` does",
        )
    },
    Rule {
        concerns: "corosync 2.4 and 3; corosync 2.3.3 exits if it names another network of this machine",
        fix: Some(fix::remove_key),
        ..warning_rule(
            "bindnetaddr",
            "`bindnetaddr` with a nodelist",
            "The value is often wrong without anyone noticing: a network, a placeholder, or the copied address of another node.",
            "remove it; `--fix` does",
        )
    },
    Rule {
        concerns: "corosync 2 and 3",
        fix: Some(fix::remove_section),
        ..warning_rule(
            "dead-section",
            "a section that corosync ignores, such as `service`",
            "Tutorials still show `service { name: pacemaker }`. Pacemaker is started by the service manager or not at all: a \
            cluster without it has members, but nothing that moves an address.",
            "remove it, and enable the service itself (`systemctl enable pacemaker`); `--fix` removes it",
        )
    },
    warning_rule(
        "member",
        "`member` with a nodelist",
        "The nodelist defines the members.",
        "remove the section `member`",
    ),
    Rule {
        concerns: "corosync 3; corosync 2 still reads some of them",
        ..warning_rule(
            "dead-key",
            "a key that corosync 3 ignores",
            "It belonged to an older version and does nothing any more.",
            "remove it once no node runs that version",
        )
    },
    warning_rule(
        "unknown-section",
        "an unknown section",
        "corosync accepts and ignores it silently: a misspelt name disables all keys in the section.",
        "correct the name, or remove the section",
    ),
    warning_rule(
        "unknown-key",
        "an unknown key",
        "corosync accepts and ignores it silently: a misspelt `tokn: 5000` leaves the default.",
        "correct the name, or remove the key",
    ),
    warning_rule(
        "misplaced-key",
        "a number written under a path with dots, outside its section",
        "corosync stores it as text, but its readers expect a number: it has no effect.",
        "write the key inside its section",
    ),
    warning_rule(
        "quorum-option",
        "a votequorum option that another one disables",
        "votequorum continues without it, and only says so in its log.",
        "keep the intended option and remove the other",
    ),
    warning_rule(
        "second-nodelist",
        "a second section `nodelist` with nodes",
        "corosync numbers the nodes of each `nodelist` from 0 and keeps the last value of each key: the first node of the second \
        list replaces the first node of the first list, which is lost or, worse, half overwritten.",
        "list all nodes in one `nodelist`",
    ),
    warning_rule(
        "node-without-address",
        "a node without an address",
        "No other node can reach it and its own corosync does not start, but its vote counts.",
        "write its address, or remove the node",
    )
    .into_error(),
    warning_rule(
        "node-without-name",
        "a node with neither a `name` nor a `ring0_addr`",
        "A machine looks for its host name and its addresses in these two keys only, and not in the other `ringN_addr`: on that \
        machine, corosync exits with status 8.",
        "write `name: …`, the host name of its machine (`uname -n`)",
    )
    .into_error()
    .corosync_3_only(),
    warning_rule(
        "key-twice",
        "a key that is set again further down, with another value",
        "corosync merges sections with the same name, and the last value of each key wins, also that of a second `interface` for \
        the same link.",
        "keep the intended line; a second `interface` needs its own `linknumber`",
    ),
    warning_rule(
        "quotes",
        "a value in quotes",
        "corosync does not interpret quotes: a node called `\"one\"` is not the machine called `one`.",
        "remove the quotes",
    ),
    warning_rule(
        "comment-in-value",
        "a comment after a name",
        "Comments need lines of their own: Pacemaker knows the node as `n2 # in the cellar`.",
        "write the comment on a line of its own",
    ),
    Rule {
        fix: Some(fix::replace_lookalikes),
        ..warning_rule(
            "look-alike-text",
            "a name or another text with a look-alike or invisible character",
            "Web pages and word processors insert no-break spaces, long dashes and letters of other alphabets. corosync takes \
            them literally: there is no node or file with the name that you see.",
            "write an ordinary character instead; `--fix` does",
        )
    },
    warning_rule(
        "no-logfile",
        "`to_logfile` without a `logfile`",
        "No file is written: after a split there is no log to read.",
        "write `logfile: /var/log/corosync/corosync.log`",
    ),
];
