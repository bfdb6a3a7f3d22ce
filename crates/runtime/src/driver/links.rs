//! The steps of the event loop that only a node on knet has.

use std::io;
use std::time::Duration;

use ringwright_node::unstable::Links;
use ringwright_node::{Input, Node};
use tokio::task::yield_now;

use super::Driver;
use crate::{Ended, KnetTransport, LinkSockets, Network, Transport};

/// If a timer of the links is later than this, the process may have been paused.
const LATE: Duration = Duration::from_millis(5);

impl<T: Transport> Driver<T> {
    /// Returns the sockets of knet and the node, while there are both.
    pub(super) fn links(&mut self) -> Option<(&mut LinkSockets, &mut Node)> {
        self.link_sockets.as_mut().zip(self.node.as_deref_mut())
    }

    /// Opens the sockets, and creates the links or tells them about their new sockets.
    pub(super) fn bind_links(&mut self) -> io::Result<()> {
        let Network::Knet(knet) = &self.network else {
            unreachable!("only knet has links");
        };
        let now = self.clock.now();
        // The links are created once, with the node. They outlive their sockets, so after a rebind
        // they are only resumed.
        if let Some(setup) = &mut self.setup {
            setup.links = Some(knet.start_links(now)?);
        }
        self.link_sockets = Some(match self.first_sockets.take() {
            Some(sockets) => sockets,
            None => LinkSockets::bind(knet, None)?,
        });
        if let Some(node) = &mut self.node {
            node.resume_links(now);
        }
        Ok(())
    }

    /// Applies the addresses, timers and keys of a changed transport.
    pub(super) fn reconfigure_links(&mut self, changed: KnetTransport) {
        let Network::Knet(knet) = &mut self.network else {
            return;
        };
        knet.reconfigure(changed);
        if let Some(node) = &mut self.node {
            node.reconfigure_links(self.clock.now(), knet.links.clone());
        }
        if let Some(sockets) = self.link_sockets.as_mut().or(self.first_sockets.as_mut()) {
            sockets.reconfigure(knet, self.node.as_deref_mut(), self.clock);
        }
    }

    /// Passes a batch of datagrams to the node.
    pub(super) fn read_links(&mut self) {
        let clock = self.clock;
        if let Some((sockets, node)) = self.links() {
            sockets.read(node, clock);
        }
    }

    /// After a pause, handles the pongs that arrived meanwhile, before a link is declared down.
    pub(super) async fn read_after_pause(&mut self) -> Result<(), Ended> {
        let now = self.clock.now();
        if let Some((sockets, node)) = self.links()
            && !sockets.is_behind()
            && node
                .links()
                .and_then(Links::poll_timeout)
                .is_some_and(|due| now.since(due) > LATE)
        {
            // Yielding lets the runtime poll the sockets.
            yield_now().await;
            self.read_links();
            self.handle_outputs().await?;
        }
        Ok(())
    }

    /// Tells the node which hosts have answered its ICMP pings.
    pub(super) async fn handle_pongs(&mut self) -> Result<(), Ended> {
        let clock = self.clock;
        while let Some((sockets, node)) = self.links()
            && let Some(peers) = sockets.next_pong(node)
        {
            for peer in peers {
                node.handle_input(clock.now(), Input::Pong(peer))
                    .expect("the clock doesn't go back");
            }
            self.handle_outputs().await?;
        }
        Ok(())
    }
}
