//! Sets the transient node attributes that agents report, such as the result of a health check.
//!
//! As in Pacemaker's attrd, an attribute can have a dampening delay. A new value is only sent to
//! the other members after that delay, so that a brief flap moves no resources.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ringwright_node::unstable::manager::{Change, ChangeError, PRIVATE};
use ringwright_runtime::{NodeHandle, RequestError};
use tokio::task::spawn_local;
use tokio::time::sleep;
use tracing::warn;

use crate::control::resources::ClusterNode;

/// The time between attempts to send a value while the cluster can't accept changes, for example
/// without quorum.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The number of attempts after which the value is discarded.
const ATTEMPTS: u32 = 60;

/// A node's name and an attribute's name.
type Key = (String, String);

/// Values not yet sent to the other members, and the delay of each attribute.
#[derive(Debug, Default)]
pub(crate) struct Attributes {
    /// The newest value of each attribute that is still waiting to be sent. It is shared with the
    /// tasks that send the values.
    pending: Rc<RefCell<BTreeMap<Key, String>>>,
    /// The last dampening delay that was given for each attribute name.
    delays: RefCell<BTreeMap<String, Duration>>,
}

/// A request to set an attribute.
pub(crate) struct SetRequest {
    /// The name of the node.
    pub(crate) node: String,
    /// The name of the attribute.
    pub(crate) name: String,
    /// The new value; an empty value removes the attribute.
    pub(crate) value: String,
    /// True if the attribute is only for agents, and hidden from rules.
    pub(crate) is_private: bool,
    /// The attribute's new delay; `None` keeps the last one.
    pub(crate) delay: Option<Duration>,
}

impl Attributes {
    /// Sets an attribute after its dampening delay. Without a delay, all members have the value
    /// when this returns, unless the cluster can't accept changes now; a background task then
    /// retries.
    pub(crate) async fn set(
        &self,
        handle: &NodeHandle,
        setting: SetRequest,
    ) -> Result<(), RequestError> {
        let SetRequest {
            node,
            mut name,
            value,
            is_private,
            delay,
        } = setting;
        let (name_of_node, public, private) =
            (node.clone(), name.clone(), format!("{PRIVATE}{name}"));
        let pending =
            [&private, &public].map(|name| self.pending.borrow().keys().any(|(_, it)| it == name));
        let known = handle.query(move |it| {
            let shared = it.manager()?.shared();
            let exists = |name| {
                shared
                    .nodes
                    .values()
                    .any(|node| node.attributes.contains_key(name))
            };
            let id = shared.node_of(&name_of_node)?;
            Some((
                shared.nodes[&id].attributes.clone(),
                [&private, &public].map(exists),
            ))
        });
        let Some((known, exists)) = known.await? else {
            return Err(RequestError::Change(ChangeError::UnknownNode(node)));
        };
        // The first change of an attribute, on any node, decides whether it is private. Agents rely
        // on that.
        if exists[0] || pending[0] || is_private && !exists[1] && !pending[1] {
            name.insert(0, PRIVATE);
        }
        let delay = self.update_delay(&name, delay);
        let key = (node, name);
        let is_pending = self.pending.borrow().contains_key(&key);
        if !is_pending && known.get(&key.1) == Some(&value) {
            return Ok(());
        }
        self.pending.borrow_mut().insert(key.clone(), value);
        if is_pending {
            // A task is already waiting to send this attribute, and will pick up the new value.
            return Ok(());
        }
        if delay.is_zero() && try_set(handle, &self.pending, &key).await? {
            return Ok(());
        }
        let (handle, pending) = (handle.clone(), Rc::clone(&self.pending));
        spawn_local(async move {
            sleep(delay).await;
            for _ in 0..ATTEMPTS {
                match try_set(&handle, &pending, &key).await {
                    Ok(true) => return,
                    Ok(false) => sleep(RETRY_INTERVAL).await,
                    Err(error) => {
                        let (node, name) = &key;
                        warn!(
                            "cannot set attribute {name} of node {node}: {error}; the new value is dropped"
                        );
                        break;
                    }
                }
            }
            pending.borrow_mut().remove(&key);
        });
        Ok(())
    }

    /// Updates and returns the delay of an attribute.
    fn update_delay(&self, name: &str, new: Option<Duration>) -> Duration {
        let mut delays = self.delays.borrow_mut();
        if let Some(delay) = new {
            delays.insert(name.to_owned(), delay);
        }
        delays.get(name).copied().unwrap_or_default()
    }

    /// Adds the values that haven't been sent yet to `nodes`, so that an agent reads back what it
    /// has just written.
    pub(crate) fn add_to(&self, nodes: &mut [ClusterNode]) {
        for ((node, name), value) in &*self.pending.borrow() {
            let Some(node) = nodes.iter_mut().find(|it| it.name == *node) else {
                continue;
            };
            match name.strip_prefix(PRIVATE) {
                Some(name) => node.private.insert(name.to_owned(), value.clone()),
                None => node.attributes.insert(name.clone(), value.clone()),
            };
        }
    }
}

/// Sends the pending value of an attribute. Returns false if the cluster can't accept changes now.
async fn try_set(
    handle: &NodeHandle,
    pending: &RefCell<BTreeMap<Key, String>>,
    key: &Key,
) -> Result<bool, RequestError> {
    loop {
        let Some(value) = pending.borrow().get(key).cloned() else {
            return Ok(true);
        };
        let change = Change::Attribute {
            node: key.0.clone(),
            name: key.1.clone(),
            value: Some(value.clone()),
        };
        match handle.change(change).await {
            Err(RequestError::Change(ChangeError::NoQuorum | ChangeError::Lost)) => {
                return Ok(false);
            }
            Err(error) => {
                pending.borrow_mut().remove(key);
                return Err(error);
            }
            Ok(_) => {}
        }
        // If the value has changed again while it was being sent, send the new one too.
        let mut pending = pending.borrow_mut();
        if pending.get(key) == Some(&value) {
            pending.remove(key);
            return Ok(true);
        }
    }
}
