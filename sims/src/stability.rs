//! Measures how often a ring changes although no node has failed: under loss, and while processes are paused.

use std::time::Duration;

use ringwright_node::{Event, Instant};
use serde::{Deserialize, Serialize};

use crate::Rng;
use crate::convergence::Site;
use crate::history::RecordKind;
use crate::run::run_until;
use crate::script::{Store, Verb};
use crate::settings::Settings;
use crate::setup::SetupError;
use crate::step::Step;
use crate::world::World;

/// The average time from the end of a token timeout after a pause to the next pause anywhere in the cluster. Pauses don't
/// overlap, as two at once would act like a single longer one.
pub const PAUSE_INTERVAL: Duration = Duration::from_secs(10);

/// A cluster to observe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StabilityTrial {
    /// The cluster; its losses begin once the first ring has formed.
    pub site: Site,
    /// Every [`PAUSE_INTERVAL`] on average, one node is paused for this percentage of the token timeout; 0 means never.
    pub pause: u32,
    /// The duration of the observation, s.
    pub seconds: u32,
    /// The seed of all random choices.
    pub seed: u64,
}

/// The observations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StabilityResult {
    /// The number of rings formed.
    pub changes: u32,
    /// The number of those rings that lacked a node.
    pub exclusions: u32,
    /// The number of times that a node lost quorum.
    pub quorum_losses: u32,
    /// The number of pauses.
    pub pauses: u32,
}

impl StabilityTrial {
    /// Forms a ring of all nodes without losses, then observes it. Returns `None` if no ring formed within a minute and two
    /// rounds of the protocol's own timers.
    pub fn run(&self) -> Result<Option<StabilityResult>, SetupError> {
        let settings = self.site.settings(self.seed)?;
        let mut world = Step::new(&settings);
        let mut rng = Rng::new(self.seed ^ 0x57AB);
        if !boot(&mut world, &settings, &self.site) {
            return Ok(None);
        }
        let seen = world.history().records.len();
        set_links(&mut world, &settings, &self.site, self.site.loss);
        let end = world.now() + Duration::from_secs(self.seconds.into());
        let pauses = self.pauses(&mut world, &settings, &mut rng, end);
        run_until(&mut world, end);
        Ok(Some(StabilityResult {
            pauses,
            ..count(&world, &settings, seen)
        }))
    }

    fn pauses(&self, world: &mut Step, settings: &Settings, rng: &mut Rng, end: Instant) -> u32 {
        let (token, ids) = (settings.timing.token(), settings.ids());
        let length = token * self.pause / 100;
        let mut count = 0;
        if self.pause == 0 {
            return count;
        }
        loop {
            let at = world.now() + token + rng.duration(2 * PAUSE_INTERVAL);
            if at + length >= end {
                return count;
            }
            run_until(world, at);
            let node = *rng.pick(&ids);
            world.apply(&Verb::Pause(node));
            run_until(world, at + length);
            world.apply(&Verb::Resume(node));
            count += 1;
        }
    }
}

fn set_links(world: &mut Step, settings: &Settings, site: &Site, loss: u32) {
    let (from, to, link) = (settings.ids(), settings.ids(), site.link(loss));
    world.apply(&Verb::Link { from, to, link });
}

fn boot(world: &mut Step, settings: &Settings, site: &Site) -> bool {
    set_links(world, settings, site, 0);
    let ids = settings.ids();
    for &node in &ids {
        let store = Store::Kept;
        world.apply(&Verb::Start { node, store });
    }
    let rounds = 2 * (settings.timing.token() + settings.timing.consensus());
    let limit = world.now() + rounds + Duration::from_mins(1);
    loop {
        let next = world.now() + Duration::from_secs(1);
        run_until(world, next);
        let mut statuses = ids.iter().map(|&node| world.status(node));
        if statuses.all(|status| status.is_some_and(|s| s.synchronised && s.members == ids)) {
            return true;
        }
        if world.now() > limit {
            return false;
        }
    }
}

/// Evaluates the history after the first `seen` records.
fn count(world: &Step, settings: &Settings, seen: usize) -> StabilityResult {
    let mut rings = Vec::new();
    let mut quorate = settings.ids();
    let mut counted = StabilityResult::default();
    for record in &world.history().records[seen..] {
        match &record.kind {
            RecordKind::Event(Event::Regular(ring)) if !rings.contains(&ring.ring_id) => {
                rings.push(ring.ring_id);
                counted.changes += 1;
                let short = ring.members.len() < settings.ids().len();
                counted.exclusions += u32::from(short);
            }
            RecordKind::Event(Event::Quorum { quorate: true, .. }) => {
                quorate.push(record.life.node);
            }
            RecordKind::Event(Event::Quorum { quorate: false, .. }) => {
                let node = record.life.node;
                counted.quorum_losses += u32::from(quorate.contains(&node));
                quorate.retain(|&other| other != node);
            }
            _ => {}
        }
    }
    counted
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::implementation::Implementation;

    fn watch(loss: u32, pause: u32) -> StabilityResult {
        let site = Site {
            implementation: Implementation::Corosync3_1_7,
            nodes: 3,
            token: 1000,
            is_patient: false,
            is_knet: false,
            token_coefficient: 0,
            loss,
            latency: 50,
        };
        let watch = StabilityTrial {
            site,
            pause,
            seconds: 600,
            seed: 1,
        };
        watch.run().expect("a valid file").expect("a first ring")
    }

    #[test]
    fn a_ring_without_faults_never_changes() {
        assert_eq!(watch(0, 0), StabilityResult::default());
    }

    #[test]
    fn half_of_all_datagrams_lost_change_a_ring() {
        assert!(watch(500, 0).changes > 0);
    }

    #[test]
    fn a_long_pause_excludes_a_node() {
        let seen = watch(0, 300);
        assert!(seen.pauses > 0);
        assert!(seen.exclusions >= seen.pauses / 2, "{seen:?}");
    }
}
