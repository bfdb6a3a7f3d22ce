//! Debian's agents with real services: a proxy on a shared disk, behind an address that follows the
//! gateway's reachability.

use ringwright_testbed::{Lab, QUORUM_PLAIN, RINGWRIGHT, address};

use crate::resources::{failures, place, until};

const FLOATING: &str = "192.168.56.71";

/// The gateway, which is also the client.
const GATEWAY: usize = 4;

const PROXY: &str = "defaults\n mode http\n timeout client 5s\nfrontend f\n bind 192.168.56.71:80\n \
    http-request return status 200 content-type text/plain string hello\n";

/// A file system on a loop device, which holds the proxy's configuration.
struct Disk<'a> {
    lab: &'a Lab,
    device: String,
}

impl<'a> Disk<'a> {
    fn new(lab: &'a Lab) -> Self {
        std::fs::write(lab.dir(GATEWAY).join("etc/haproxy.cfg"), PROXY).unwrap();
        lab.shell(GATEWAY, "mkfs.ext4 -q -d /etc/corosync /run/disk 8M");
        let device = lab.shell(GATEWAY, "losetup --find --show /run/disk");
        let device = device.trim().to_owned();
        Self { lab, device }
    }
}

impl Drop for Disk<'_> {
    fn drop(&mut self) {
        self.lab.exec(GATEWAY, &["losetup", "-d", &self.device]);
    }
}

fn configure(lab: &Lab, disk: &Disk<'_>) {
    let (device, gateway) = (&disk.device, address(GATEWAY));
    for command in [
        "property set stonith-enabled=false",
        &format!(
            "resource create gateway ocf:pacemaker:ping host_list={gateway} dampen=1s attempts=1 timeout=1 op monitor interval=2s clone"
        ),
        &format!(
            "resource create disk Filesystem device={device} directory=/run/data fstype=ext4 --group web --disabled"
        ),
        &format!("resource create ip IPaddr2 ip={FLOATING} cidr_netmask=24 --group web"),
        &format!(
            "resource create source IPsrcaddr ipaddress={FLOATING} cidr_netmask=24 --group web"
        ),
        &format!(
            "resource create route Route destination=10.9.0.0/24 family=ip4 gateway={gateway} source={FLOATING} --group web"
        ),
        "resource create proxy anything binfile=/usr/sbin/haproxy cmdline_options='-db -f /run/data/haproxy.cfg' --group web",
        "constraint location web prefers n1=100 n2=50",
        "constraint location web rule score=-INFINITY not_defined pingd or pingd lt 1",
        "resource enable disk",
    ] {
        lab.shell(1, &format!("{RINGWRIGHT} {command}"));
    }
}

/// Waits until a host serves the client, and checks that only this host has the routes.
fn until_served_by(lab: &Lab, server: usize) {
    let status = until(lab, 3, "the proxy runs", |status| {
        place(status, "proxy") == [format!("n{server}")]
    });
    assert_eq!(failures(&status), []);
    lab.until("the proxy answers", || {
        let output = lab.exec(GATEWAY, &["curl", "--silent", "--max-time", "1", FLOATING]);
        (output.stdout == b"hello").then_some(())
    });
    for host in 1..=3 {
        let routes = lab.shell(host, "ip route");
        assert!(routes.contains("default via"), "{routes}");
        for part in ["10.9.0.0/24", &format!("src {FLOATING}")] {
            assert_eq!(routes.contains(part), host == server, "{host}: {routes}");
        }
    }
}

/// More cases, only run by `cargo xtask lab`.
mod matrix {
    use super::*;

    #[test]
    #[ignore = "runs real daemons in network namespaces"]
    fn a_group_leaves_the_host_that_lost_its_gateway() {
        let lab = Lab::up("svc", "RRRR");
        for host in 1..=3 {
            lab.configure(host, &Lab::conf_of(1..=3, QUORUM_PLAIN));
            let route = format!("ip route add default via {}", address(GATEWAY));
            lab.shell(host, &route);
            lab.start(host);
        }
        until(&lab, 1, "quorum", |status| status["quorate"] == true);
        let disk = Disk::new(&lab);
        configure(&lab, &disk);
        until_served_by(&lab, 1);
        lab.block(4, 1);
        until_served_by(&lab, 2);
        lab.unblock(4, 1);
        until_served_by(&lab, 1);
        // Without `IPsrcaddr`, the address is restarted on a lease. The host must keep its routes
        // meanwhile.
        lab.shell(1, &format!("{RINGWRIGHT} resource delete source"));
        lab.until("the default route has no source", || {
            let route = lab.shell(1, "ip route show default");
            assert!(
                route.contains("default via"),
                "the host has lost its routes"
            );
            (!route.contains(FLOATING)).then_some(())
        });
    }
}
