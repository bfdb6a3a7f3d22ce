#!/usr/bin/env bash
# Debian 12's resource-agents 4.12.0: stopping ocf:heartbeat:IPsrcaddr after its cable was pulled
#
# Expected: it stops, so that the address can move to a host with a working cable.
# Instead: the stop fails with exit code 1, for which Pacemaker fences the node. The agent hands the output of `ip route` back to `ip`,
#   and without a carrier that has the word `linkdown`, which `ip route change` refuses.
#
#   with a carrier:     start 0, stop 0
#   without a carrier:  start 0, stop 1
#
# Needs Debian 12, iproute2, and root for a network namespace.
set -euo pipefail

dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
(cd "$dir" && apt-get -qq -o APT::Sandbox::User=root download resource-agents=1:4.12.0-2 libnet1 && for deb in *.deb; do dpkg-deb -x "$deb" .; done)
export OCF_ROOT=$dir/usr/lib/ocf OCF_FUNCTIONS_DIR=$dir/usr/lib/ocf/lib/heartbeat OCF_RESOURCE_INSTANCE=src HA_RSCTMP=$dir HA_LOGFACILITY=none
export HA_BIN=$dir/usr/libexec/heartbeat LD_LIBRARY_PATH=$dir/usr/lib/x86_64-linux-gnu
export OCF_RESKEY_ipaddress=192.0.2.9 OCF_RESKEY_cidr_netmask=24

# Starts the agent, sets the other end of the cable `up` or `down`, and stops the agent.
codes() {
  unshare --net bash -c '
    ip link add eth0 up type veth peer name switch && ip link set switch up
    ip address add 192.0.2.1/24 dev eth0 && ip address add 192.0.2.9/24 dev eth0 && ip route add default via 192.0.2.254
    agent() { "$OCF_ROOT/resource.d/heartbeat/IPsrcaddr" "$1" >&2; echo "$1 $?"; }
    sleep 1.5; started=$(agent start)
    ip link set switch "$0"
    sleep 1.5; echo "$started, $(agent stop)"' "$1"
}

with=$(codes up)
without=$(codes down)
echo "with a carrier: $with; without: $without"
[ "$with" = "start 0, stop 0" ] && [ "$without" = "start 0, stop 1" ]
