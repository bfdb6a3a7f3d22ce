//! Tests whether a host finds out that it is cut off, in temporary network namespaces.

use std::time::Duration;

use ringwright_daemon::linux::LinuxExecutor;
use ringwright_node::unstable::manager::resource::Operation;
use ringwright_runtime::Executor;
use ringwright_totem::NodeId;
use tokio::time::timeout;

use crate::support::{PeerHost, TIME_LIMIT, action, inside, ip};

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn a_host_waits_without_a_carrier_or_an_answer_from_its_gateway() {
    if !inside("connection::a_host_waits_without_a_carrier_or_an_answer_from_its_gateway") {
        return;
    }
    // IPv6 is switched off, because it would send frames on its own.
    let host = PeerHost::beyond_eth0();
    let quiet = ["-qw", "net.ipv6.conf.all.disable_ipv6=1"];
    assert!(
        host.command("sysctl")
            .args(quiet)
            .status()
            .unwrap()
            .success()
    );
    let executor = LinuxExecutor::default().with_hosts([(NodeId(3), [10, 0, 0, 3].into())].into());
    let address = action("ocf:heartbeat:IPaddr2", Operation::Start, "ip=10.0.0.56");
    let service = action("ocf:heartbeat:Dummy", Operation::Start, "");
    let expect = async |action, is_connected, why: &str| {
        // The limit for a host that is cut off is longer than one check of the network.
        let limit = if is_connected {
            TIME_LIMIT
        } else {
            Duration::from_secs(3)
        };
        let checked = timeout(limit, executor.await_network(action)).await;
        assert_eq!(checked.is_ok(), is_connected, "{why}");
    };
    expect(&address, true, "a quiet network without a gateway").await;
    for (gateway, is_connected, why) in [
        (2, true, "the gateway answers"),
        (3, true, "the gateway is the lost node"),
        (4, false, "the gateway is silent"),
    ] {
        ip(&format!("route replace default via 10.0.0.{gateway}"));
        expect(&address, is_connected, why).await;
    }
    ip("route delete default");
    host.ip("link set eth0 down");
    expect(&service, false, "no interface has a carrier").await;
    ip("link add eth1 type veth peer name far");
    ip("address add 10.1.0.1/24 dev eth1");
    ip("link set eth1 up");
    ip("link set far up");
    expect(&service, true, "another interface has a carrier").await;
    expect(&address, false, "its own interface has none").await;
}
