//! A machine's interface to the cluster's network. The script commands `down`, `flush` and `up`
//! change it, and the network checks it for every packet.

use std::net::IpAddr;

/// An interface and its configured addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interface {
    /// The configured addresses.
    addresses: Vec<IpAddr>,
    /// True while the interface is up.
    up: bool,
    /// True while the addresses are removed, as by `ip address flush`.
    flushed: bool,
}

impl Interface {
    /// Creates an interface that is up and has these addresses.
    #[must_use]
    pub fn new(addresses: Vec<IpAddr>) -> Self {
        Self {
            addresses,
            up: true,
            flushed: false,
        }
    }

    /// Takes the interface down; it keeps its addresses.
    pub fn down(&mut self) {
        self.up = false;
    }

    /// Removes the addresses.
    pub fn flush(&mut self) {
        self.flushed = true;
    }

    /// Brings the interface up with its addresses.
    pub fn up(&mut self) {
        (self.up, self.flushed) = (true, false);
    }

    /// Returns true if the interface is up.
    #[must_use]
    pub fn is_up(&self) -> bool {
        self.up
    }

    /// Returns the current addresses.
    #[must_use]
    pub fn addresses(&self) -> &[IpAddr] {
        if self.flushed { &[] } else { &self.addresses }
    }

    /// Returns the configured addresses.
    #[must_use]
    pub fn configured_addresses(&self) -> &[IpAddr] {
        &self.addresses
    }

    /// Returns true if the interface is up and has this address, so that sockets can be bound to it
    /// and neighbours get answers.
    #[must_use]
    pub fn is_usable(&self, address: IpAddr) -> bool {
        self.up && self.addresses().contains(&address)
    }
}
