//! Stores the ring sequence, blocking the loop.

use std::sync::Arc;

use ringwright_node::Stable;
use tokio::time::{Instant, sleep_until};
use tracing::{error, info};

use super::Driver;
use crate::request::Control;
use crate::store::STORE_PAUSES;
use crate::{Ended, Executor, Store, Transport};

impl<T: Transport, S: Store, E: Executor> Driver<T, S, E> {
    /// Makes a ring sequence durable. No commit token may be sent before that, so if storing fails, the node pauses and retries.
    /// To its peers it looks like a paused process: they continue without it and let it rejoin afterwards.
    pub(super) async fn store(&mut self, stable: Stable) -> Result<(), Ended> {
        let mut pause = STORE_PAUSES.0;
        let mut waiting = Vec::new();
        while let Err(why) = self.store.save(stable).await {
            if self.leaving || !self.has_handles {
                return Err(Ended::Store(Arc::new(why)));
            }
            if pause == STORE_PAUSES.0 {
                error!(
                    "cannot store the ring's state: {why}; this node can't join a ring until that succeeds"
                );
            }
            let retry_at = Instant::now() + pause;
            loop {
                tokio::select! {
                    () = sleep_until(retry_at) => break,
                    control = self.inbox.control.recv() => match control {
                        Some(Control::Leave) | None => return Err(Ended::Store(Arc::new(why))),
                        Some(query @ (Control::Query(_) | Control::Counters(_) | Control::Statistics(_))) => {
                            self.on_control(Some(query))?;
                        }
                        Some(other) => waiting.push(other),
                    }
                }
            }
            pause = (pause * 2).min(STORE_PAUSES.1);
        }
        if pause > STORE_PAUSES.0 {
            info!("the ring's state is stored again");
        }
        self.delayed.extend(waiting);
        Ok(())
    }

    /// Handles control requests received while the node was paused.
    pub(super) fn take_delayed(&mut self) -> Result<(), Ended> {
        for control in std::mem::take(&mut self.delayed) {
            self.on_control(Some(control))?;
        }
        Ok(())
    }
}
