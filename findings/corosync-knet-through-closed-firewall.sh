#!/usr/bin/env bash
# corosync 3.1.7, libknet 1.25: two nodes whose firewalls haven't opened corosync's port
#
# Expected: if each host only lets in replies to its own traffic, the nodes stay apart, whatever their transport.
# Instead: with knet they form one ring. Each sends from port 5405 to port 5405, so connection tracking takes the other node's packets for
#   replies. With udpu, which sends from another port, they stay apart:
#
#   knet: Members[2]; udpu: Members[1]
#
# Needs Debian 12, root, iproute2 and nftables.
set -euo pipefail

packages="corosync=3.1.7-1+deb12u2 libcorosync-common4=3.1.7-1+deb12u2 libqb100=2.0.6-2 libknet1=1.25-1 libnozzle1=1.25-1 libnl-3-200
  libnl-route-3-200 libstatgrab10"
dir=$(mktemp -d)
net=fnd$$
daemons=

stop() {
  kill -9 $daemons 2>/dev/null || true
  daemons=
  for node in 1 2; do ip netns del "$net-$node" 2>/dev/null || true; done
}
trap 'stop; rm -rf "$dir"' EXIT

(cd "$dir" && apt-get -qq -o APT::Sandbox::User=root download $packages && for deb in *.deb; do dpkg-deb -x "$deb" .; done)
export PATH=$dir/usr/sbin:$PATH LD_LIBRARY_PATH=$dir/usr/lib/x86_64-linux-gnu:$dir/lib/x86_64-linux-gnu

seen=
for transport in knet udpu; do
  {
    printf 'totem {\nversion: 2\ntransport: %s\n}\nquorum {\nprovider: corosync_votequorum\n}\nnodelist {\n' $transport
    for node in 1 2; do printf 'node {\nnodeid: %s\nname: n%s\nring0_addr: 10.0.0.%s\n}\n' $node $node $node; done
    printf '}\nsystem {\nsched_rr: no\n}\nlogging {\nto_stderr: yes\nto_syslog: no\n}\n'
  } >"$dir/corosync.conf"
  for node in 1 2; do ip netns add "$net-$node"; done
  ip link add eth0 netns "$net-1" type veth peer name eth0 netns "$net-2"
  for node in 1 2; do
    ip netns exec "$net-$node" sh -ec "ip link set lo up; ip address add 10.0.0.$node/24 dev eth0; ip link set eth0 up"
    ip netns exec "$net-$node" nft 'table inet closed {
      chain input { type filter hook input priority 0; policy drop; iifname lo accept; ct state established accept; }; }'
  done
  for node in 1 2; do
    ip netns exec "$net-$node" unshare --mount sh -c 'mount --make-rprivate / && mkdir -p /var/lib/corosync &&
      for own in /run /dev/shm /var/lib/corosync; do mount -t tmpfs none $own; done &&
      exec corosync -f -c "$0/corosync.conf"' "$dir" >"$dir/log$node" 2>&1 &
    daemons+=" $!"
    disown
  done
  sleep 20
  seen+="${seen:+; }$transport: $(grep -o 'Members\[[0-9]*\]' "$dir/log1" | tail -n 1)"
  stop
done
echo "$seen"
[ "$seen" = "knet: Members[2]; udpu: Members[1]" ]
