//! Replaces `resources` in a build without that feature, so that the loop stays the same.
#![expect(
    clippy::unnecessary_wraps,
    clippy::unused_self,
    reason = "the signatures are those of `resources`"
)]

use std::future::pending;
use std::io;
use std::marker::PhantomData;

use ringwright_node::manager::{Change, Input, Output};
use ringwright_node::{Config, NodeEntry};
use tokio::sync::Mutex;

use crate::Store;
use crate::clock::Clock;
use crate::feed::Feed;
use crate::log::Log;
use crate::request::ChangeReply;

/// Implemented by [`NoExecutor`] only.
pub trait Executor: Send + Sync + 'static {}

/// Executor of a node that runs no resources.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoExecutor;

impl Executor for NoExecutor {}

pub(crate) struct Resources<E>(PhantomData<E>);

impl<E: Executor> Resources<E> {
    pub(crate) fn new(_: E) -> Self {
        Self(PhantomData)
    }

    pub(crate) async fn next(&mut self, _: &Mutex<impl Store>) -> Input {
        pending().await
    }

    pub(crate) fn set_nodes(&mut self, _: Vec<NodeEntry>) {}

    pub(crate) fn change(&mut self, change: Change, _: ChangeReply) -> Input {
        change
    }

    pub(crate) fn handle_output(&mut self, _: Clock, _: &mut Log, _: &Feed, _: Output) {}
}

pub(crate) fn load(config: Config, _: &mut impl Store) -> io::Result<Config> {
    Ok(config)
}

/// Replaces the code that stores the resource configuration of a [`FileStore`](crate::FileStore).
pub(crate) mod base {
    use std::io;
    use std::path::Path;

    use ringwright_node::manager::StoredCib;

    pub(crate) fn restrict(_: &Path) {}

    pub(crate) fn load(_: &Path) -> io::Result<Option<StoredCib>> {
        Ok(None)
    }

    pub(crate) fn save(_: &Path, _: &StoredCib) -> io::Result<()> {
        Ok(())
    }
}
