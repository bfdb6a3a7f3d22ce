//! The last part of a schedule: a minority limps, no ring notices, and the others' calls must be answered in time.

use std::collections::VecDeque;

use crate::world::World;

/// The time for which the minority limps, in ms.
const LENGTH: u32 = 1300;
/// The time between two calls of a host, in ms.
const PERIOD: u32 = 25;
/// The time that a call may take besides a read lease of a sick host, in ms. Hosts need several ms for their steps.
const CALL_TIME: u32 = 50;
/// The time in which a sick sequencer has to be replaced, in ms.
const REACTION: u32 = 500;

#[derive(Clone, Copy, Debug)]
enum Sickness {
    /// The host stands still for the first of these numbers of ms, out of each second number.
    Stands(u32, u32),
    /// The same for its cable.
    Cut(u32, u32),
    /// It loses two fifths of its datagrams.
    Lossy,
    FullDisk,
}

const SICKNESSES: [Sickness; 7] = [
    Sickness::Stands(80, 100),
    Sickness::Stands(300, 1000),
    Sickness::Stands(1, 1),
    Sickness::Cut(500, 1000),
    Sickness::Cut(1, 1),
    Sickness::Lossy,
    Sickness::FullDisk,
];

impl World {
    /// Lets a host's sickness take effect at this time from its beginning. Returns true unless the host is well for the moment.
    fn afflict(&mut self, at: usize, sickness: Sickness, time: u32) -> bool {
        let host = &mut self.hosts[at];
        match sickness {
            Sickness::Stands(bad, period) => host.hangs = time % period < bad,
            Sickness::Cut(bad, period) => host.lost_fifths = 5 * usize::from(time % period < bad),
            Sickness::Lossy => host.lost_fifths = 2,
            Sickness::FullDisk => host.is_full = true,
        }
        host.hangs || host.lost_fifths > 0 || host.is_full
    }

    /// Makes a minority of these connected hosts limp while all hosts issue commands and reads.
    ///
    /// # Panics
    /// If a healthy host has to wait for that minority.
    pub(crate) fn limp(&mut self) {
        let count = self.hosts.len();
        let mut draw = || {
            (
                self.random(count),
                SICKNESSES[self.random(SICKNESSES.len())],
            )
        };
        let mut sick: Vec<_> = (0..(count - 1) / 2).map(|_| draw()).collect();
        sick.dedup_by_key(|it| it.0);
        // New processes have forgotten earlier sequencers. Tiny buffers would make healthy hosts slow.
        (self.has_tiny_buffers, self.reliability) = (false, usize::MAX);
        (0..count).for_each(|at| self.crash(at));
        self.connect(0..count);
        let limit = u32::try_from(self.lease.as_millis()).unwrap() * 11 / 10 + CALL_TIME;
        let (mut calls, mut exempt_until, mut replaced) = (VecDeque::new(), 0, Vec::new());
        for time in 0..LENGTH {
            for &(at, sickness) in &sick {
                let is_due = self.afflict(at, sickness, time)
                    && time % PERIOD == 0
                    && !replaced.contains(&at);
                let sequencer = || self.hosts[at].replica.as_ref()?.status().sequencer;
                // Each sick host may cost that time once.
                if is_due && sequencer() == u32::try_from(at).ok() {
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
