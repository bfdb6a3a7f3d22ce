//! Resolves the name on the command line of `ringwright sim` to a scenario or a kind of random
//! schedule.
//!
//! A unique prefix is enough, and a misspelt name gets a suggestion.

use ringwright_conf::term::Failure;
use ringwright_scheduler::cib::near;
use ringwright_step::Implementation;
use ringwright_step::scenario::{self, Scenario};
use ringwright_step::schedule::Schedule;

/// The former numbers of scenarios, which are still accepted, each with the current name.
const NUMBERS: [(&str, &str); 17] = [
    ("s01", "together"),
    ("s02", "staggered"),
    ("s03", "cut"),
    ("s04", "cut-at-start"),
    ("s05", "send-only"),
    ("s06", "receive-only"),
    ("s07", "one-path"),
    ("s08", "one-pair"),
    ("s09", "gap-alone"),
    ("s10", "gap-member"),
    ("s11", "gap-long"),
    ("s12", "twin"),
    ("s12b", "twin-later"),
    ("s13", "late-address"),
    ("s14", "other-key"),
    ("s15", "lists-itself"),
    ("s16", "pause"),
];

/// What a name can stand for.
#[derive(Clone, Copy, Debug)]
pub enum SubjectKind {
    /// A scenario with a fixed story and expectations.
    Scenario(&'static Scenario),
    /// A kind of random schedule, which is generated from the seed and only runs ringwright.
    Generated(Schedule),
}

impl SubjectKind {
    /// Returns all scenarios, and then all kinds of schedule.
    pub fn all() -> impl Iterator<Item = Self> {
        let scenarios = scenario::all().into_iter().map(Self::Scenario);
        scenarios.chain(Schedule::ALL.map(Self::Generated))
    }

    /// Returns the name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Scenario(scenario) => scenario.name,
            Self::Generated(schedule) => schedule.name(),
        }
    }

    /// Returns a description of what happens.
    pub fn sentence(self) -> &'static str {
        match self {
            Self::Scenario(scenario) => scenario.sentence,
            Self::Generated(Schedule::Random) => {
                "random faults and messages, then a quiet period, in which all must form one ring"
            }
            Self::Generated(Schedule::Swarm) => {
                "random faults in a slow world, in which a healthy majority must go on serving"
            }
        }
    }

    /// Returns the daemons that can be simulated.
    pub fn implementations(self) -> &'static [Implementation] {
        match self {
            Self::Scenario(scenario) => scenario.implementations,
            Self::Generated(_) => &[Implementation::Ringwright],
        }
    }
}

/// Returns the scenario or schedule with this name, or the only one whose name begins with it.
pub(crate) fn find(name: &str) -> Result<SubjectKind, Failure> {
    let renamed = NUMBERS.into_iter().find(|(number, _)| *number == name);
    let name = renamed.map_or(name, |(_, name)| name);
    if let Some(found) = SubjectKind::all().find(|it| it.name() == name) {
        return Ok(found);
    }
    let begin = SubjectKind::all().filter(|it| !name.is_empty() && it.name().starts_with(name));
    match begin.collect::<Vec<_>>().as_slice() {
        [one] => Ok(*one),
        [] => {
            let near = near::suggest(name, SubjectKind::all().map(SubjectKind::name));
            Err(Failure::new(format!(
                "no scenario `{name}`{near}; `ringwright sim list` shows all"
            )))
        }
        many => {
            let names: Vec<&str> = many.iter().map(|it| it.name()).collect();
            let names = names.join(", ");
            Err(Failure::new(format!("`{name}` may be any of {names}")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(name: &str) -> String {
        find(name).map_or_else(|failure| format!("{failure:?}"), |it| it.name().into())
    }

    #[test]
    fn a_name_wins_over_longer_ones_and_a_unique_prefix_will_do() {
        assert_eq!(found("twin"), "twin");
        assert_eq!(found("twin-"), "twin-later");
        assert_eq!(found("ran"), "random");
        assert!(found("").contains("no scenario ``; `ringwright"));
    }

    #[test]
    fn former_numbers_still_work() {
        for (number, name) in NUMBERS {
            assert_eq!(found(number), name);
        }
    }
}
