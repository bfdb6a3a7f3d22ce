//! The decoders of a replica's log, snapshots, backups and datagrams. Checksums are corrected, so
//! that mutations get past them.
#![no_main]

use std::time::Duration;

use ringwright_replica::cluster::{Command, Datagram, Registry};
use ringwright_replica::format::backup::Manifest;
use ringwright_replica::format::{FileKind, log_file};
use ringwright_replica::{Config, Failure, Log, Output, Peers, Replica, SnapshotFile, State};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The decoder of a program's snapshots, which is private to its crate.
#[path = "../../crates/ringwright/src/replication/replica/codec.rs"]
#[expect(dead_code, reason = "only the decoder is used")]
mod codec;

/// A small buffer for `codec`, so that short inputs cross its end.
mod snapshots {
    pub(crate) const BUFFER: usize = 16;
}

/// A state that takes any command.
struct Nothing;

impl State for Nothing {
    fn apply(&mut self, _: u64, _: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
        Ok(Some(Vec::new()))
    }
}

fn log(data: &[u8]) {
    let (mut bytes, mut at) = (data.to_vec(), 0);
    let _ = log_file::read(&bytes, 1);
    while let Some(&[magic, len, _]) = bytes
        .get(at..)
        .and_then(|it| it.as_chunks().0.first_chunk())
        && let Some(content) = bytes[at + 24..].get(..u64::from_le_bytes(len) as usize)
    {
        let (sum, next) = (
            xxh3_64_with_seed(content, u64::from_le_bytes(magic)),
            at + content.len() + 28,
        );
        bytes[at + 16..at + 24].copy_from_slice(&sum.to_le_bytes());
        at = next;
    }
    if let Ok(content) = log_file::read(&bytes, 1) {
        Replica::new(Config::new(1, [1], 1), content.log, Duration::ZERO).status();
    }
}

fn backup(data: &[u8]) {
    let mut bytes = data.to_vec();
    let _ = Manifest::decode(&bytes);
    bytes.resize(504, 0);
    bytes.extend(xxh3_64(&bytes[16..]).to_le_bytes());
    if let Ok(manifest) = Manifest::decode(&bytes) {
        assert_eq!(
            Manifest::decode(&[&bytes[..16], &manifest.encode()].concat()),
            Ok(manifest)
        );
    }
}

fn snapshot(data: &[u8]) {
    let content = FileKind::Snapshot.content(data).unwrap_or(data);
    let whole = postcard::take_from_bytes::<Registry>(content)
        .ok()
        .filter(|it| it.1.is_empty());
    assert_eq!(
        codec::read::<Registry>(&mut &*content).ok(),
        whole.map(|it| it.0)
    );
}

/// Lets two replicas found a cluster and commit commands. The input chooses one of their datagrams,
/// and the bits to flip in it.
///
/// The run ends once that datagram has been handled. Peers have the cluster's key, so the protocol
/// needn't survive a peer that lies.
fn datagram(mut turn: u8, bits: &[u8]) {
    let mut now = Duration::ZERO;
    let mut replicas =
        [0, 1].map(|me| Replica::new(Config::new(me, [0, 1], 7 << me), Log::default(), now));
    replicas
        .iter_mut()
        .for_each(|it| it.on_members(now, &[0, 1].into()));
    let mut all_peers = [0, 1].map(|me| Peers::new(me, Vec::new()));
    for round in 0..40 {
        now += Duration::from_millis(10);
        replicas.reverse();
        all_peers.reverse();
        let [peers, other_peers] = &mut all_peers;
        let [replica, other] = &mut replicas;
        replica.on_timeout(now);
        replica.command(vec![1]);
        replica.read(now, round);
        while let Some(output) = replica.poll_output(now, peers) {
            match output {
                Output::Save { id, .. } => replica.on_saved(now, id),
                Output::Apply(batch) => replica.on_applied(now, batch.run(&mut Nothing)),
                Output::Compact(_) => replica.on_compacted::<()>(
                    now,
                    Ok(Some(SnapshotFile {
                        len: 1,
                        sum: round,
                        version: 0,
                    })),
                ),
                Output::ReadPart(part) => replica.on_part_read(part, vec![0].into()),
                Output::WritePart { .. } => replica.on_part_written(now, true),
                Output::Load { .. } => replica.on_loaded(now, true),
                _ => {}
            }
        }
        while let Some((to, mut bytes)) = peers.poll_transmit(now) {
            if turn == 0 {
                bytes.resize(bytes.len().max(bits.len()), 0);
                bytes
                    .iter_mut()
                    .zip(bits)
                    .for_each(|(byte, bits)| *byte ^= bits);
            }
            let packets = other_peers.on_datagram(now, 1 - to, &bytes);
            let is_decoded = packets.is_some_and(|all| {
                all.into_iter()
                    .all(|it| other.on_packet(now, other_peers, it))
            });
            if turn == 0 {
                return;
            }
            assert!(is_decoded);
            turn -= 1;
        }
    }
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| match data {
    [b'd', turn, bits @ ..] => datagram(turn % 64, bits),
    _ => {
        log(data);
        backup(data);
        snapshot(data);
        let _ = (
            postcard::from_bytes::<Command>(data),
            postcard::from_bytes::<Datagram>(data),
        );
    }
});
