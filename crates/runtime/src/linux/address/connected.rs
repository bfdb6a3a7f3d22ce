//! Finds out whether this host is cut off from the network, before it takes over resources from a
//! node that may be alive.
//!
//! The host counts as cut off if the interface has no carrier, or if it receives no frame at all
//! after its gateway was probed. Without a gateway there is nobody to probe, so a host that
//! receives nothing can't tell itself from the only survivor on a quiet network.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use super::arp::Arp;
use super::kernel::{self, Place};
use super::neighbour;
use super::packet::{Hardware, PacketSocket};
use super::spec::AddressSpec;
use crate::linux::interfaces::{Carrier, Interfaces};
use crate::linux::worker::ADDRESSES;

/// How long a gateway has to answer. Some drivers update their counters only every two seconds.
const ANSWER_TIME: Duration = Duration::from_millis(2500);

/// How often the interface's counter of received frames is read while the gateway's answer is
/// awaited.
const READ_INTERVAL: Duration = Duration::from_millis(20);

/// The pause between two checks while the host is cut off.
const PAUSE: Duration = Duration::from_millis(500);

/// Time that a host which was cut off gives the ring to find the other nodes again, before it takes
/// over from them.
const REJOIN_TIME: Duration = Duration::from_secs(5);

/// Returns once the interface for `address` is connected; without an address, once any interface
/// is. `nodes` are the addresses of the cluster's nodes. They are not probed, since a node's
/// silence may mean that the node is down.
pub(super) async fn wait(address: Option<&AddressSpec>, nodes: &[IpAddr]) {
    let mut was_cut_off = false;
    // A host that can't find out has to assume that it is connected.
    while !is_connected(address, nodes).await.unwrap_or(true) {
        if !std::mem::replace(&mut was_cut_off, true) {
            warn!(
                "this host has no carrier or receives nothing: it takes nothing over from the nodes that it misses"
            );
        }
        sleep(PAUSE).await;
    }
    if was_cut_off {
        info!("this host is connected again");
        // The other nodes may have been alive all along, and the ring needs time to find them
        // again.
        sleep(REJOIN_TIME).await;
    }
}

/// Returns true if an interface that could carry `address` has a carrier and receives frames.
async fn is_connected(address: Option<&AddressSpec>, nodes: &[IpAddr]) -> io::Result<bool> {
    let spec = address.cloned();
    let (table, links, gateways) = ADDRESSES
        .run(move || {
            let table = kernel::interfaces()?;
            let links = links_for(spec.as_ref(), &table);
            io::Result::Ok((table, links, kernel::gateways()?))
        })
        .await?;
    for (index, link) in table
        .links
        .iter()
        .filter(|(index, _)| links.contains(index))
    {
        // A gateway that is a node of the cluster, or the floating address itself, may be gone with
        // the lost node.
        let is_witness =
            |ip: &IpAddr| !nodes.contains(ip) && address.is_none_or(|spec| spec.ip != *ip);
        let own = gateways
            .iter()
            .filter(|(of, _)| of == index)
            .map(|(_, ip)| *ip);
        let witnesses = own.filter(is_witness).collect();
        if link.carrier == Carrier::Up && probe_gateways(*index, &link.name, &witnesses).await? {
            return Ok(true);
        }
    }
    // A host with nothing but a loopback interface reaches the other nodes through the loopback
    // interface.
    Ok(links.is_empty())
}

/// Returns the interface of an address if that is known and leads to a network; otherwise all such
/// interfaces that have an address.
fn links_for(spec: Option<&AddressSpec>, table: &Interfaces) -> BTreeSet<u32> {
    let place = spec.and_then(|spec| Place::find(spec, table).ok());
    // An interface that is down doesn't count: it has no carrier until the resource's start brings
    // it up.
    let is_usable = |index: &u32| {
        table
            .links
            .get(index)
            .is_some_and(|link| link.up && !link.loopback)
    };
    if let Some(link) = place.map(|place| place.link).filter(is_usable) {
        return [link].into();
    }
    let is_outward = |index: &u32| table.links.get(index).is_some_and(|link| !link.loopback);
    table
        .addresses
        .iter()
        .map(|address| address.link)
        .filter(is_outward)
        .collect()
}

/// Probes for these gateways. Returns false if the interface then receives no frame at all.
async fn probe_gateways(link: u32, name: &str, gateways: &BTreeSet<IpAddr>) -> io::Result<bool> {
    // Without Ethernet or without a gateway there is nobody to probe, so silence would prove
    // nothing.
    let Some(hardware) = Hardware::look_up(name)
        .await?
        .filter(|_| !gateways.is_empty())
    else {
        return Ok(true);
    };
    let count = || ADDRESSES.run(move || kernel::frames_received(link));
    let (before, sender) = (count().await?, PacketSocket::sender(&hardware)?);
    for gateway in gateways {
        match *gateway {
            IpAddr::V4(ip) => sender.send(&Arp::probe(hardware.mac, ip)).await?,
            IpAddr::V6(ip) => {
                sender
                    .send_frame(&neighbour::solicitation(hardware.mac, ip))
                    .await?;
            }
        }
    }
    let deadline = Instant::now() + ANSWER_TIME;
    while count().await? == before {
        if Instant::now() >= deadline {
            return Ok(false);
        }
        sleep(READ_INTERVAL).await;
    }
    Ok(true)
}
