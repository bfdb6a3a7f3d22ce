#!/usr/bin/env bash
# corosync 3.1.7: with `heartbeat_failures_allowed`, a silent node may be excluded without the wait
# for `consensus`
#
# Expected: the heartbeat only notices a lost token sooner, and the nodes then wait `consensus` for
# the silent node (corosync.conf(5)), wherever that node is in the ring.
# Instead: a node that another node's JOIN has called into the gather phase keeps its heartbeat
# timer, and takes its expiry for the consensus timeout. On an idle ring of four nodes that happens
# when node 3 stops, but not when node 2 stops. With `consensus: 10000`, the new ring comes:
#
#   node 2: after consensus; node 3: before consensus;
#
# Needs Debian 12, root and iproute2.
set -euo pipefail

packages="corosync=3.1.7-1+deb12u2 libcfg7=3.1.7-1+deb12u2 libcmap4=3.1.7-1+deb12u2
  libcorosync-common4=3.1.7-1+deb12u2 libquorum5=3.1.7-1+deb12u2 libvotequorum8=3.1.7-1+deb12u2
  libqb100=2.0.6-2 libknet1=1.25-1 libnozzle1=1.25-1 libnl-3-200 libnl-route-3-200 libstatgrab10"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
apt-get -qq -o APT::Sandbox::User=root download $packages
for deb in *.deb; do dpkg-deb -x "$deb" .; done
export PATH=$dir/usr/sbin:$PATH LD_LIBRARY_PATH=$dir/usr/lib/x86_64-linux-gnu:$dir/lib/x86_64-linux-gnu

{
  printf 'totem {\nversion: 2\ntransport: udpu\ntoken: 2000\nconsensus: 10000\n'
  printf 'heartbeat_failures_allowed: 2\n}\nsystem {\nsched_rr: no\nstate_dir: /run\n}\nnodelist {\n'
  printf 'node {\nnodeid: %s\nring0_addr: 192.0.2.%s\n}\n' 1 1 2 2 3 3 4 4
  printf '}\nquorum {\nprovider: corosync_votequorum\n}\n'
} >conf
cat >cluster <<'END'
private='mount -t tmpfs none /run; mount -t tmpfs none /dev/shm'
on() { local host=${hosts[$1]}; shift; nsenter -t "$host" -n -m -w "$@"; }
has_nodes() { on 1 corosync-quorumtool -s | grep -q "Nodes: *$1"; }
rm -f ready?
ip link add br0 up type bridge
for i in 1 2 3 4; do
  unshare --net --mount sh -c "$private; touch ready$i; exec sleep 200" & hosts[i]=$!
  until [ -e ready$i ]; do sleep 0.1; done
  ip link add p$i up master br0 type veth peer name eth0 netns ${hosts[i]}
  on $i sh -c "ip link set lo up; ip address add 192.0.2.$i/24 dev eth0; ip link set eth0 up"
  on $i corosync -f -c "$PWD/conf" >&2 &
done
until has_nodes 4; do sleep 1; done
sleep 5
ip link set p$1 down
SECONDS=0
until has_nodes 3; do sleep 0.5; done
if [ $SECONDS -lt 10 ]; then echo "node $1: before consensus;"; else echo "node $1: after consensus;"; fi
END
told=$(for node in 2 3; do
  timeout -s KILL 90 unshare --net --mount --pid --fork --kill-child --mount-proc bash cluster $node 2>log
done | xargs)
echo "$told"
[ "$told" = "node 2: after consensus; node 3: before consensus;" ]
