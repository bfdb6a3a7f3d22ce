//! [`UdpSocket`], which reaches floating addresses.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use turmoil::ToSocketAddrs;

use super::{bindable, explain_bind, is_process_dead, resolve};
use crate::routes;

/// A simulated UDP socket; see the [module](super).
#[derive(Debug)]
pub struct UdpSocket {
    /// turmoil's socket.
    inner: turmoil::net::UdpSocket,
    /// For each holder's socket that was last reached at a floating address, that address. The
    /// holder's answers come from there.
    aliases: Mutex<BTreeMap<SocketAddr, SocketAddr>>,
}

impl UdpSocket {
    /// Opens a socket. It gets the datagrams for its port at all of the host's addresses.
    ///
    /// # Errors
    /// Fails if the port is in use, or the host doesn't have the address now.
    pub async fn bind(address: impl ToSocketAddrs) -> io::Result<Self> {
        let bound = turmoil::net::UdpSocket::bind(bindable(resolve(address).await?)).await;
        Ok(Self {
            inner: bound.map_err(|error| explain_bind(&error))?,
            aliases: Mutex::default(),
        })
    }

    fn aliases(&self) -> MutexGuard<'_, BTreeMap<SocketAddr, SocketAddr>> {
        self.aliases.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends a datagram, and returns its length.
    ///
    /// # Errors
    /// Fails if the target is neither a host nor a floating address.
    pub async fn send_to(&self, bytes: &[u8], target: impl ToSocketAddrs) -> io::Result<usize> {
        self.try_send_to(bytes, resolve(target).await?)
    }

    /// Like [`Self::send_to`], which never has to wait.
    ///
    /// # Errors
    /// Fails if the target is neither a host nor a floating address.
    pub fn try_send_to(&self, bytes: &[u8], target: SocketAddr) -> io::Result<usize> {
        if is_process_dead() {
            return Ok(bytes.len());
        }
        if !routes::is_floating(target.ip()) {
            self.aliases().remove(&target);
            return self.inner.try_send_to(bytes, target);
        }
        let Some(holder) = routes::holder(target.ip()) else {
            return Ok(bytes.len());
        };
        let socket = SocketAddr::new(holder, target.port());
        self.aliases().insert(socket, target);
        self.inner.try_send_to(bytes, socket)
    }

    /// Waits for a datagram, and returns its length and its sender. Cancel safe.
    ///
    /// # Errors
    /// Never fails in a simulation.
    pub async fn recv_from(&self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        let (len, sender) = self.inner.recv_from(buffer).await?;
        Ok((len, self.aliases().get(&sender).copied().unwrap_or(sender)))
    }

    /// Returns the socket's port, with the wildcard or the loopback address.
    ///
    /// # Errors
    /// Never fails in a simulation.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.inner.local_addr()
    }
}
