//! Spreads a program's own work over the nodes.

use std::collections::BTreeMap;
use std::future::IntoFuture;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use ringwright_cluster::{ITEMS_MAX, Offer, Owner, Piece};
use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64;

use super::candidacy::Candidacy;
use super::error::ClusterError;
use super::leadership::group;
use super::publisher::Published;
use super::term::Term;
use crate::Node;
use crate::error::Refusal;

/// The longest item, in bytes.
const KEY_MAX: usize = 255;

/// Settings of an assignment: see [`Node::assign`]. Await it to make the offer.
#[must_use]
#[derive(Debug)]
pub struct Assigning<T> {
    node: Node,
    name: String,
    items: Vec<(T, Piece)>,
    capacity: u64,
    grace: Duration,
}

impl Node {
    /// Offers to own a share of these items, such as shards. Each has one owner at most, among the voters that have offered to own it. The
    /// items are spread evenly, and few move: a fourth node takes 12 of 48, and when a node is lost, only its own.
    ///
    /// ```no_run
    /// # async fn serve(_: u32) {}
    /// # async fn run(node: ringwright::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// let mut mine = node.assign("shards", 0..48).await?;
    /// loop {
    ///     let (shard, term) = mine.next().await?;
    ///     ringwright::spawn(async move {
    ///         tokio::select! {
    ///             () = term.ending() => {}   // dropping the term lets the next owner start
    ///             () = serve(shard) => {}
    ///         }
    ///     });
    /// }
    /// # }
    /// ```
    ///
    /// Nodes compare items by their encoding, so all must use the same type. Another call with this name replaces the offer.
    ///
    /// Cancel safe: if the future is dropped, it has made no offer, and replaced none.
    ///
    /// # Errors
    /// When awaited: [`Refusal::TooManyItems`] for more than 1024, [`Refusal::DuplicateItem`], [`Refusal::ItemTooLong`] for more than 255
    /// bytes, [`Refusal::InvalidName`], [`Refusal::TooManyCandidacies`]; [`ClusterError::Ended`] if the node has ended.
    pub fn assign<T: Serialize>(
        &self,
        name: &str,
        items: impl IntoIterator<Item = T>,
    ) -> Assigning<T> {
        let piece = || Piece {
            key: Vec::new(),
            weight: 1,
            apart: None,
        };
        Assigning {
            node: self.clone(),
            name: name.into(),
            items: items
                .into_iter()
                .take(ITEMS_MAX + 1)
                .map(|it| (it, piece()))
                .collect(),
            capacity: u64::MAX / 2,
            grace: Duration::from_secs(1),
        }
    }
}

impl<T: Serialize> Assigning<T> {
    /// Sets each item's share of the work, at least 1, and the same on all nodes. Default: 1.
    pub fn weights(mut self, weight: impl Fn(&T) -> u32) -> Self {
        self.items
            .iter_mut()
            .for_each(|(item, piece)| piece.weight = weight(item));
        self
    }

    /// Keeps items with the same label on different nodes, such as the copies of a shard. Default: no labels.
    pub fn apart<L: Serialize>(mut self, label: impl Fn(&T) -> Option<L>) -> Self {
        for (item, piece) in &mut self.items {
            piece.apart =
                label(item).map(|it| xxh3_64(&postcard::to_allocvec(&it).unwrap_or_default()));
        }
        self
    }

    /// Sets the most weight that this node takes. An item for which no node has room gets no owner; others aren't moved to make room.
    /// Default: no limit.
    pub fn capacity(mut self, weight: u32) -> Self {
        self.capacity = weight.into();
        self
    }

    /// Sets the time from [`Term::ending`] until an item is taken away, even if its terms aren't dropped. Default: 1 s.
    pub fn grace(mut self, time: Duration) -> Self {
        self.grace = time.min(Duration::from_hours(1 << 20));
        self
    }

    async fn start(self) -> Result<Assignment<T>, ClusterError> {
        let group = group("assignment", &self.name)?;
        if self.items.len() > ITEMS_MAX {
            return Err(Refusal::TooManyItems.into());
        }
        let (mut items, mut pieces) = (BTreeMap::new(), Vec::new());
        for (item, piece) in self.items {
            let Some(key) = postcard::to_allocvec(&item)
                .ok()
                .filter(|it| it.len() <= KEY_MAX)
            else {
                return Err(Refusal::ItemTooLong.into());
            };
            if items.insert(key.clone(), item).is_some() {
                return Err(Refusal::DuplicateItem.into());
            }
            pieces.push(Piece { key, ..piece });
        }
        let (cluster, capacity) = (self.node.cluster().await?, self.capacity);
        let candidacy = cluster.offer(&self.node, group, Offer { pieces, capacity }, self.grace)?;
        let published = cluster.published.clone();
        Ok(Assignment {
            candidacy,
            items,
            published,
            last: 0,
        })
    }
}

impl<T: Serialize + Send + 'static> IntoFuture for Assigning<T> {
    type Output = Result<Assignment<T>, ClusterError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.start())
    }
}

/// This node's share of some items; see [`Node::assign`].
///
/// The offer ends when its last handle is dropped, also by a panic, and the other nodes then take the items at once. The handles are the
/// clones of this value, the results of other calls of `assign` with the same name, and their [`Term`]s.
#[derive(Clone, Debug)]
#[must_use = "the offer ends when this is dropped"]
pub struct Assignment<T> {
    /// Keeps the offer in place.
    candidacy: Arc<Candidacy>,
    items: BTreeMap<Vec<u8>, T>,
    published: Published,
    /// The last token that [`Assignment::next`] has returned.
    last: u64,
}

impl<T: Clone> Assignment<T> {
    /// Returns up to `count` of this node's items whose tokens are above `token`.
    fn after(&self, token: u64, count: usize) -> Vec<(T, Term)> {
        let holdings = self.published.holdings.borrow();
        let own = holdings
            .range(token + 1..)
            .filter(|(_, it)| it.group == self.candidacy.group);
        own.filter_map(|(_, it)| {
            Some((self.items.get(&it.key)?.clone(), it.term(&self.candidacy)?))
        })
        .take(count)
        .collect()
    }

    /// Waits for the next item that this node gets. An item that comes back has a new term. Cancel safe.
    ///
    /// # Errors
    /// [`ClusterError::Ended`] if the node has ended.
    pub async fn next(&mut self) -> Result<(T, Term), ClusterError> {
        loop {
            if let Some((item, term)) = self.after(self.last, 1).pop() {
                self.last = term.token();
                return Ok((item, term));
            }
            self.candidacy
                .node
                .cluster()
                .await?
                .changed(&mut self.published.holdings)
                .await?;
        }
    }

    /// Returns the items that this node owns now, and isn't about to give away.
    #[must_use]
    pub fn owned(&self) -> Vec<(T, Term)> {
        self.after(0, usize::MAX)
    }

    /// Returns an item's owner as this node last knew it; `None` if it has none, or this node isn't quorate. Use it to send clients there.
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
    }

    /// Withdraws the offer, and ends this node's terms at once: stop their work first. The other nodes take the items.
    ///
    /// Once the future was polled, the offer ends even if the future is dropped.
    ///
    /// # Errors
    /// [`ClusterError::Ended`] if the node has ended.
    pub async fn resign(self) -> Result<(), ClusterError> {
        self.candidacy
            .node
            .cluster()
            .await?
            .resign(&self.candidacy)
            .await
    }
}
