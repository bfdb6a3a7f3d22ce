//! A [`Case`] is a scenario with concrete parameters, drawn from a seed. Running it on an engine
//! gives a [`Run`]: the timeline, the final outcome, and any unmet expectations.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use ringwright_totem::Instant;
use serde::{Deserialize, Serialize};

use super::expect::Expectation;
use super::{CaseBuilder, Options, REPORT, Scenario};
use crate::Rng;
use crate::check::{self, Violation};
use crate::digest::Digest;
use crate::implementation::Implementation;
use crate::run::run_until;
use crate::script::{Script, text};
use crate::settings::Settings;
use crate::setup::Setup;
use crate::timeline::{Outcome, Timeline};
use crate::world::World;

/// The choice of a simulation engine at run time, as with the option `--engine`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Engine {
    /// [`Step`](crate::Step): the event queue.
    Step,
    /// `ringwright_sims::Turmoil`: the production loop.
    Turmoil,
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Step => "step",
            Self::Turmoil => "turmoil",
        })
    }
}

impl FromStr for Engine {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "step" => Ok(Self::Step),
            "turmoil" => Ok(Self::Turmoil),
            _ => Err(format!("unknown engine `{text}`: must be step or turmoil")),
        }
    }
}

/// A cluster, its script, and the expectations.
#[derive(Clone, Debug)]
pub struct Case {
    /// The cluster and the seed.
    pub settings: Settings,
    /// The script.
    pub script: Script,
    /// The time at which the script undoes the fault, if it does; see [`Case::observation_time`].
    pub repair: Option<Instant>,
    /// The end of the run.
    pub until: Instant,
    /// The expectations.
    pub expectations: Vec<Expectation>,
    /// The names and values of the parameters that were drawn from the seed. They are only for
    /// display.
    pub parameters: Vec<(&'static str, Duration)>,
}

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Run {
    /// The membership and quorum that each node reports at the end.
    pub outcome: Outcome,
    /// The membership and quorum that each node reports at [`Case::observation_time`]. Sweeps count
    /// these.
    pub seen: Outcome,
    /// Everything needed to draw the run.
    pub timeline: Timeline,
    /// The expectations that were not met.
    pub unmet: Vec<String>,
    /// The property that this history violates, if any.
    pub violation: Option<Violation>,
    /// The digest of everything that happened.
    pub digest: Digest,
}

impl Scenario {
    /// Creates the case for a seed.
    ///
    /// # Panics
    /// Panics if the scenario is invalid; a test makes sure that none is.
    #[must_use]
    pub fn case(&self, seed: u64, options: &Options) -> Case {
        let conf = if options.two_node {
            REPORT.to_owned()
        } else {
            REPORT.replace("  two_node: 1\n", "")
        };
        let setup = Setup::from_conf(&conf, options.implementation, &BTreeMap::new());
        let setup = setup.expect("the report's file describes machines");
        let token = Settings::from_setup(setup.clone(), 0).timing.token();
        let mut draft = CaseBuilder {
            implementation: options.implementation,
            two_node: options.two_node,
            rng: Rng::new(seed ^ 0x5CE9_A210),
            setup,
            token,
            parameters: Vec::new(),
        };
        let story = (self.story)(&mut draft);
        let script = text::parse(&story.script);
        let script = script.unwrap_or_else(|error| panic!("{}: script {error}", self.name));
        let expectations = Expectation::parse_all(&story.expect, token);
        Case {
            settings: Settings::from_setup(draft.setup, draft.rng.bits()),
            script,
            repair: story.repair.map(|repair| Instant::ZERO + repair),
            until: Instant::ZERO + story.until,
            expectations: expectations.unwrap_or_else(|error| panic!("{}: {error}", self.name)),
            parameters: draft.parameters,
        }
    }
}

impl Case {
    /// Creates a case without expectations.
    #[must_use]
    pub fn new(settings: Settings, script: Script, until: Instant) -> Self {
        Self {
            settings,
            script,
            repair: None,
            until,
            expectations: Vec::new(),
            parameters: Vec::new(),
        }
    }

    /// Returns the time at which the outcome is most informative: just before the repair, or at the
    /// end.
    #[must_use]
    pub fn observation_time(&self) -> Instant {
        let before = |repair: Instant| {
            let time = repair.since(Instant::ZERO);
            Instant::ZERO + time.saturating_sub(Duration::from_millis(1))
        };
        self.repair.map_or(self.until, before)
    }

    /// Runs the case and checks the history.
    pub fn run<W: World>(&self) -> Run {
        let mut world = W::new(&self.settings);
        for (at, command) in &self.script {
            run_until(&mut world, *at);
            world.apply(command);
        }
        run_until(&mut world, self.until);
        let (history, losses) = (world.history(), world.losses());
        let timeline = Timeline::new(history, &losses, &self.settings, self.until);
        let unmet = self
            .expectations
            .iter()
            .filter_map(|wanted| wanted.check(&timeline).err());
        Run {
            outcome: timeline.outcome(),
            seen: timeline.outcome_at(self.observation_time().as_nanos() / 1000),
            unmet: unmet.collect(),
            violation: check::safety(history, &self.settings).err(),
            digest: history.digest,
            timeline,
        }
    }

    /// Returns the implementation that the machines run, if they all run the same one.
    #[must_use]
    pub fn implementation(&self) -> Option<Implementation> {
        let setup = self.settings.setup.as_ref()?;
        let mut implementations = setup
            .machines
            .values()
            .map(|machine| machine.implementation);
        let first = implementations.next()?;
        implementations.all(|other| other == first).then_some(first)
    }
}
