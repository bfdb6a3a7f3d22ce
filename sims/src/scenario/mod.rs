//! Named scenarios of splits and other problems of three nodes with the report's configuration. Each has a script and
//! expectations, as measured on real corosync.
//!
//! ```
//! use ringwright_sims::scenario::{self, Options};
//! use ringwright_sims::{Step, Implementation};
//!
//! let cut = scenario::find("cut").unwrap();
//! let run = cut.case(7, &Options::new(Implementation::Corosync2_4_3)).run::<Step>().unwrap();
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

/// The report's corosync.conf, verbatim; `bindnetaddr` is that of the first node.
pub const REPORT: &str = include_str!("conf/report.conf");
/// What the report calls nodes 1 to 3. Its corosync.conf has other names for them, which it took over from a tutorial.
pub const REPORT_NAMES: [&str; 3] = ["master1", "master2", "master3"];
/// The report's corosync.conf for a node that only lists itself.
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
    story: fn(&mut Draft) -> Story,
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
    /// Uses the report's file with an implementation.
    #[must_use]
    pub const fn new(implementation: Implementation) -> Self {
        let two_node = true;
        Self {
            implementation,
            two_node,
        }
    }
}

/// The parameters of a case while it is being built.
struct Draft {
    implementation: Implementation,
    two_node: bool,
    rng: Rng,
    setup: Setup,
    /// The token timeout.
    token: Duration,
    parameters: Vec<(&'static str, Duration)>,
}

/// A script and its expectations.
struct Story {
    /// The script, as parsed by [`crate::script::text`].
    script: String,
    /// The expectations, one per line, in the syntax of [`Expectation`].
    expect: String,
    /// The time of the repair, if the state after it only shows that the repair works. Sweeps observe the state just before it.
    repair: Option<Duration>,
    /// The end of the run.
    until: Duration,
}

impl Draft {
    /// Draws a parameter and records it.
    fn time(&mut self, name: &'static str, from: f64, to: f64) -> f64 {
        let (from, to) = (Duration::from_secs_f64(from), Duration::from_secs_f64(to));
        let drawn = from + self.rng.duration(to.saturating_sub(from));
        // Use whole microseconds, as they are written into the script.
        let drawn = Duration::from_micros(u64::try_from(drawn.as_micros()).unwrap_or(0));
        self.parameters.push((name, drawn));
        drawn.as_secs_f64()
    }

    /// Returns true if exactly the majorities are quorate: for ringwright, and for any implementation without `two_node`.
    fn is_safe(&self) -> bool {
        !self.two_node || self.implementation == Implementation::Ringwright
    }

    /// Returns the latest time at which three nodes that started together at zero are in one ring. corosync usually needs less
    /// than a second. But if two nodes agree on a ring just as the third one sends its join, the node that received the join
    /// doesn't forward the commit token, and the other ignores joins until the token timeout expires: about one start in a
    /// thousand. ringwright listens (docs/internals/protocol.md, "Knowing deviations").
    fn formed(&self) -> &'static str {
        match self.implementation {
            Implementation::Ringwright => "1",
            _ => "1+T",
        }
    }

    /// Returns the time from when members stop hearing each other until they are in separate rings. corosync waits for the token
    /// and for consensus. ringwright waits for the token as written (3 s; `T` has 0.65 s more for a third node), and then for the
    /// suspected nodes.
    fn apart(&self) -> &'static str {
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
