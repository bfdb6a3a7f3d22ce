//! Reloading the configuration of a running node.

use ringwright_totem::{
    Config, ConfigError, Engine, Event, Input, Instant, NodeId, Output, Rejected, Stable,
};

fn config(nodes: u32) -> Config {
    let ids: Vec<_> = (1..=nodes).map(NodeId).collect();
    Config::new(NodeId(1), &ids)
}

/// Node 1, alone, and its events.
struct SingleNode {
    engine: Engine,
    now: Instant,
    events: Vec<Event>,
}

impl SingleNode {
    fn start(config: Config) -> Self {
        let now = Instant::ZERO;
        let engine = Engine::new(config, Stable::default(), 1, now).unwrap();
        let events = Vec::new();
        Self {
            engine,
            now,
            events,
        }
    }

    fn input(&mut self, input: Input) -> Result<(), Rejected> {
        let answer = self.engine.handle_input(self.now, input);
        while let Some(output) = self.engine.poll_output() {
            if let Output::Event(event) = output {
                self.events.push(event);
            }
        }
        answer
    }

    fn read(&mut self, config: Config) -> Result<(), Rejected> {
        self.input(Input::Reconfigure(Box::new(config)))
    }

    fn until(&mut self, holds: impl Fn(&Self) -> bool) {
        while !holds(self) {
            let due = self.engine.poll_timeout().expect("a ring has timers");
            self.now = self.now.max(due);
            self.input(Input::Timeout).unwrap();
        }
    }

    fn expected_votes(&self) -> u32 {
        let votes = self.engine.quorum().unwrap().info(NodeId(1));
        votes.unwrap().highest
    }
}

#[test]
fn reload_applies_nodes_timers_votes_and_version() {
    let mut node = SingleNode::start(config(2));
    node.until(|node| node.engine.is_synchronised());
    node.read(config(4).with_config_version(7)).unwrap();
    assert_eq!(node.engine.ring().timing(), config(4).timing());
    let announced = Event::ConfigVersion {
        node: NodeId(1),
        version: 7,
    };
    node.until(|node| node.events.contains(&announced) && node.expected_votes() == 4);
}

#[test]
fn reload_is_announced_after_synchronisation() {
    let mut node = SingleNode::start(config(2));
    assert!(!node.engine.is_synchronised());
    node.read(config(3)).unwrap();
    assert_eq!(node.engine.ring().timing(), config(3).timing());
    assert_eq!(node.expected_votes(), 2);
    node.until(|node| node.engine.is_synchronised() && node.expected_votes() == 3);
}

#[test]
fn fixed_options_reject_the_reload() {
    let mut node = SingleNode::start(config(2));
    node.until(|node| node.engine.is_synchronised());
    let fixed = |key| ConfigError::Fixed(key);
    let (netmtu, provider) = (fixed("totem.netmtu"), fixed("quorum.provider"));
    for (config, why) in [
        (config(3).with_net_mtu(1000), netmtu),
        (config(3).with_quorum(None), provider),
        (Config::new(NodeId(2), 1..=3), fixed("nodelist.node.nodeid")),
        (
            Config::new(NodeId(1), &[NodeId(2), NodeId(3)]),
            ConfigError::NotListed(NodeId(1)),
        ),
    ] {
        assert_eq!(node.read(config), Err(Rejected::Config(why)));
        assert_eq!(node.engine.ring().timing(), self::config(2).timing());
        assert_eq!(node.expected_votes(), 2);
    }
}

#[test]
fn reload_request_reaches_members() {
    let mut node = SingleNode::start(config(1));
    node.until(|node| node.engine.is_synchronised());
    node.input(Input::Reload).unwrap();
    node.until(|node| node.events.contains(&Event::Reload { by: NodeId(1) }));
}
