//! The methods of [`Node`] for its resource manager: changing the resource configuration, and reading resource events.

use ringwright_stack::manager::{Change, CibVersion, Event};
use tokio::sync::oneshot;

use crate::feed::{NodeEvent, Reader};
use crate::request::Control;
use crate::{Node, Refused};

impl Node {
    /// Returns resource events from now on: a part of [`Node::feed`].
    #[must_use]
    pub fn resource_events(&self) -> Reader<Event> {
        let pick = |event| match event {
            NodeEvent::Resource(event) => Some(event),
            _ => None,
        };
        self.feed.selected_events(pick)
    }

    /// Changes the shared configuration, and waits until every member has stored it. Returns the new version.
    ///
    /// # Errors
    ///
    /// [`Refused::Change`] with the manager's reason; [`Refused::NotStarted`] before the node has started; [`Refused::Ended`] if the node
    /// has ended.
    pub async fn change(&self, change: Change) -> Result<CibVersion, Refused> {
        let (reply, answer) = oneshot::channel();
        match self.request(Control::Change(change, reply), answer).await? {
            Some(result) => result.map_err(Refused::Change),
            None => Err(Refused::NotStarted),
        }
    }
}
