//! [`ReplicatedNode::shards`], which spreads a program's shards or other work items over the nodes
//! so that each item has at most one owner.
//!
//! The registry decides the owners. This module encodes the items, and returns a [`OwnerGuard`] for
//! each item that this node gets.

use std::collections::BTreeMap;
use std::future::IntoFuture;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use ringwright_replica::cluster::ITEMS_MAX;
use serde::Serialize;

use super::candidacy::CandidacyHandle;
use super::guard::{Owner, OwnerGuard};
use super::leadership::registry_name;
use super::publisher::PublishedChannels;
use crate::Ended;
use crate::replication::{ReplicatedNode, ShardsError};

/// The maximum length of an encoded item, in bytes.
pub(crate) const KEY_MAX: usize = 255;

/// The settings of an assignment; see [`ReplicatedNode::shards`]. Await this value to make the node
/// a candidate for the items.
#[must_use]
#[derive(Debug)]
pub struct ShardsBuilder<T> {
    /// The node that becomes a candidate.
    node: ReplicatedNode,
    name: String,
    items: Vec<T>,
    /// How long this node may take to release an item that is moved away.
    grace: Duration,
}

impl ReplicatedNode {
    /// Makes this node a candidate for owning a share of these items, such as shards.
    ///
    /// Each item has at most one owner, which is chosen among the voters that are candidates for
    /// it. The items are spread evenly, and as few as possible move: a fourth node takes 12 of 48
    /// items, and when a node is lost, only its own items move.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let socket = std::net::UdpSocket::bind("127.0.0.1:0")?;
    /// # let node = ringwright::Node::builder(1).replication().peers([(1, socket.local_addr()?)]).socket(socket).clear_text().start().await?;
    /// # async fn serve(_: u32) {}
    /// let mut mine = node.shards("shards", 0..48).await?;
    /// // A real program calls `next` in a loop, for as long as it runs.
    /// let (shard, guard) = mine.next().await?;
    /// tokio::spawn(async move {
    ///     tokio::select! {
    ///         () = guard.ending() => {} // Dropping the guard lets the next owner start.
    ///         () = serve(shard) => {}
    ///     }
    /// });
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// Nodes compare items by their encoding, so all nodes must use the same type. Another call
    /// with the same name replaces this node's list of items.
    ///
    /// Cancel safe: if the future is dropped, the node's candidacy is unchanged.
    ///
    /// # Errors
    ///
    /// When awaited: for more than 1024 items, an item that is repeated or has more than 255 bytes,
    /// an invalid name, too many candidacies, or if the node has ended.
    pub fn shards<T: Serialize>(
        &self,
        name: &str,
        items: impl IntoIterator<Item = T>,
    ) -> ShardsBuilder<T> {
        ShardsBuilder {
            node: self.clone(),
            name: name.into(),
            // One item more than the limit is enough to report the error, even for an endless
            // iterator.
            items: items.into_iter().take(ITEMS_MAX + 1).collect(),
            grace: Duration::from_secs(1),
        }
    }
}

impl<T: Serialize> ShardsBuilder<T> {
    /// Sets how long the program may take to drop an item's guards after [`OwnerGuard::ending`] has
    /// returned. After that, the item is taken away anyway. Default: 1 s.
    pub fn grace(mut self, time: Duration) -> Self {
        // The cap, of over a century, keeps a deadline from overflowing if the program passes
        // `Duration::MAX`.
        self.grace = time.min(Duration::from_hours(1 << 20));
        self
    }

    /// Checks and encodes the items, and makes the node a candidate.
    fn start(self) -> Result<Shards<T>, ShardsError> {
        let group = registry_name("assignment", &self.name)?;
        if self.items.len() > ITEMS_MAX {
            return Err(ShardsError::TooManyItems);
        }
        let mut items = BTreeMap::new();
        for item in self.items {
            let Some(key) = postcard::to_allocvec(&item)
                .ok()
                .filter(|key| key.len() <= KEY_MAX)
            else {
                return Err(ShardsError::ItemTooLong);
            };
            if items.insert(key, item).is_some() {
                return Err(ShardsError::DuplicateItem);
            }
        }
        let (cluster, keys) = (&self.node.cluster, items.keys().cloned().collect());
        let candidacy = cluster.become_candidate(&self.node, group, keys, self.grace)?;
        let published = self.node.published.clone();
        Ok(Shards {
            candidacy,
            items,
            published,
            last: 0,
        })
    }
}

impl<T: Serialize + Send + 'static> IntoFuture for ShardsBuilder<T> {
    type Output = Result<Shards<T>, ShardsError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async { self.start() })
    }
}

/// This node's share of some items; see [`ReplicatedNode::shards`].
///
/// The node stops being a candidate when its last handle is dropped, also by a panic, and the other
/// nodes then take the items at once. The handles are the clones of this value, the results of
/// other calls of `shards` with the same name, and their [`OwnerGuard`]s.
#[derive(Clone, Debug)]
#[must_use = "the candidacy ends when this is dropped"]
pub struct Shards<T> {
    /// Keeps the node a candidate.
    candidacy: Arc<CandidacyHandle>,
    /// The program's items, by their encoding.
    items: BTreeMap<Vec<u8>, T>,
    /// The channels that show the items' owners.
    published: PublishedChannels,
    /// The last fencing token that [`Shards::next`] has returned.
    last: u64,
}

impl<T: Clone> Shards<T> {
    /// Returns up to `count` of this node's items whose fencing tokens are above `token`.
    fn items_after_token(&self, token: u64, count: usize) -> Vec<(T, OwnerGuard)> {
        let ownerships = self.published.ownerships.borrow();
        let own = ownerships
            .range(token + 1..)
            .filter(|(_, ownership)| ownership.group == self.candidacy.group);
        own.filter_map(|(_, ownership)| {
            Some((
                self.items.get(&ownership.key)?.clone(),
                ownership.guard(&self.candidacy)?,
            ))
        })
        .take(count)
        .collect()
    }

    /// Waits for the next item that this node gets. An item that returns to this node comes with a
    /// new guard and a higher fencing token. Cancel safe.
    ///
    /// # Errors
    ///
    /// If the node has ended.
    pub async fn next(&mut self) -> Result<(T, OwnerGuard), Ended> {
        loop {
            if let Some((item, guard)) = self.items_after_token(self.last, 1).pop() {
                self.last = guard.token();
                return Ok((item, guard));
            }
            self.candidacy
                .node
                .cluster
                .changed(&mut self.published.ownerships)
                .await?;
        }
    }

    /// Returns the items that this node owns now, and isn't about to give away.
    #[must_use]
    pub fn owned(&self) -> Vec<(T, OwnerGuard)> {
        self.items_after_token(0, usize::MAX)
    }

    /// Returns an item's owner as this node last knew it; `None` if the item has no owner, or this
    /// node isn't quorate. Use it to redirect clients to the owner.
    #[must_use]
    pub fn owner(&self, item: &T) -> Option<Owner>
    where
        T: Serialize,
    {
        let key = postcard::to_allocvec(item).ok()?;
        self.published
            .registry
            .borrow()
            .as_ref()?
            .owner(&self.candidacy.group, &key)
            .map(Owner::of_registry)
    }

    /// Ends the candidacy, and gives up all of this node's items at once, so stop their work first.
    /// The other nodes take the items.
    ///
    /// Once the future has been polled, the candidacy ends even if the future is dropped.
    ///
    /// # Errors
    ///
    /// If the node has ended.
    pub async fn resign(self) -> Result<(), Ended> {
        self.candidacy.node.cluster.resign(&self.candidacy).await
    }
}
