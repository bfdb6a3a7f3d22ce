//! Three nodes over real UDP, whose journals the tests read.

use std::net::Ipv4Addr;
use std::time::Duration;

use ringwright_node::unstable::Stack;
use ringwright_runtime::{GroupSession, Udp};
use ringwright_totem::group::Event;
use ringwright_totem::ring::timing::{Timing, TimingKeys};
use ringwright_totem::{Config, GroupName, NodeId};

/// Maximum duration of a test, only reached if something is broken.
pub(crate) const TIME_LIMIT: Duration = Duration::from_mins(1);

/// Returns the configuration of node `me`.
pub(crate) fn config(me: u8) -> Config {
    let keys = TimingKeys {
        token: Some(1000),
        token_coefficient: Some(0),
        ..TimingKeys::default()
    };
    Config::new(u32::from(me), 1..=3).with_timing(Timing::resolve(&keys, 3).unwrap())
}

/// Returns the transport of node `me`. The test's number and the process id make its addresses
/// unique.
pub(crate) fn udp(test: u8, me: u8) -> Udp {
    let [low, high, ..] = std::process::id().to_le_bytes();
    let address = |id| Ipv4Addr::new(127, high, low, test * 10 + id).into();
    Udp::unicast(
        NodeId(me.into()),
        [1, 2, 3].map(|id| (NodeId(id.into()), address(id))).into(),
    )
}

/// Returns true if a node is in a synchronised ring of exactly these members.
pub(crate) fn in_ring_of(
    members: &'static [u32],
) -> impl Fn(&Stack) -> bool + Copy + Send + 'static {
    move |node| {
        let ring = node.engine().ring().members().iter().map(|id| id.0);
        ring.eq(members.iter().copied()) && node.engine().is_synchronised()
    }
}

pub(crate) fn group() -> GroupName {
    GroupName::new(b"test").unwrap()
}

/// Receives the session's next `count` messages as text.
pub(crate) async fn messages(session: &mut GroupSession, count: usize) -> Vec<String> {
    let mut texts = Vec::new();
    while texts.len() < count {
        if let Event::Message { payload, .. } = session.recv().await.unwrap() {
            texts.push(String::from_utf8(payload.into()).unwrap());
        }
    }
    texts
}

/// Waits for a membership of `count` processes.
pub(crate) async fn members(session: &mut GroupSession, count: usize) {
    loop {
        if let Event::Membership { members, .. } = session.recv().await.unwrap()
            && members.len() == count
        {
            return;
        }
    }
}
