//! Predicts the cost of a ring change from the steps of the protocol, for comparison with the measurements. Nothing here is
//! fitted.

use std::time::Duration;

use ringwright_node::ring::Cause;
use ringwright_node::ring::timing::{Timing, TimingKeys};
use ringwright_sims::Implementation;
use ringwright_sims::convergence::{BOOT, Fault};

use super::Line;

/// Token rotations until the last member has installed a ring: two for the commit token, four for the first ORF token.
const ROUNDS: f64 = 6.0;
/// Mean startup time of the simulated corosyncs, in seconds.
const LOADING: f64 = 0.2;

/// The predicted cost of a ring change.
#[derive(Clone, Copy, Debug)]
pub(super) struct Prediction {
    pub(super) seconds: f64,
    pub(super) datagrams: f64,
}

/// Returns `None` if the result depends on chance or on a timeout that may not occur.
pub(super) fn predict(line: Line, implementation: Implementation) -> Option<Prediction> {
    if line.parameters.loss > 0
        || line.fault == Fault::Boot && implementation != Implementation::Ringwright
    {
        return None;
    }
    let keys = TimingKeys {
        token: Some(line.parameters.token),
        token_coefficient: Some(line.parameters.token_coefficient),
        ..TimingKeys::default()
    };
    let timing = Timing::resolve(&keys, line.nodes as usize).ok()?;
    let timing = match implementation {
        Implementation::Ringwright if line.parameters.is_patient => timing.patient(),
        Implementation::Ringwright => timing,
        _ => timing.as_corosync(),
    };
    // A token held longer than that sets the pace instead, and the phase between the two rings is random.
    if line.fault == Fault::Heal && timing.rest() > timing.merge() {
        return None;
    }
    let nodes = f64::from(line.nodes);
    let latency = f64::from(line.parameters.latency) / 1e6;
    Some(RingChange::new(timing, nodes, latency).predict(line.fault))
}

/// The timing of a ring change; all times in seconds.
struct RingChange {
    timing: Timing,
    nodes: f64,
    /// Mean latency: the minimum plus up to as much again.
    hop: f64,
    /// Latency of the slowest of many JOINs.
    join: f64,
    /// Rotation time of the idle ring's token.
    period: f64,
}

impl RingChange {
    fn new(timing: Timing, nodes: f64, latency: f64) -> Self {
        let hop = 1.5 * latency;
        Self {
            nodes,
            hop,
            join: 2.0 * latency,
            period: timing.rest().as_secs_f64() + nodes * hop,
            timing,
        }
    }

    fn predict(&self, fault: Fault) -> Prediction {
        let (n, others) = (self.nodes, self.nodes - 1.0);
        match fault {
            // The last of n nodes starts within that time. The k-th start makes all k nodes send a JOIN, and the new node a
            // second one.
            Fault::Boot => {
                let last = BOOT.as_secs_f64() * n / (n + 1.0);
                self.forms(last + 3.0 * self.join, n, n * (n + 3.0) / 2.0)
            }
            // The others hear the node, it hears them, and they hear its reply.
            Fault::Join => {
                let is_corosync = self.timing.patience() == Some(Cause::Corosync);
                let loads = if is_corosync { LOADING } else { 0.0 };
                self.forms(loads + 3.0 * self.join, n, n + 1.0)
            }
            Fault::Leave => self.forms(2.0 * self.join, others, n),
            Fault::Kill if self.detects() => {
                let wait = self.timing.join();
                self.excludes(self.period / 2.0, wait, others, others)
            }
            Fault::Kill => {
                let noticed = self.silence() - self.period / 2.0;
                self.excludes(noticed, self.wait(), others, others)
            }
            Fault::Cut => {
                let (noticed, wait) = if let Some(noticed) = self.pings() {
                    (noticed, Duration::ZERO)
                } else {
                    (self.silence(), self.wait())
                };
                self.excludes(noticed - self.period / 2.0, wait, others, n)
            }
            // The half that notices last sets the time. A lone node gets no answers at all, and declares no node failed.
            Fault::Halves if n > 3.0 && self.pings().is_some() => {
                let noticed = self.pings().unwrap_or_default();
                self.excludes(noticed, Duration::ZERO, (n / 2.0).ceil(), n)
            }
            Fault::Halves => self.excludes(self.silence(), self.wait(), (n / 2.0).ceil(), n),
            // Both rings announce themselves, each on its own timer; the first announcement is enough.
            Fault::Heal => {
                let announced = self.timing.merge().as_secs_f64() + self.period / 2.0;
                self.forms(announced / 3.0 + 3.0 * self.join, n, n + 1.0)
            }
        }
    }

    fn detects(&self) -> bool {
        self.timing.detection().refused
    }

    /// Returns when members notice a host that leaves their pings unanswered, after the last rotation with it.
    fn pings(&self) -> Option<f64> {
        let detection = self.timing.detection();
        let is_on = !detection.unreachable.is_zero() && !detection.pulse.is_zero();
        let late = detection.pulse / 2 + detection.unreachable;
        is_on.then_some(self.period + late.as_secs_f64())
    }

    fn silence(&self) -> f64 {
        self.timing.silence().as_secs_f64()
    }

    /// Returns how long to wait for silent nodes.
    fn wait(&self) -> Duration {
        sooner(
            self.timing.detection().suspect_timeout,
            self.timing.consensus(),
        )
    }

    /// Nodes gather once they notice the fault, repeat their JOINs while they wait, and then announce which nodes they declared
    /// failed.
    fn excludes(&self, noticed: f64, wait: Duration, members: f64, gathering: f64) -> Prediction {
        let wait = wait.as_secs_f64();
        let joins = 2.0 + wait / self.timing.join().as_secs_f64();
        self.forms(noticed + wait + 2.0 * self.join, members, gathering * joins)
    }

    /// Adds the token rotations to the time `after` and the number of JOINs that each go to all nodes.
    fn forms(&self, after: f64, members: f64, joins: f64) -> Prediction {
        Prediction {
            seconds: after + ROUNDS * members * self.hop,
            datagrams: joins * (self.nodes - 1.0) + ROUNDS * members,
        }
    }
}

/// Returns the shorter timeout; a `detection` of zero is disabled.
fn sooner(detection: Duration, corosync: Duration) -> Duration {
    if detection.is_zero() {
        corosync
    } else {
        detection.min(corosync)
    }
}

#[cfg(test)]
mod tests {
    use super::super::Parameters;
    use super::*;

    /// The counts are from virtual time, without a token retransmission.
    #[test]
    fn predicted_datagrams_match_measurement() {
        let parameters = Parameters {
            token: 1000,
            is_patient: false,
            token_coefficient: 0,
            latency: 50,
            loss: 0,
        };
        for (fault, implementation, counted) in [
            (Fault::Leave, Implementation::Ringwright, 4411.0),
            (Fault::Join, Implementation::Ringwright, 4480.0),
            (Fault::Kill, Implementation::Corosync3_1_7, 103_826.0),
        ] {
            let nodes = 64;
            let predicted = predict(
                Line {
                    fault,
                    nodes,
                    parameters,
                },
                implementation,
            )
            .expect("a formula");
            let ratio = predicted.datagrams / counted;
            assert!((0.995..1.005).contains(&ratio), "{fault}: {predicted:?}");
        }
    }
}
