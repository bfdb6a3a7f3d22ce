//! Adds the statistics that the node's I/O driver measures to the `stats` map, with the names,
//! types and units of corosync 3.1.7. Monitoring tools written for corosync can thus read them.

use std::time::Duration;

use ringwright_node::unstable::Cmap;
use ringwright_runtime::{KnetStatistics, LinkStats, Statistics, Times};
use ringwright_totem::NodeId;
use ringwright_totem::cmap::Value::{self as CmapValue, U8, U32, U64};

use super::links::micros;

/// Above this number of consecutive gather phases, corosync suspects a firewall or a broken
/// interface.
const GATHERS_MAX: u32 = 3;
/// Above this number of consecutive failed sends, corosync suspects a firewall or a broken network
/// card.
const FAILED_SENDS_MAX: u32 = 10;

/// Adds the driver's keys to those of node `me`.
pub(crate) fn add(keys: &mut Cmap, me: NodeId, measured: &Statistics) {
    let gathers = keys.get("stats.srp.continuous_gather");
    let is_stuck = matches!(gathers, Some(U32(gathers)) if *gathers > GATHERS_MAX)
        || measured.failed_sends > FAILED_SENDS_MAX;
    let since_token = measured.since_token.unwrap_or_default().as_millis();
    let since_token = u64::try_from(since_token).unwrap_or(u64::MAX);
    let ring = [
        ("continuous_sendmsg_failures", U32(measured.failed_sends)),
        ("firewall_enabled_or_nic_failure", U8(is_stuck.into())),
        ("time_since_token_last_received", U64(since_token)),
    ];
    put(keys, "stats.srp.", ring);
    let Some(knet) = &measured.knet else {
        return;
    };
    add_handle(keys, knet);
    // corosync lists a link from the node to itself. We have no such link, so its counters are
    // zero.
    add_link(keys, (me, 0), true, u16::MAX, &LinkStats::default());
    for it in &knet.links {
        add_link(keys, (it.node, it.link), it.is_up, it.payload, &it.stats);
    }
}

/// Adds the keys `stats.knet.handle.*`. We never compress outgoing messages, so those counters are
/// zero.
fn add_handle(keys: &mut Cmap, knet: &KnetStatistics) {
    let counters = &knet.counters;
    let counts = [
        ("tx_crypt_packets", counters.encrypted),
        ("tx_crypt_byte_overhead", counters.encryption_overhead),
        ("rx_crypt_packets", counters.decrypted),
        ("rx_compressed_packets", counters.compressed),
        ("rx_compressed_size_bytes", counters.compressed_bytes),
        ("rx_compressed_original_bytes", counters.expanded_bytes),
        ("tx_compressed_packets", 0),
        ("tx_compressed_size_bytes", 0),
        ("tx_compressed_original_bytes", 0),
        ("tx_uncompressed_packets", 0),
    ];
    put(
        keys,
        "stats.knet.handle.",
        counts.map(|(name, count)| (name, U64(count))),
    );
    let works = [
        ("tx_crypt", knet.encryption),
        ("rx_crypt", knet.decryption),
        ("tx_compress", Times::default()),
        ("rx_compress", knet.decompression),
    ];
    for (work, times) in works {
        let summary = [
            ("min", nanos(times.min.unwrap_or(Duration::MAX))),
            ("ave", nanos(times.mean())),
            ("max", nanos(times.max)),
        ];
        put(keys, &format!("stats.knet.handle.{work}_time_"), summary);
    }
}

fn add_link(keys: &mut Cmap, (node, link): (NodeId, u8), is_up: bool, mtu: u16, stats: &LinkStats) {
    let prefix = format!("stats.knet.node{node}.link{link}.");
    let values = [
        ("enabled", U8(1)),
        ("connected", U8(is_up.into())),
        ("mtu", U32(mtu.into())),
        ("up_count", count(stats.ups)),
        ("down_count", count(stats.downs)),
        ("latency_ave", U32(micros(stats.latency.mean))),
        ("latency_max", U32(micros(stats.latency.max))),
        ("latency_min", U32(micros(stats.latency.min))),
        ("latency_samples", U32(stats.latency.samples)),
    ];
    put(keys, &prefix, values);
    for (direction, traffic) in [("rx", &stats.received), ("tx", &stats.sent)] {
        let kinds = [
            ("data", traffic.data),
            ("ping", traffic.ping),
            ("pong", traffic.pong),
            ("pmtu", traffic.mtu),
        ];
        let (mut packets, mut bytes, mut errors, mut retries) = (0, 0, 0, 0);
        for (kind, it) in kinds {
            let prefix = format!("{prefix}{direction}_{kind}_");
            put(
                keys,
                &prefix,
                [("packets", U64(it.packets)), ("bytes", U64(it.bytes))],
            );
            if direction == "tx" {
                put(
                    keys,
                    &prefix,
                    [("errors", count(it.errors)), ("retries", count(it.retries))],
                );
            }
            (packets, bytes) = (packets + it.packets, bytes + it.bytes);
            (errors, retries) = (errors + it.errors, retries + it.retries);
        }
        let totals = [("packets", U64(packets)), ("bytes", U64(bytes))];
        put(keys, &format!("{prefix}{direction}_total_"), totals);
        if direction == "tx" {
            // corosync really calls this key `rx_total_retries`, although it counts retries of
            // sends.
            put(
                keys,
                &prefix,
                [
                    ("tx_total_errors", U64(errors)),
                    ("rx_total_retries", U64(retries)),
                ],
            );
        }
    }
}

fn put<const N: usize>(keys: &mut Cmap, prefix: &str, values: [(&str, CmapValue); N]) {
    keys.extend(values.map(|(name, value)| (format!("{prefix}{name}"), value)));
}

fn count(number: u64) -> CmapValue {
    U32(u32::try_from(number).unwrap_or(u32::MAX))
}

fn nanos(time: Duration) -> CmapValue {
    U64(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX))
}
