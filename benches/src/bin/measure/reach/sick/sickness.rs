//! The faults of `measure sick`, and how each is applied to a host.
//!
//! A [`Sickness`] is what the user selects; it consists of one [`HostFault`] for each sick host.

use std::ops::Range;

use clap::ValueEnum;
use ringwright_conf::term::Failure;
use serde::Serialize;

use crate::reach::site::{Process, Site, now};

/// The round trip to a host that is far away, in ms.
const FAR: u32 = 40;

/// A fault to measure, which affects up to two hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Sickness {
    /// Nothing
    Well,
    /// Its cable is pulled
    Cut,
    /// Its process stands still for 4 s
    Paused,
    /// Its process stands still for 0.3 s of each second
    Hiccups,
    /// Its process runs for 20 ms of each 100, as under a CPU quota
    Throttled,
    /// It loses a fifth of the packets that reach it
    Lossy,
    /// Its cable is pulled for 0.5 s of each second
    Flapping,
    /// Its round trips take 40 ms
    Far,
    /// It is throttled, and a second host is lossy
    TwoSlow,
    /// It is paused, and a second host is far
    TwoAway,
}

/// What one host suffers from.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum HostFault {
    /// The process is stopped for the first number of seconds, then runs for the second, and so on.
    Stopped(f64, f64),
    /// The cable is disconnected for the first number of seconds, then connected for the second,
    /// and so on.
    Cut(f64, f64),
    /// A fifth of the incoming packets are dropped.
    Lossy,
    /// All its frames are delayed, for a round trip of [`FAR`].
    Far,
}

impl Sickness {
    pub(super) fn name(self) -> String {
        let value = self.to_possible_value().expect("no variant is hidden");
        value.get_name().into()
    }

    /// Returns the ailment of each sick host.
    pub(super) fn host_faults(self) -> Vec<HostFault> {
        match self {
            Self::Well => Vec::new(),
            Self::Cut => vec![HostFault::Cut(f64::INFINITY, 0.0)],
            Self::Paused => vec![HostFault::Stopped(4.0, f64::INFINITY)],
            Self::Hiccups => vec![HostFault::Stopped(0.3, 0.7)],
            Self::Throttled => vec![HostFault::Stopped(0.08, 0.02)],
            Self::Lossy => vec![HostFault::Lossy],
            Self::Flapping => vec![HostFault::Cut(0.5, 0.5)],
            Self::Far => vec![HostFault::Far],
            Self::TwoSlow => [Self::Throttled.host_faults(), Self::Lossy.host_faults()].concat(),
            Self::TwoAway => [Self::Paused.host_faults(), Self::Far.host_faults()].concat(),
        }
    }

    /// Returns the round trip that the site's switch must be able to add, in ms.
    pub(super) fn round_trip(self) -> u32 {
        FAR * u32::from(self.host_faults().contains(&HostFault::Far))
    }
}

impl HostFault {
    /// Makes a host sick during this time. It is well afterwards.
    pub(super) fn afflict(
        self,
        site: &Site<'_>,
        (node, process): (u32, &Process),
        time: Range<f64>,
    ) -> Result<(), Failure> {
        let (present, absent) = match self {
            Self::Stopped(present, absent) | Self::Cut(present, absent) => (present, absent),
            Self::Lossy | Self::Far => (f64::INFINITY, 0.0),
        };
        let set = |is_sick: bool| {
            match self {
                Self::Stopped(..) => process.set_stopped(is_sick),
                Self::Cut(..) => site.hosts.set_port(node, !is_sick),
                Self::Lossy => {
                    // The testbed's own loss only hits UDP, and the other stores use TCP.
                    let rule = "INPUT -i eth0 -m statistic --mode random --probability 0.2 -j DROP";
                    let verb = if is_sick { "-A" } else { "-D" };
                    site.hosts
                        .hosts
                        .shell(node as usize, &format!("iptables -w {verb} {rule}"));
                }
                Self::Far => return site.set_far(if is_sick { node } else { 0 }),
            }
            Ok(())
        };
        let mut next = time.start;
        while next < time.end {
            site.bench.sleep(next - now())?;
            set(true)?;
            let passed = site.bench.sleep(time.end.min(next + present) - now());
            set(false)?;
            passed?;
            next += present + absent;
        }
        Ok(())
    }
}
