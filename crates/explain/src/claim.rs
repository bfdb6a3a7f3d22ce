//! What a rule has found: a cause or a symptom, and the kind of evidence for it.
//!
//! A rule only says what its evidence is. How sure `explain` is of the claim depends also on the
//! other claims and on what is missing from the evidence, and the module `answer` decides that.

/// The kind of evidence for a claim; the strongest sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Support {
    /// A line, a file or a measurement shows the claim itself, and fits the incident.
    Proof,
    /// A comparison of the nodes' evidence shows the claim. That is only proof if no node's
    /// evidence is missing.
    Comparison,
    /// A line names a fault, but nothing ties that fault to the incident.
    Named,
    /// The claim is the best explanation of a pattern in the evidence.
    Inference,
    /// The claim is one of several explanations.
    Hint,
    /// The claim explains the evidence almost as well as the preceding claim, whose check tells the
    /// two apart.
    Rival,
}

/// What a claim says about the incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// It gives the reason why nodes are missing from the ring.
    Reason,
    /// It gives a reason that was found by weighing clues. It is dropped if a `Reason` is proven.
    Weighed,
    /// It reports another fault of the cluster, whether or not nodes are missing.
    Fault,
    /// It only describes a symptom, such as which nodes or votes are missing. It is dropped if a
    /// `Reason` is proven.
    Symptom,
}

/// A claim of a rule. Each text but `more` fits a line of 80 columns, if names are short.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Claim {
    /// The kind of evidence for it.
    pub(crate) support: Support,
    /// What is wrong, and on which node or link.
    pub(crate) cause: String,
    /// A shell command that confirms the cause. A trailing `#` comment says where to run it and
    /// what to look for.
    pub(crate) check: String,
    /// What to do about the cause.
    pub(crate) remedy: String,
    /// The evidence, with its file and line.
    pub(crate) why: String,
    /// Further details; may be empty.
    pub(crate) more: String,
}
