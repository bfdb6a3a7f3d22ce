//! The changes that concern several parts of a replica. A part returns such a change, and the
//! replica carries it out.

use alloc::boxed::Box;

use crate::format::message::Proposal;
use crate::format::stored::Term;
use crate::output::Stop;

/// A change of the term, or of the whole log.
#[derive(Debug)]
pub(super) enum Transition {
    /// Leave the present term, if any, and look for the next. If the other members still follow a
    /// sequencer, that sequencer admits this member again.
    Discover,
    /// Like `Discover`, but without waiting for the hellos of all members.
    Retry,
    /// Like `Retry`, because the sequencer is silent, or a majority finds the sequencer of this
    /// term slow.
    GiveUpSequencer(Option<Term>),
    /// Propose the next term, without an exchange of hellos.
    ProposeNextTerm,
    /// Begin the vote on the proposal of this node, which may be this member.
    Vote(u32, Box<Proposal>),
    /// Store the promise to follow the proposed term.
    Promise,
    /// Begin a term that a majority has agreed to, as its sequencer.
    Lead(Box<Proposal>),
    /// Replace the state by the log's snapshot.
    Load,
    /// Empty the log, which is from a failed attempt at the first start.
    DropLog,
    /// Drop the state and the log, because the state has entries that aren't in the agreed log.
    Diverge,
    /// End the replica.
    Stop(Stop),
}
