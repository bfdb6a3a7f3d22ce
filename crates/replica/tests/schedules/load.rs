//! A search over large states, narrow links and overload, in which links, disks and the program
//! take time. Its checkers bound the time in which an empty member catches up, that member's effect
//! on the writers, and what overload may cost.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use ringwright_replica::{Config, Failure, Log, Output, Peers, Replica, SnapshotFile, State};
use xxhash_rust::xxh3::xxh3_64_with_seed;

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);
/// The member that joins, and that has the narrow link.
const JOINER: u32 = 2;

/// The conditions of one run. Sizes are in bytes, and rates are per second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Case {
    /// The size of the state.
    state: u32,
    /// True if the state has a store of its own.
    has_store: bool,
    /// The size of the log and of each buffer. Small buffers make a small state behave like a large
    /// state.
    buffer: usize,
    /// The rate of the joiner's link.
    link: u32,
    /// The round trip to the joiner.
    round_trip: Duration,
    /// Each datagram is delayed by up to this much, so datagrams overtake each other.
    jitter: Duration,
    /// Of 256 datagrams, this many are lost.
    loss: u32,
    /// The rate of commands.
    commands: u32,
    /// The size of a command.
    command: u32,
    /// The time that the state needs for a command.
    apply: Duration,
    /// The first host applies commands this many times as fast as the other hosts.
    speedup: u32,
    /// For how long the joiner's link fails when half of the snapshot has arrived.
    outage: Duration,
}

/// Counts its commands.
struct Counter(u32);

impl State for Counter {
    fn apply(&mut self, _: u64, _: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
        self.0 += 1;
        Ok(Some(Vec::new()))
    }
}

struct Host {
    replica: Replica,
    peers: Peers,
    /// The archive's chunks, by their offsets.
    archive: BTreeMap<u64, Bytes>,
    /// When each pending command was issued.
    issued: BTreeMap<u64, Duration>,
}

type Event = Box<dyn FnOnce(&mut Host, Duration)>;

#[derive(Default)]
struct Site {
    case: Case,
    now: Duration,
    hosts: Vec<Host>,
    /// What happens at which host, by time and serial number.
    events: BTreeMap<(Duration, u64), (u32, Event)>,
    serial: u64,
    /// The commands go to the first so many hosts, in turn.
    writers: u32,
    calls: u32,
    next_call: Duration,
    /// When the joiner's link is free again.
    free_at: Duration,
    /// Until when that link is down.
    down_until: Duration,
    /// The bytes of snapshots that were received.
    fetched: u64,
    /// The latencies of the commands that were answered.
    latencies: Vec<Duration>,
    refused: usize,
    /// The most that a host has kept in its archive's file, and in its log.
    most: (u64, u64),
}

impl Site {
    fn new(case: Case, writers: u32) -> Self {
        let mut site = Self {
            case,
            writers,
            next_call: 2 * SECOND,
            ..Self::default()
        };
        site.hosts = (0..3).map(|me| site.boot(me)).collect();
        site
    }

    fn boot(&mut self, me: u32) -> Host {
        let Case {
            buffer, has_store, ..
        } = self.case;
        let config = Config::new(me, 0..3, self.random())
            .with_own_store(has_store)
            .with_log_bytes(buffer)
            .with_buffer_bytes(buffer)
            .with_part_bytes(buffer / 24);
        self.events.retain(|_, it| it.0 != me);
        self.later(me, Duration::ZERO, |it, now| {
            it.replica.on_members(now, &[0, 1, 2].into());
        });
        Host {
            replica: Replica::new(config, Log::default(), self.now),
            peers: Peers::new(me, Vec::new()),
            archive: BTreeMap::new(),
            issued: BTreeMap::new(),
        }
    }

    fn random(&mut self) -> u64 {
        self.serial += 1;
        xxh3_64_with_seed(&[], self.serial)
    }

    fn later(
        &mut self,
        at: u32,
        delay: Duration,
        event: impl FnOnce(&mut Host, Duration) + 'static,
    ) {
        self.serial += 1;
        self.events
            .insert((self.now + delay, self.serial), (at, Box::new(event)));
    }

    fn transmit(&mut self, from: u32, to: u32, bytes: Vec<u8>) {
        let mut delay = MS / 10;
        if [from, to].contains(&JOINER) {
            let queue = self.free_at.saturating_sub(self.now);
            if u32::from(self.random().to_le_bytes()[0]) < self.case.loss
                || self.now < self.down_until
                || to == JOINER && queue > 300 * MS
            {
                return;
            }
            delay = self.case.round_trip / 2
                + self.case.jitter * u32::from(self.random().to_le_bytes()[0]) / 255;
            if to == JOINER {
                let wait = queue + SECOND * u32::try_from(bytes.len()).unwrap() / self.case.link;
                (self.free_at, delay) = (self.now + wait, delay + wait);
            }
        }
        self.later(to, delay, move |it, now| {
            for packet in it.peers.on_datagram(now, from, &bytes).unwrap() {
                assert!(it.replica.on_packet(now, &mut it.peers, packet));
            }
        });
    }

    /// Carries out an output. A sync takes 1 ms, and files are read and written at 1 GB/s.
    fn handle(&mut self, at: u32, output: Output) {
        let (host, file_time) = (&mut self.hosts[at as usize], Duration::from_nanos);
        match output {
            Output::Save { id, .. } => {
                self.later(at, MS, move |it, now| it.replica.on_saved(now, id));
            }
            Output::Apply(batch) => {
                let mut counter = Counter(0);
                let mut applied = batch.run(&mut counter);
                applied.duration = self.case.apply * counter.0
                    / if at == 0 { self.case.speedup.max(1) } else { 1 };
                self.later(at, applied.duration, |it, now| {
                    it.replica.on_applied(now, applied);
                });
            }
            Output::Compact(job) => {
                let status = host.replica.status();
                self.most = (
                    self.most.0.max(status.archive_bytes),
                    self.most.1.max(status.log_bytes),
                );
                let len = if job.commands > 0 && job.needs_file {
                    self.case.state.into()
                } else {
                    0
                };
                let file = job.needs_file.then_some(SnapshotFile {
                    len,
                    sum: self.serial,
                    version: 0,
                });
                self.later(at, MS + file_time(len), move |it, now| {
                    it.replica.on_compacted::<()>(now, Ok(file));
                });
            }
            Output::Load { file, .. } => self.later(at, file_time(file.len), |it, now| {
                it.replica.on_loaded(now, true);
            }),
            Output::ReadPart(part) => self.later(at, file_time(part.len as u64), |it, _| {
                let bytes = vec![0; part.len];
                it.replica.on_part_read(part, bytes.into());
            }),
            Output::WritePart { bytes, .. } => {
                self.fetched += bytes.len() as u64;
                self.later(at, file_time(bytes.len() as u64), |it, now| {
                    it.replica.on_part_written(now, true);
                });
            }
            Output::WriteArchive { offset, bytes } => {
                host.archive.insert(offset, bytes);
                self.later(at, MS / 4, |it, _| it.replica.on_archived(true));
            }
            Output::ReadArchive(part) => self.later(at, MS / 4, move |it, _| {
                it.replica.on_archive_read(&part, &it.archive[&part.offset]);
            }),
            Output::Answer { number, .. } => self.latencies.push(
                self.now
                    .saturating_sub(host.issued.remove(&number).unwrap()),
            ),
            Output::Voters(_) => {}
            output => panic!("{output:?}"),
        }
    }

    /// Runs for a time.
    fn pass(&mut self, time: Duration) {
        let end = self.now + time;
        loop {
            let timers = (0..).zip(&self.hosts).flat_map(|(at, it)| {
                [it.replica.poll_timeout(), it.peers.poll_timeout()]
                    .map(|due| (due.unwrap_or(Duration::MAX), at))
            });
            let (timer, mut at) = timers.min().unwrap();
            let event = self.events.keys().next().map_or(end, |it| it.0);
            self.now = self.now.max(timer.min(event).min(self.next_call).min(end));
            if self.now == end {
                return;
            }
            if event <= self.now {
                let event;
                (at, event) = self.events.pop_first().unwrap().1;
                event(&mut self.hosts[at as usize], self.now);
            } else if timer <= self.now {
                self.hosts[at as usize].replica.on_timeout(self.now);
            } else {
                (at, self.calls, self.next_call) = (
                    self.calls % self.writers,
                    self.calls + 1,
                    self.now + SECOND / self.case.commands,
                );
                let host = &mut self.hosts[at as usize];
                if host.replica.room() == 0 {
                    self.refused += 1;
                } else {
                    host.issued.insert(
                        host.replica.command(vec![0; self.case.command as usize]),
                        self.now,
                    );
                }
            }
            while let Host { replica, peers, .. } = &mut self.hosts[at as usize]
                && let Some(output) = replica.poll_output(self.now, peers)
            {
                self.handle(at, output);
            }
            while let Some((to, bytes)) = self.hosts[at as usize].peers.poll_transmit(self.now) {
                self.transmit(at, to, bytes);
            }
        }
    }
}

/// Wipes the joiner, and checks how it catches up. Returns the most bytes that an archive's file
/// has had.
fn catch_up(case: Case) -> u64 {
    let mut site = Site::new(case, 1);
    site.pass(4 * SECOND);
    site.hosts[JOINER as usize] = site.boot(JOINER);
    // Pings, rosters and digests take about 3 kB a second.
    let (began, spare) = (site.now, case.link - 3000 - case.commands * case.command);
    // Besides the snapshot, the joiner lacks a log, a buffer that it has to drop, and the writes
    // during the outage.
    let bytes = case.state + 2 * u32::try_from(case.buffer).unwrap();
    let limit = 2 * (SECOND * bytes / spare + case.outage * case.link / spare)
        + 40 * (case.round_trip + case.jitter)
        + SECOND;
    site.latencies.clear();
    site.fetched = 0;
    let mut expendable = 0;
    while !site.hosts[JOINER as usize].replica.has_vote()
        || site.hosts[JOINER as usize].replica.commands() + u64::from(case.commands)
            < site.hosts[0].replica.commands()
    {
        assert!(
            site.now < began + limit,
            "not caught up after {limit:?}: {case:?}\n{:?}",
            site.hosts[JOINER as usize].replica.status()
        );
        if site.fetched > u64::from(case.state / 2) && site.down_until.is_zero() {
            site.down_until = site.now + case.outage;
            // If the donor is silent for longer than the transfer has taken so far, the joiner may
            // begin again with another donor.
            if site.now < began + case.outage {
                expendable = case.state;
            }
        }
        site.pass(10 * MS);
    }
    println!(
        "{:.1?} of at most {limit:.1?}: {case:?}",
        site.now.saturating_sub(began)
    );
    assert!(
        (case.state.into()..=(case.state + expendable).into()).contains(&site.fetched),
        "not exactly one snapshot: {case:?}"
    );
    assert!(
        site.latencies.iter().all(|it| *it < 5 * MS),
        "the writer has waited: {case:?}"
    );
    assert!(
        site.most.1 < 12 * case.buffer as u64 + u64::from(case.state / 3),
        "{:?}: {case:?}",
        site.most
    );
    site.most.0
}

/// Returns a function that draws from a list, for each seed. `RINGWRIGHT_SCHEDULES` scales the
/// number of seeds.
fn seeds() -> impl Iterator<Item = impl Fn(&[u32]) -> u32> {
    let count = std::env::var("RINGWRIGHT_SCHEDULES")
        .map_or(crate::SCHEDULES, |it| it.parse().unwrap())
        / 25;
    (0..count).map(|seed| {
        move |list: &[u32]| {
            list[usize::from(
                xxh3_64_with_seed(format!("{list:?}").as_bytes(), seed).to_le_bytes()[0],
            ) % list.len()]
        }
    })
}

#[test]
fn a_member_catches_up_with_one_snapshot_in_bounded_time() {
    let archived = seeds().map(|draw| {
        let (link, round_trip) = (
            draw(&[30_000, 125_000, 1_000_000, 4_000_000]),
            MS * draw(&[1, 10, 40, 100]),
        );
        let (commands, percent) = (
            if link < 1_000_000 { 10 } else { 50 },
            draw(&[1, 30, 60, 70]),
        );
        catch_up(Case {
            state: link * draw(&[1, 3, 8]),
            has_store: draw(&[0, 1]) == 1,
            buffer: link as usize / 2,
            link,
            round_trip,
            jitter: round_trip * draw(&[0, 0, 1, 4]) / 10,
            commands,
            command: link / 100 * percent / commands,
            loss: draw(&[0, 2]),
            outage: SECOND * draw(&[0, 0, 3]),
            ..Case::default()
        })
    });
    assert!(
        archived.filter(|it| *it > 0).count() > 3,
        "the archive's file is hardly used"
    );
}

#[test]
fn new_entries_only_flow_again_once_the_gap_is_small() {
    catch_up(Case {
        state: 30_000,
        buffer: 15_000,
        link: 30_000,
        round_trip: 40 * MS,
        loss: 2,
        commands: 10,
        command: 1800,
        outage: 3 * SECOND,
        ..Case::default()
    });
}

#[test]
fn jitter_that_reorders_nothing_leaves_a_narrow_link_busy() {
    catch_up(Case {
        state: 90_000,
        has_store: true,
        buffer: 15_000,
        link: 30_000,
        round_trip: 100 * MS,
        jitter: 40 * MS,
        commands: 10,
        command: 2100,
        outage: 3 * SECOND,
        ..Case::default()
    });
}

#[test]
fn a_gigabyte_crosses_a_long_path_at_half_its_rate_or_more() {
    for (state, jitter, loss) in [
        (1_000_000_000, Duration::ZERO, 0),
        (200_000_000, 2 * MS, 0),
        (50_000_000, Duration::ZERO, 2),
    ] {
        catch_up(Case {
            state,
            has_store: true,
            buffer: 6 << 20,
            link: 100_000_000,
            round_trip: 40 * MS,
            loss,
            jitter,
            commands: 100,
            command: 10_000,
            ..Case::default()
        });
    }
}

#[test]
fn overload_is_refused_and_ends_with_the_load() {
    let mut seen = BTreeSet::new();
    for draw in seeds() {
        let (capacity, factor) = (draw(&[50, 500, 2000]), draw(&[2, 3, 10]));
        let case = Case {
            buffer: 6 << 20,
            link: u32::MAX,
            round_trip: MS * draw(&[1, 40]),
            commands: capacity * factor,
            command: 10,
            apply: SECOND / capacity,
            speedup: draw(&[1, 1, 2]).min(if factor == 2 { 2 } else { 1 }),
            ..Case::default()
        };
        let writers = draw(&[1, 3]);
        // There are only a few dozen cases, and a case always runs the same way.
        if !seen.insert((case, writers)) {
            continue;
        }
        let mut site = Site::new(case, writers);
        site.pass(8 * SECOND);
        assert!(
            site.latencies.len() > 6 * capacity as usize * 9 / 10 && site.refused > 0,
            "{}: {case:?}",
            site.latencies.len()
        );
        assert!(site.latencies.iter().all(|it| *it < 4 * SECOND), "{case:?}");
        site.case.commands = capacity / 10;
        site.pass(SECOND);
        (site.latencies, site.refused) = (Vec::new(), 0);
        site.pass(SECOND);
        assert!(
            site.refused == 0 && site.latencies.iter().max().unwrap() < &(120 * MS),
            "{:?}: {case:?}",
            site.latencies
        );
    }
}
