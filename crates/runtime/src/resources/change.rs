//! The methods of [`NodeHandle`] for its resource manager: changing the resource configuration, and
//! reading resource events.

use ringwright_node::unstable::manager::{Change, CibVersion, Event};
use tokio::sync::oneshot;

use crate::feed::{NodeEvent, Reader};
use crate::request::Control;
use crate::{NodeHandle, RequestError};

impl NodeHandle {
    /// Returns resource events from now on: a part of [`NodeHandle::feed`].
    #[must_use]
    pub fn resource_events(&self) -> Reader<Event> {
        let pick = |event| match event {
            NodeEvent::Resource(event) => Some(event),
            _ => None,
        };
        self.feed.selected_events(pick)
    }

    /// Changes the shared configuration, and waits until every member has stored it. Returns the
    /// new version.
    ///
    /// # Errors
    ///
    /// [`RequestError::Change`] with the manager's reason; [`RequestError::NotStarted`] before the
    /// node has started; [`RequestError::Ended`] if the node has ended.
    pub async fn change(&self, change: Change) -> Result<CibVersion, RequestError> {
        let (reply, answer) = oneshot::channel();
        match self.request(Control::Change(change, reply), answer).await? {
            Some(result) => result.map_err(RequestError::Change),
            None => Err(RequestError::NotStarted),
        }
    }
}
