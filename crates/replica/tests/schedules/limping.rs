//! The last part of a schedule: a minority of the hosts is slow or unreliable ("limps"), but not
//! badly enough to leave the ring. The calls of the healthy hosts must still be answered in time.

use std::collections::VecDeque;

use crate::world::World;

/// The time for which the minority limps, in ms.
const LENGTH: u32 = 1300;
/// The time between two calls of a host, in ms.
const PERIOD: u32 = 25;
/// How long a call may take, in ms, in addition to waiting for a limping host's read lease to
/// expire. A host needs several ms for its steps.
const CALL_TIME: u32 = 50;
/// The time within which a limping sequencer has to be replaced, in ms.
const REACTION: u32 = 500;

#[derive(Clone, Copy, Debug)]
enum Limp {
    /// `Paused(length, period)`: the host is paused for `length` ms in every `period` ms.
    Paused(u32, u32),
    /// `Cut(length, period)`: the host is disconnected for `length` ms in every `period` ms.
    Cut(u32, u32),
    /// The host loses 40 % of its datagrams.
    Lossy,
    FullDisk,
}

const LIMPS: [Limp; 7] = [
    Limp::Paused(80, 100),
    Limp::Paused(300, 1000),
    Limp::Paused(1, 1),
    Limp::Cut(500, 1000),
    Limp::Cut(1, 1),
    Limp::Lossy,
    Limp::FullDisk,
];

impl World {
    /// Applies the fault to host `at`, `time` ms after the fault began. Returns false if the host
    /// is healthy at this moment.
    fn afflict(&mut self, at: usize, limp: Limp, time: u32) -> bool {
        let host = &mut self.hosts[at];
        match limp {
            Limp::Paused(bad, period) => host.hangs = time % period < bad,
            Limp::Cut(bad, period) => host.lost_fifths = 5 * usize::from(time % period < bad),
            Limp::Lossy => host.lost_fifths = 2,
            Limp::FullDisk => host.is_full = true,
        }
        host.hangs || host.lost_fifths > 0 || host.is_full
    }

    /// Makes a minority of these connected hosts limp while all hosts issue commands and reads.
    ///
    /// # Panics
    /// If a healthy host has to wait for that minority.
    pub(crate) fn limp(&mut self) {
        let count = self.hosts.len();
        let mut draw = || (self.random(count), LIMPS[self.random(LIMPS.len())]);
        let mut sick: Vec<_> = (0..(count - 1) / 2).map(|_| draw()).collect();
        sick.dedup_by_key(|it| it.0);
        // New processes have forgotten earlier sequencers. Tiny buffers would make healthy hosts
        // slow.
        (self.has_tiny_buffers, self.reliability) = (false, usize::MAX);
        (0..count).for_each(|at| self.crash(at));
        self.connect(0..count);
        let limit = u32::try_from(self.lease.as_millis()).unwrap() * 11 / 10 + CALL_TIME;
        let (mut calls, mut exempt_until, mut replaced) = (VecDeque::new(), 0, Vec::new());
        for time in 0..LENGTH {
            for &(at, limp) in &sick {
                let is_due =
                    self.afflict(at, limp, time) && time % PERIOD == 0 && !replaced.contains(&at);
                let sequencer = || self.hosts[at].replica.as_ref()?.status().sequencer;
                // Replacing the sequencer may delay calls once for each limping host.
                if is_due && sequencer().map(u32::from) == u32::try_from(at).ok() {
                    replaced.push(at);
                    exempt_until = time + REACTION;
                }
            }
            for at in (0..count).filter(|_| time % PERIOD == 0) {
                if !self.hosts[at].hangs {
                    self.command(at, None);
                    self.read(at);
                }
                if sick.iter().all(|it| it.0 != at) {
                    let command = self.hosts[at].replica.as_ref().unwrap().last_command();
                    calls.push_back((time, at, command, self.requests));
                }
            }
            self.work_for_a_millisecond();
            while let Some((issued, at, command, read)) =
                calls.pop_front_if(|it| it.0.max(exempt_until) + limit <= time)
            {
                let host = &self.hosts[at];
                assert!(
                    !host.commands.contains_key(&command) && !host.reads.contains_key(&read),
                    "the majority waits: host {at}, from {issued} to {time} ms, beside {sick:?}:\n{}",
                    self.describe()
                );
            }
        }
    }
}
