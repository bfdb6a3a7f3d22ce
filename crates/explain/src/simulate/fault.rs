//! The description of a class of fault that `explain` can simulate.
//!
//! The classes themselves are defined beside their causes, in `causes::splits`.

use std::fmt;

use serde::Serialize;

use super::builder::ScheduleBuilder;
use super::{Question, Remedy};
use crate::cause::Cause;

/// The circumstances under which a fault occurs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Circumstance {
    /// An ordinary start of the machines is enough.
    Ordinary,
    /// An occasional incident.
    Mishap,
    /// A permanent misconfiguration.
    Standing,
}

impl fmt::Display for Circumstance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Ordinary => "ordinary start",
            Self::Mishap => "mishap",
            Self::Standing => "misconfigured",
        })
    }
}

/// The node that a fault separates from the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Victim {
    /// Always the same node: the fault concerns its address, its file or its machine.
    Fixed,
    /// The machine that is up first, usually the first of the nodelist.
    First,
    /// Any node.
    Any,
}

/// A class of fault.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fault {
    /// The name, such as `gap-alone`.
    pub(crate) name: &'static str,
    /// The cause of the fault.
    pub(crate) cause: &'static Cause,
    /// A sentence that says what happens; `{}` stands for the victim's name.
    pub(crate) sentence: &'static str,
    /// The circumstances under which it occurs.
    pub(crate) circumstance: Circumstance,
    /// The node that it separates from the others.
    pub(crate) victim: Victim,
    /// Returns true if the fault can happen to the cluster in question.
    pub(crate) applies: fn(&Question) -> bool,
    /// Returns the remedies that may help. The second argument holds the upgrades to newer versions
    /// that are possible.
    pub(crate) remedies: fn(&Question, &[Remedy]) -> Vec<Remedy>,
    /// Adds the commands of one random schedule of this class to the builder.
    pub(crate) draw: fn(&mut ScheduleBuilder),
}

impl Fault {
    /// Returns the sentence for a node.
    pub(crate) fn describe(&self, victim: &str) -> String {
        self.sentence.replace("{}", victim)
    }
}

pub(crate) fn always(_: &Question) -> bool {
    true
}

pub(crate) fn on_knet(question: &Question) -> bool {
    question.is_knet
}
