//! Named scenarios that show how a cluster of three nodes can split, or otherwise go wrong.
//! `ringwright sim` runs them.
//!
//! Each scenario has a script of faults, and expectations that were measured on real corosync. All
//! use the corosync.conf of one user's bug report, "the report", in which the node master1
//! sometimes formed a cluster of its own; see [`master1`].
//!
//! ```
//! use ringwright_step::scenario::{self, Options};
//! use ringwright_step::{Step, Implementation};
//!
//! let cut = scenario::find("cut").unwrap();
//! let run = cut.case(7, &Options::new(Implementation::Corosync2_4_3)).run::<Step>();
//! assert_eq!(run.unmet, Vec::<String>::new());
//! assert_eq!(run.outcome.to_string(), "1:{1,2,3}Q 2:{1,2,3}Q 3:{1,2,3}Q");
//! ```

mod case;
mod expect;
mod faults;
mod gaps;
pub mod master1;
mod paths;
mod starts;
mod twins;

use std::time::Duration;

use crate::Rng;
use crate::implementation::Implementation;
use crate::setup::Setup;

pub use case::{Case, Engine, Run};
pub use expect::{Expectation, ExpectationError};

/// The corosync.conf from the bug report, verbatim; `bindnetaddr` is that of the first node.
pub const REPORT: &str = include_str!("conf/report.conf");
/// The names that the bug report's text gives to nodes 1 to 3. Its corosync.conf has other names,
/// which were copied from a tutorial.
pub const REPORT_NAMES: [&str; 3] = ["master1", "master2", "master3"];
/// A variant of [`REPORT`] whose nodelist only has the first node.
pub const ALONE: &str = include_str!("conf/alone.conf");

/// A named scenario.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    /// The name, such as `gap-alone`.
    pub name: &'static str,
    /// A one-sentence description.
    pub sentence: &'static str,
    /// The implementations for which it is relevant.
    pub implementations: &'static [Implementation],
    /// Draws the scenario's parameters, and returns its script and expectations.
    story: fn(&mut CaseBuilder) -> ScenarioText,
}

/// Options for running a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// The implementation that the machines run.
    pub implementation: Implementation,
    /// True if the file keeps the line `two_node: 1`.
    pub two_node: bool,
}

impl Options {
    /// Returns the options for running an implementation with the unchanged [`REPORT`].
    #[must_use]
    pub const fn new(implementation: Implementation) -> Self {
        let two_node = true;
        Self {
            implementation,
            two_node,
        }
    }
}

/// The state from which a scenario builds one [`Case`].
struct CaseBuilder {
    /// The software that the machines run.
    implementation: Implementation,
    /// True if the file keeps the line `two_node: 1`.
    two_node: bool,
    /// The generator for the scenario's parameters, derived from the seed.
    rng: Rng,
    /// The machines, which the scenario may modify.
    setup: Setup,
    /// The token timeout.
    token: Duration,
    /// The parameters drawn so far, each with its name.
    parameters: Vec<(&'static str, Duration)>,
}

/// A script and its expectations.
struct ScenarioText {
    /// The script, as parsed by [`crate::script::text`].
    script: String,
    /// The expectations, one per line, in the syntax of [`Expectation`].
    expect: String,
    /// The time at which the script undoes the fault, if it does. Sweeps count the state just
    /// before that time, because the final state only shows that the repair works.
    repair: Option<Duration>,
    /// The end of the run.
    until: Duration,
}

impl CaseBuilder {
    /// Draws a time between `from` and `to` seconds, records it under `name`, and returns it in
    /// seconds.
    fn time(&mut self, name: &'static str, from: f64, to: f64) -> f64 {
        let (from, to) = (Duration::from_secs_f64(from), Duration::from_secs_f64(to));
        let drawn = from + self.rng.duration(to.saturating_sub(from));
        // Use whole microseconds, as they are written into the script.
        let drawn = Duration::from_micros(u64::try_from(drawn.as_micros()).unwrap_or(0));
        self.parameters.push((name, drawn));
        drawn.as_secs_f64()
    }

    /// Returns true if a partition is quorate exactly when it has a majority. That holds for
    /// ringwright, and for any implementation without `two_node`.
    fn is_safe(&self) -> bool {
        !self.two_node || self.implementation == Implementation::Ringwright
    }

    /// Returns the latest time at which three nodes that started together at zero are in one ring,
    /// in the syntax of expectations.
    ///
    /// corosync usually needs less than a second. But in about one start in a thousand, two nodes
    /// agree on a ring just as the third sends its JOIN. The node that received the JOIN then
    /// doesn't forward the commit token, and the other ignores JOINs until the token timeout
    /// expires. ringwright doesn't ignore them (docs/internals/protocol.md).
    fn formed_by(&self) -> &'static str {
        match self.implementation {
            Implementation::Ringwright => "1",
            _ => "1+T",
        }
    }

    /// Returns the time from a cut until both sides have separate rings, in the syntax of
    /// expectations. corosync waits for the token timeout `T` and then for consensus. ringwright's
    /// fast failure detection takes 2.3 s here.
    fn split_after(&self) -> &'static str {
        match self.implementation {
            Implementation::Ringwright => "2.3",
            _ => "2.2T",
        }
    }

    /// Returns the token timeout in seconds.
    fn token(&self) -> f64 {
        self.token.as_secs_f64()
    }
}

/// Returns all scenarios: `master1`, and the others by name.
#[must_use]
pub fn all() -> Vec<&'static Scenario> {
    let families = [starts::ALL, faults::ALL, paths::ALL, gaps::ALL, twins::ALL];
    let mut all: Vec<_> = families.into_iter().flatten().collect();
    all.sort_by_key(|scenario| scenario.name);
    all.insert(0, &master1::MASTER1);
    all
}

/// Finds a scenario by its name.
#[must_use]
pub fn find(name: &str) -> Option<&'static Scenario> {
    all().into_iter().find(|scenario| scenario.name == name)
}
