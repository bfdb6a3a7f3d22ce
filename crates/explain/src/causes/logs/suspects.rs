//! The candidate causes of problems in a running ring, each with weights for the clues that speak
//! for and against it.
//!
//! The module `weigh` adds up the weights, and reports the best candidates. The weights were tuned
//! on the recordings of `python3 benches/scripts/unseen` of commit 7d43e271: 1 is a hint, 3 is a
//! clear sign, and 6 or more is almost decisive.

use super::clues::{
    ALL_ALONE, ALL_LINKS, ALL_PAUSED, ANOTHER_ASKS, ASKS, CAME_BACK, Clue, DELAYED, FLAPS, GAVE_UP,
    HANGS, HEARTBEATS_LOST, HUB, KNET_SUSPECTS, LATE, LATE_TOKEN, LATE_TOKENS, LONELY, NO_DAEMON,
    NOTICES, ONE_SIDED, OTHERS_BROKEN, OUTSIDE, PAUSED, PAUSED_OFTEN, PAUSED_ONCE, REFUSED,
    REPEATED, REQUESTS, REST_TOGETHER, RESTARTS, RUNS_ALONE, SILENT, TWO_LEFT, UNANSWERED, UNAWARE,
    UNHEARD, UNPLUGGED,
};

/// Whether a cause is attributed to a particular node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Attribution {
    /// To one node, and only if there is a clue about that node.
    Node,
    /// To one node if there is a clue about it, and otherwise to an unnamed node.
    NodeOrAny,
    /// To no single node.
    Nobody,
}

/// What is added to the text of a cause.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Detail {
    /// Nothing is added.
    Nothing,
    /// The length of a pause.
    Pause,
    /// Whether all links failed, and how often.
    Absence,
}

/// A candidate cause, with its texts and its weights.
pub(super) struct Suspect {
    /// The cause's text. In all three texts, `NODE` is replaced by the suspected node, `ADDRESS` by
    /// its address, `BOTH` by the two nodes involved, `MTU_KEY` by the transport's option for the
    /// MTU, and `DETAIL` as `detail` says.
    pub(super) cause: &'static str,
    /// A command that tells this cause from every cause that comes later in [`SUSPECTS`].
    pub(super) check: &'static str,
    /// What to do about the cause.
    pub(super) remedy: &'static str,
    /// Whether the cause names a node.
    pub(super) attribution: Attribution,
    /// What replaces `DETAIL` in the text.
    pub(super) detail: Detail,
    /// The cause's weight before any clue is counted.
    pub(super) base: i32,
    /// The cause is only considered if one of these clues is found. If the list is empty, any clue
    /// about the node is enough.
    pub(super) needs: &'static [Clue],
    /// A clue that no other cause explains.
    pub(super) proof: Option<Clue>,
    /// The clues for the cause (positive weights) and against it (negative weights).
    pub(super) clues: &'static [(Clue, i32)],
}

/// The clues that point to a node whatever its fault is, with their weights.
pub(super) const NODE_CLUES: &[(Clue, i32)] =
    &[(HUB, 3), (UNHEARD, 2), (OUTSIDE, 3), (OTHERS_BROKEN, -4)];

/// Defaults for the entries of [`SUSPECTS`].
const DEFAULTS: Suspect = Suspect {
    cause: "",
    check: "",
    remedy: "",
    attribution: Attribution::Node,
    detail: Detail::Nothing,
    base: 0,
    needs: &[],
    proof: None,
    clues: &[],
};

/// All candidate causes. If two have the same weight, the later one wins, because it is more
/// common.
#[rustfmt::skip]
pub(super) const SUSPECTS: &[Suspect] = &[
    Suspect {
        cause: "NODE lost its cable, or the address of its interface.",
        check: "ip -br link; ip -br addr  # on NODE",
        remedy: "Plug it in, or repair the interface: it joins by itself then.",
        needs: &[UNPLUGGED],
        proof: Some(UNPLUGGED),
        clues: &[(UNPLUGGED, 10), (RESTARTS, -4)],
        ..DEFAULTS
    },
    Suspect {
        cause: "BOTH were paused at once.",
        check: "vmstat 1 5  # on each: `st` is time that their own host took",
        remedy: "Look at what they share: a hypervisor, its storage, a backup.",
        attribution: Attribution::Nobody,
        needs: &[ALL_PAUSED],
        clues: &[(ALL_PAUSED, 22)],
        ..DEFAULTS
    },
    Suspect {
        cause: "NODE crashed or was fenced, and has started again.",
        check: "last -x | head -3  # on NODE: a reboot, or did only corosync die?",
        remedy: "See `journalctl -b -1` or `coredumpctl`; Pacemaker's log shows fencing.",
        needs: &[RESTARTS],
        clues: &[(RESTARTS, 8), (RUNS_ALONE, -4), (FLAPS, -2), (REFUSED, -1)],
        ..DEFAULTS
    },
    Suspect {
        cause: "A firewall rejects packets to NODE, or another machine has its address.",
        check: "nft list ruleset; iptables -S  # on NODE: a rule that rejects?",
        remedy: "Open 5405/udp there; if it is open, compare `ip neigh` with its MAC.",
        base: -1,
        needs: &[REFUSED],
        clues: &[(REFUSED, 3), (RUNS_ALONE, 4), (SILENT, -5), (RESTARTS, -5), (NO_DAEMON, -6), (PAUSED, -8), (FLAPS, -8), (ALL_ALONE, -8)],
        ..DEFAULTS
    },
    Suspect {
        cause: "corosync died on NODE.",
        check: "systemctl status corosync; uptime  # on NODE: did only it end?",
        remedy: "Look for `out of memory` or a crash, then start it again there.",
        base: -1,
        proof: Some(NO_DAEMON),
        clues: &[
            (SILENT, 5), (REFUSED, 4), (NO_DAEMON, 6), (RESTARTS, 2),
            (RUNS_ALONE, -8), (NOTICES, -6), (LATE, -6), (PAUSED, -6), (FLAPS, -4), (UNANSWERED, -5), (UNAWARE, -6),
        ],
        ..DEFAULTS
    },
    Suspect {
        cause: "NODE went off, or has crashed.",
        check: "uptime  # on NODE: has it been off?",
        remedy: "Start it; `journalctl -b -1` and its BMC's log may show why.",
        clues: &[
            (SILENT, 4),
            (RUNS_ALONE, -8), (NOTICES, -6), (LATE, -6), (PAUSED, -6), (REFUSED, -2), (NO_DAEMON, -2), (FLAPS, -4), (UNANSWERED, -5),
            (UNAWARE, -6), (RESTARTS, -9),
        ],
        ..DEFAULTS
    },
    Suspect {
        cause: "Long packets to NODE get lost, and short ones pass.",
        check: "ping -M do -s 1472 ADDRESS  # no answer; -s 8972 for jumbo frames",
        remedy: "Repair the MTU of switch, VPN or tunnel, or lower `MTU_KEY` everywhere.",
        attribution: Attribution::NodeOrAny,
        needs: &[UNANSWERED, REPEATED, GAVE_UP, KNET_SUSPECTS, HANGS],
        clues: &[
            (UNANSWERED, 6), (REPEATED, 2), (GAVE_UP, 7), (KNET_SUSPECTS, 5), (HANGS, 6), (ASKS, 4),
            (ANOTHER_ASKS, -12), (FLAPS, -6), (HEARTBEATS_LOST, -6), (LATE_TOKENS, -3), (DELAYED, -8),
        ],
        ..DEFAULTS
    },
    Suspect {
        cause: "Messages to NODE arrive late, and none is lost.",
        check: "ping -c 20 -s 1400 ADDRESS  # slower than with -s 100?",
        remedy: "Find the scanner, filter or queue that holds packets back.",
        attribution: Attribution::NodeOrAny,
        needs: &[DELAYED],
        clues: &[(DELAYED, 10), (ASKS, 3), (FLAPS, -6), (LATE_TOKENS, -3)],
        ..DEFAULTS
    },
    Suspect {
        cause: "NODE gets too little processor time.",
        check: "vmstat 1 5; grep thrott /sys/fs/cgroup/*/coro*/cpu.stat  # on NODE",
        remedy: "Lift its limit or relieve its host, and keep `sched_rr` on.",
        attribution: Attribution::NodeOrAny,
        base: -1,
        needs: &[PAUSED, FLAPS, LATE_TOKEN, LATE_TOKENS, REQUESTS, ONE_SIDED],
        proof: Some(PAUSED_OFTEN),
        clues: &[
            (PAUSED_OFTEN, 7), (PAUSED, 5), (LATE, 3), (FLAPS, 3), (ALL_LINKS, 3), (ONE_SIDED, 3), (LATE_TOKENS, 1), (LATE_TOKEN, 2), (REQUESTS, 1),
            (NOTICES, -2), (SILENT, -4), (RESTARTS, -6),
        ],
        ..DEFAULTS
    },
    Suspect {
        cause: "NODE was pausedDETAIL.",
        check: "journalctl -u corosync | grep -e scheduled -e paused  # on NODE",
        remedy: "Find the snapshot, migration or overload, or raise `token` and restart.",
        detail: Detail::Pause,
        base: -1,
        proof: Some(PAUSED_ONCE),
        clues: &[
            (PAUSED, 7), (PAUSED_ONCE, 2), (LATE, 3), (UNAWARE, 1), (CAME_BACK, 2), (SILENT, 2), (ALL_LINKS, 2),
            (PAUSED_OFTEN, -2), (NOTICES, -4), (FLAPS, -2), (RESTARTS, -8), (NO_DAEMON, -8), (UNANSWERED, -5),
        ],
        ..DEFAULTS
    },
    Suspect {
        cause: "The network of NODE loses packets randomly.",
        check: "ping -c 200 -i 0.05 ADDRESS  # from another node: some are lost",
        remedy: "Repair the cable, port or overloaded network.",
        attribution: Attribution::NodeOrAny,
        needs: &[FLAPS, LATE_TOKEN, LATE_TOKENS, REQUESTS, HEARTBEATS_LOST, GAVE_UP],
        clues: &[
            (FLAPS, 6), (HEARTBEATS_LOST, 4), (LATE_TOKENS, 3), (REQUESTS, 3), (ASKS, 2), (LATE_TOKEN, 1), (GAVE_UP, 4),
            (PAUSED, -6), (LATE, -4), (ALL_LINKS, -5), (ONE_SIDED, -4), (SILENT, -5), (RESTARTS, -5), (UNANSWERED, -1),
        ],
        ..DEFAULTS
    },
    Suspect {
        cause: "All nodes lost one another at once: what they share has failed.",
        check: "corosync-quorumtool -s  # on another node: is it alone, too?",
        remedy: "Repair the switch, VLAN or firewall rule that all of them use.",
        attribution: Attribution::Nobody,
        needs: &[LONELY],
        clues: &[(ALL_ALONE, 10), (LONELY, 5), (REST_TOGETHER, -12), (FLAPS, -8), (UNANSWERED, -8)],
        ..DEFAULTS
    },
    Suspect {
        cause: "BOTH lost each other: the network between them has failed.",
        check: "ip -br link; nft list ruleset  # on both",
        remedy: "Repair cable, switch or firewall (5405/udp). Add a quorum device.",
        attribution: Attribution::Nobody,
        needs: &[TWO_LEFT],
        clues: &[(TWO_LEFT, 7), (FLAPS, -4), (UNANSWERED, -4)],
        ..DEFAULTS
    },
    Suspect {
        cause: "NODE was cut off from the networkDETAIL.",
        check: "ip -br link; ip -br addr; nft list ruleset  # on NODE",
        remedy: "Repair cable, switch port, interface or firewall (5405/udp).",
        detail: Detail::Absence,
        base: 1,
        clues: &[
            (RUNS_ALONE, 3), (NOTICES, 1), (UNAWARE, 2),
            (SILENT, -5), (RESTARTS, -5), (PAUSED, -6), (LATE, -1), (FLAPS, -4), (REFUSED, -2), (NO_DAEMON, -6), (UNANSWERED, -5),
            (GAVE_UP, -5), (TWO_LEFT, -4), (ALL_ALONE, -8),
        ],
        ..DEFAULTS
    },
];
