//! A quorum device in the embedding program: one of two nodes is quorate only with its vote.

use ringwright_totem::quorum::{CallError, DeviceOptions, Options};
use ringwright_totem::wire::service::votequorum::DeviceName;
use ringwright_totem::{
    Config, DeviceCall, Engine, Event, Input, Instant, NodeId, Output, QuorumCall, Rejected, Stable,
};

/// Node 1 of two, with the other one absent.
struct HalfCluster {
    now: Instant,
    engine: Engine,
    quorate: Option<bool>,
    registered: Option<Result<(), CallError>>,
}

impl HalfCluster {
    fn start() -> Self {
        let ids = [NodeId(1), NodeId(2)];
        let device = DeviceOptions {
            votes: Some(1),
            ..DeviceOptions::default()
        };
        let quorum = Options {
            device: Some(device),
            ..Options::new([1, 2])
        };
        let config = Config::new(ids[0], &ids).with_quorum(Some(quorum));
        let engine = Engine::new(config, Stable::default(), 1, Instant::ZERO).unwrap();
        let mut half = Self {
            now: Instant::ZERO,
            engine,
            quorate: None,
            registered: None,
        };
        half.until(|half| half.engine.is_synchronised());
        half
    }

    fn call(&mut self, call: DeviceCall) -> Result<(), Rejected> {
        let result = self
            .engine
            .handle_input(self.now, Input::Quorum(QuorumCall::Device(call)));
        self.observe();
        result
    }

    /// Advances time until a condition holds; there is no network to wait for.
    fn until(&mut self, holds: impl Fn(&Self) -> bool) {
        for _ in 0..10_000 {
            self.observe();
            if holds(self) {
                return;
            }
            self.now = self
                .engine
                .poll_timeout()
                .expect("a ring has timers")
                .max(self.now);
            self.engine.handle_input(self.now, Input::Timeout).unwrap();
        }
        panic!("the condition never held");
    }

    fn observe(&mut self) {
        while let Some(output) = self.engine.poll_output() {
            match output {
                Output::Event(Event::Quorum { quorate, .. }) => self.quorate = Some(quorate),
                Output::Event(Event::DeviceRegistered(result)) => self.registered = Some(result),
                _ => {}
            }
        }
    }
}

#[test]
fn half_a_cluster_is_quorate_with_the_device() {
    let name = DeviceName::try_from("net").unwrap();
    let mut half = HalfCluster::start();
    assert_eq!(half.quorate, Some(false));

    let ring_id = half.engine.ring().ring_id();
    let poll = |cast| DeviceCall::Poll {
        name: name.clone(),
        cast,
        ring_id,
    };
    assert_eq!(
        half.call(poll(true)),
        Err(Rejected::Quorum(CallError::NotExist))
    );
    half.call(DeviceCall::Register(name.clone())).unwrap();
    half.until(|half| half.registered == Some(Ok(())));
    half.call(poll(true)).unwrap();
    half.until(|half| half.quorate == Some(true));

    // The device stops polling, and its vote is removed after the timeout.
    half.until(|half| half.quorate == Some(false));
    half.call(poll(true)).unwrap();
    half.until(|half| half.quorate == Some(true));
    half.call(DeviceCall::Unregister(name)).unwrap();
    half.until(|half| half.quorate == Some(false));
}
