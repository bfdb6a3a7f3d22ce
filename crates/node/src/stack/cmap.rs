//! The node's state as keys, types and values of corosync's configuration map, as
//! `corosync-cmapctl` shows them.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use ringwright_totem::NodeEntry;
use ringwright_totem::cmap::Value;
use ringwright_totem::ring::Stats;
use ringwright_totem::ring::keys::TIMING_KEYS;
use ringwright_totem::ring::timing::Timing;

use super::{MemberState, Stack};

/// Keys and values, sorted bytewise like the output of corosync's tools.
pub type Cmap = BTreeMap<String, Value>;

/// Services of a ring, by id.
const SERVICES: [(u16, &str); 4] = [(0, "cmap"), (2, "cpg"), (3, "quorum"), (5, "votequorum")];

impl Stack {
    /// Returns the `runtime` and `internal_configuration` keys. The caller adds the keys from
    /// corosync.conf.
    ///
    /// Source: the key listing of corosync 3.1.7. Omitted are message counts of the services, and
    /// keys of services that don't exist here (cfg, pload, mon, wd).
    #[must_use]
    pub fn cmap(&self) -> Cmap {
        let mut cmap = Cmap::new();
        self.put_members(&mut cmap);
        self.put_votequorum(&mut cmap);
        put_timing(self.engine().ring().timing(), &mut cmap);
        let votequorum = self.engine().quorum().is_some();
        for (id, name) in SERVICES.iter().filter(|(id, _)| *id != 5 || votequorum) {
            let prefix = format!("internal_configuration.service.{id}");
            cmap.insert(
                format!("{prefix}.name"),
                Value::Str(format!("corosync_{name}")),
            );
            cmap.insert(format!("{prefix}.ver"), Value::U32(0));
            cmap.insert(
                format!("runtime.services.{name}.service_id"),
                Value::U16(*id),
            );
        }
        cmap
    }

    /// Returns the keys of the `stats` map: the ring's counters.
    ///
    /// Besides corosync's there are `malformed`, `unlisted` and `implausible`, which add up to
    /// `rx_msg_dropped`. The caller adds what needs a clock or a socket.
    #[must_use]
    pub fn cmap_stats(&self) -> Cmap {
        let stats = self.engine().ring().stats();
        let mut cmap: Cmap = counters(stats)
            .into_iter()
            .map(|(name, count)| (format!("stats.srp.{name}"), Value::U64(count)))
            .collect();
        let gauges = [
            ("continuous_gather", stats.continuous_gather),
            ("mtt_rx_token", stats.mtt_rx_token.get()),
            ("avg_token_workload", stats.avg_token_workload.get()),
            ("avg_backlog_calc", stats.avg_backlog_calc.get()),
        ];
        cmap.extend(gauges.map(|(name, value)| (format!("stats.srp.{name}"), Value::U32(value))));
        cmap
    }

    fn put_members(&self, cmap: &mut Cmap) {
        for (id, member) in self.members() {
            let mut put = |key: &str, value| {
                cmap.insert(format!("runtime.members.{id}.{key}"), value);
            };
            if let Some(version) = member.config_version {
                put("config_version", Value::U64(version));
            }
            put(
                "ip",
                Value::Str(self.entry(*id).map_or_else(String::new, links)),
            );
            put("join_count", Value::U32(member.join_count));
            let status = match member.state {
                MemberState::Joined => "joined",
                MemberState::Left => "left",
            };
            put("status", Value::Str(status.to_string()));
        }
    }

    fn put_votequorum(&self, cmap: &mut Cmap) {
        let Some(quorum) = self.engine().quorum() else {
            return;
        };
        let runtime = quorum.runtime();
        let extremes = runtime.lowest_and_highest;
        let keys = [
            ("this_node_id", Some(Value::U32(self.config().me().0))),
            ("two_node", Some(Value::U8(runtime.two_node))),
            ("ev_barrier", Some(Value::U32(runtime.ev_barrier))),
            (
                "wait_for_all_status",
                runtime.wait_for_all_status.map(|on| Value::U8(on.into())),
            ),
            (
                "lowest_node_id",
                extremes.map(|(lowest, _)| Value::U32(lowest.0)),
            ),
            (
                "highest_node_id",
                extremes.map(|(_, highest)| Value::U32(highest.0)),
            ),
            ("atb_type", runtime.tie_breaker.map(Value::U32)),
            (
                "qdevice_can_operate",
                runtime.device_can_operate.map(|on| Value::U8(on.into())),
            ),
            (
                "qdevice_master_wins",
                runtime.device_master_wins.map(|on| Value::U8(on.into())),
            ),
        ];
        for (key, value) in keys {
            if let Some(value) = value {
                cmap.insert(format!("runtime.votequorum.{key}"), value);
            }
        }
    }
}

/// Formats a node's addresses. corosync ends each with a space.
fn links(node: &NodeEntry) -> String {
    if node.links.len() < 2 {
        return format!("r(0) ip({}) ", node.address);
    }
    let links = node.links.iter().enumerate();
    let links = links.map(|(link, address)| format!("r({link}) ip({address}) "));
    links.collect::<Vec<_>>().concat()
}

fn put_timing(timing: &Timing, cmap: &mut Cmap) {
    for key in TIMING_KEYS {
        if let Some(in_force) = key.in_force {
            let path = format!("runtime.config.totem.{}", key.name);
            cmap.insert(path, Value::U32(in_force(timing)));
        }
    }
}

fn counters(stats: &Stats) -> [(&'static str, u64); 26] {
    [
        ("commit_entered", stats.commit_entered),
        ("commit_token_lost", stats.commit_token_lost),
        ("consensus_timeouts", stats.consensus_timeouts),
        ("gather_entered", stats.gather_entered),
        ("gather_token_lost", stats.gather_token_lost),
        ("implausible", stats.implausible),
        ("malformed", stats.malformed),
        ("mcast_retx", stats.mcast_retx),
        ("mcast_rx", stats.mcast_rx),
        ("mcast_tx", stats.mcast_tx),
        ("memb_commit_token_rx", stats.memb_commit_token_rx),
        ("memb_commit_token_tx", stats.memb_commit_token_tx),
        ("memb_join_rx", stats.memb_join_rx),
        ("memb_join_tx", stats.memb_join_tx),
        ("memb_merge_detect_rx", stats.memb_merge_detect_rx),
        ("memb_merge_detect_tx", stats.memb_merge_detect_tx),
        ("operational_entered", stats.operational_entered),
        ("operational_token_lost", stats.operational_token_lost),
        ("orf_token_rx", stats.orf_token_rx),
        ("orf_token_tx", stats.orf_token_tx),
        ("recovery_entered", stats.recovery_entered),
        ("recovery_token_lost", stats.recovery_token_lost),
        ("rx_msg_dropped", stats.rx_msg_dropped()),
        ("token_hold_cancel_rx", stats.token_hold_cancel_rx),
        ("token_hold_cancel_tx", stats.token_hold_cancel_tx),
        ("unlisted", stats.unlisted),
    ]
}
