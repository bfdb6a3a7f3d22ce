//! One drawn [`Fault`]: its kind, its hosts, its time and its parameters.
//!
//! The methods here work out the details, such as which paths are cut, so that the same fault has
//! the same effect in every simulator and on real hosts.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use crate::{FaultKind, Rng};

/// The rate of a [narrow link](FaultKind::NarrowLink), in kbit/s.
pub const NARROW_KBIT: u32 = 2000;

/// How long each sync takes on a [slow disk](FaultKind::SlowDisk).
pub const SLOW_SYNC: Duration = Duration::from_secs(2);

/// The on and off times of an intermittent fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DutyCycle {
    /// How long the fault is present each time.
    pub present: Duration,
    /// How long it is then absent.
    pub absent: Duration,
}

/// Something that happens to a host for a while. Hosts are numbered from 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// What happens.
    pub kind: FaultKind,
    /// The host that the fault hits.
    pub host: u32,
    /// The second host of the kinds that concern two hosts. Other kinds ignore it.
    pub other: u32,
    /// When the fault begins and ends, counted from the start of the run.
    pub time: Range<Duration>,
    /// The on and off times, if the fault is intermittent.
    pub duty_cycle: Option<DutyCycle>,
    /// The delay that the fault adds to each packet, or the longest time that a
    /// [busy](FaultKind::Busy) process waits for the processor.
    pub delay: Duration,
    /// How many packets in a thousand the fault loses or reorders.
    pub permille: u32,
    /// The seed from which further details of the fault are derived, such as the sides of a
    /// partition.
    pub seed: u64,
}

impl Fault {
    /// Creates a fault of one host that is present throughout, and neither delays nor loses
    /// packets.
    #[must_use]
    pub fn new(kind: FaultKind, host: u32, time: Range<Duration>) -> Self {
        Self {
            kind,
            host,
            other: host,
            time,
            duty_cycle: None,
            delay: Duration::ZERO,
            permille: 0,
            seed: 0,
        }
    }

    /// Returns the periods in which the fault is present, in order. There is more than one period
    /// if the fault is intermittent.
    #[must_use]
    pub fn active_periods(&self) -> Vec<Range<Duration>> {
        let Some(DutyCycle { present, absent }) = self.duty_cycle else {
            return vec![self.time.clone()];
        };
        let starts =
            std::iter::successors(Some(self.time.start), |at| Some(*at + present + absent));
        starts
            .take_while(|at| *at < self.time.end)
            .map(|at| at..self.time.end.min(at + present))
            .collect()
    }

    /// Returns true if the fault affects the packets from host `from` to host `to`. Only the caller
    /// knows which hosts are outside the cluster, so the kinds that depend on that affect all paths
    /// of their host here.
    #[must_use]
    pub fn hits(&self, from: u32, to: u32) -> bool {
        use FaultKind as K;
        let (host, other) = (self.host, self.other);
        let is_own = from == host || to == host;
        let coin = |number: u64| Rng::new(self.seed ^ number).chance(500);
        let side = |it: u32| it == host || it != other && coin(it.into());
        from != to
            && match self.kind {
                K::SendOnly | K::Queue => to == host,
                K::ReceiveOnly => from == host,
                K::OneWayCut | K::LossyPath | K::SmallMtu => (from, to) == (host, other),
                K::CutFromOne => is_own && (from == other || to == other),
                K::ManyCuts => is_own && coin(u64::from(from) << 32 | u64::from(to)),
                K::Partition => side(from) != side(to),
                K::ShortQueue => host == if self.is_outbound() { from } else { to },
                K::UnreliableNetwork => true,
                K::Cut
                | K::CutFromCluster
                | K::CutFromOutside
                | K::LostConnections
                | K::OneLink
                | K::Loss
                | K::Unreliable
                | K::Delay
                | K::NarrowLink
                | K::LatePackets
                | K::FilteredPings => is_own,
                _ => false,
            }
    }

    /// Returns the sender and the receiver of each path that the fault [affects](Self::hits), in a
    /// cluster with this many hosts.
    #[must_use]
    pub fn paths(&self, hosts: u32) -> Vec<(u32, u32)> {
        let all = (1..=hosts).flat_map(|from| (1..=hosts).map(move |to| (from, to)));
        all.filter(|&(from, to)| self.hits(from, to)).collect()
    }

    /// Returns true if a [short queue](FaultKind::ShortQueue) is in the host's uplink, and false if
    /// it is in the switch's port.
    #[must_use]
    pub fn is_outbound(&self) -> bool {
        self.seed.is_multiple_of(2)
    }

    /// Returns the rate of a [short queue](FaultKind::ShortQueue) in kbit/s, and its length in
    /// bytes.
    #[must_use]
    pub fn queue(&self) -> (u32, u32) {
        let mut rng = Rng::new(self.seed);
        (
            *rng.pick(&[10_000, 20_000]),
            *rng.pick(&[12_000, 25_000, 50_000]),
        )
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [from, to] = [self.time.start, self.time.end].map(|it| it.as_secs_f32());
        let [host, other] = [self.host, self.other].map(|it| format!("n{it}"));
        let what = self.kind.describe(&host, &other);
        write!(f, "{from:6.3} s to {to:6.3} s  {what}")?;
        self.duty_cycle
            .map_or(Ok(()), |DutyCycle { present, absent }| {
                write!(f, ", for {present:?} of each {:?}", present + absent)
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fault(kind: FaultKind, seed: u64) -> Fault {
        let time = Duration::ZERO..Duration::from_secs(1);
        Fault {
            other: 3,
            seed,
            ..Fault::new(kind, 2, time)
        }
    }

    #[test]
    fn cuts_have_their_direction() {
        for (kind, paths) in [
            (FaultKind::SendOnly, &[(1, 2), (3, 2)][..]),
            (FaultKind::ReceiveOnly, &[(2, 1), (2, 3)]),
            (FaultKind::OneWayCut, &[(2, 3)]),
            (FaultKind::CutFromOne, &[(2, 3), (3, 2)]),
            (FaultKind::Pause, &[]),
        ] {
            assert_eq!(fault(kind, 0).paths(3), paths, "{kind:?}");
        }
    }

    #[test]
    fn many_cuts_take_every_shape_and_spare_the_other_hosts() {
        let shapes = (0..200).map(|seed| fault(FaultKind::ManyCuts, seed).paths(3));
        let shapes: std::collections::BTreeSet<_> = shapes.collect();
        assert_eq!(shapes.len(), 16);
        assert!(
            shapes
                .iter()
                .flatten()
                .all(|path| path.0 == 2 || path.1 == 2)
        );
    }

    #[test]
    fn a_partition_has_two_sides() {
        for seed in 0..20 {
            let partition = fault(FaultKind::Partition, seed);
            assert!(partition.hits(2, 3));
            assert!(
                [1, 4, 5]
                    .iter()
                    .all(|&it| partition.hits(2, it) != partition.hits(it, 3))
            );
        }
    }

    #[test]
    fn the_last_spell_ends_with_the_fault() {
        let ms = Duration::from_millis;
        let (present, absent) = (ms(300), ms(100));
        let limping = Fault {
            duty_cycle: Some(DutyCycle { present, absent }),
            ..fault(FaultKind::Pause, 0)
        };
        assert_eq!(
            limping.active_periods(),
            [ms(0)..ms(300), ms(400)..ms(700), ms(800)..ms(1000)]
        );
    }
}
