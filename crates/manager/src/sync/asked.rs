//! Changes that callers on this node are waiting for.

use serde::{Deserialize, Serialize};

use crate::config::stored_cib::CibVersion;
use crate::io::Output;
use crate::shared::change::{Change, ChangeError};
use crate::{Instant, Manager};

/// A change that a caller is waiting for.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Asked {
    pub(crate) change: Change,
    pub(crate) progress: AskedProgress,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum AskedProgress {
    /// Waiting for the ring to accept it.
    Queued,
    /// Accepted by the ring, not yet delivered.
    Sent,
    /// To be sent later: it was delivered before the members had settled, or they are about to gain quorum.
    Again,
    /// Applied. All members still have to store it.
    Made {
        term: u64,
        version: CibVersion,
        at: Instant,
    },
}

impl Manager {
    pub(crate) fn answer(&mut self, id: u64, result: Result<CibVersion, ChangeError>) {
        self.asked.remove(&id);
        self.outputs.push_back(Output::Changed { id, result });
    }
}
