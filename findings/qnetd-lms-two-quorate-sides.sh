#!/usr/bin/env bash
# corosync-qnetd 3.0.3 with corosync 3.1.7: the algorithm lms leaves two partitions quorate
#
# Expected: one partition has the device's vote (corosync-qdevice(8)).
# Instead: the server decides only for the client that asks, and doesn't take the vote from
# another. Three nodes are cut apart, and node 1 gets the vote. When nodes 2 and 3 find each other,
# they get the vote too. All reach the server throughout. Half a minute later:
#
#   1 of 1: Yes; 2 of 2: Yes; 3 of 2: Yes;
#
# Needs Debian 12, root and iproute2.
set -euo pipefail

packages="corosync=3.1.7-1+deb12u2 libcfg7=3.1.7-1+deb12u2 libcmap4=3.1.7-1+deb12u2 libcorosync-common4=3.1.7-1+deb12u2
  libcpg4=3.1.7-1+deb12u2 libquorum5=3.1.7-1+deb12u2 libvotequorum8=3.1.7-1+deb12u2 libqb100=2.0.6-2 libknet1=1.25-1
  libnozzle1=1.25-1 libnl-3-200 libnl-route-3-200 libstatgrab10 libnss3 libnspr4 corosync-qdevice=3.0.3-1+deb12u1 corosync-qnetd=3.0.3-1+deb12u1"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
apt-get -qq -o APT::Sandbox::User=root download $packages
for deb in *.deb; do dpkg-deb -x "$deb" .; done
export PATH=$dir/usr/sbin:$dir/usr/bin:$PATH LD_LIBRARY_PATH=$dir/usr/lib/x86_64-linux-gnu:$dir/lib/x86_64-linux-gnu

{
  printf 'totem {\nversion: 2\ncluster_name: c\ntransport: udpu\ntoken: 1000\n}\nsystem {\nsched_rr: no\nstate_dir: /run\n}\nnodelist {\n'
  printf 'node {\nnodeid: %s\nring0_addr: 192.0.2.%s\n}\n' 1 1 2 2 3 3
  printf '}\nquorum {\nprovider: corosync_votequorum\ndevice {\nmodel: net\nnet {\nhost: 192.0.2.9\ntls: off\nalgorithm: lms\n}\n}\n}\n'
} >conf
cat >cluster <<'END'
private='mount -t tmpfs none /run; mount -t tmpfs none /dev/shm; mkdir /run/corosync-qdevice /run/corosync-qnetd'
on() { local host=${hosts[$1]}; shift; nsenter -t "$host" -n -m -w "$@"; }
isolated() { local how=$1; shift; for i; do bridge link set dev p$i isolated $how; done; }
eval "$private"
ip link add br0 up type bridge; ip address add 192.0.2.9/24 dev br0
corosync-qnetd -s off
for i in 1 2 3; do
  unshare --net --mount sh -c "$private; touch ready$i; exec sleep 200" & hosts[i]=$!
  until [ -e ready$i ]; do sleep 0.1; done
  ip link add p$i up master br0 type veth peer name eth0 netns ${hosts[i]}
  on $i sh -c "ip link set lo up; ip address add 192.0.2.$i/24 dev eth0; ip link set eth0 up"
  on $i corosync -f -c "$PWD/conf" >&2 &
done
for i in 1 2 3; do until on $i corosync-quorumtool -s | grep -q 'Nodes: *3'; do sleep 1; done; done
for i in 1 2 3; do on $i corosync-qdevice; done
sleep 5
isolated on 1 2 3; sleep 15
for i in 2 3; do on $i ip route add blackhole 192.0.2.1; on 1 ip route add blackhole 192.0.2.$i; done
isolated off 2 3; sleep 30
for i in 1 2 3; do on $i corosync-quorumtool -s | awk -v i=$i '/^Nodes:/ {n = $2} /^Quorate:/ {print i " of " n ": " $2 ";"}'; done
END
told=$(timeout -s KILL 150 unshare --net --mount --pid --fork --kill-child --mount-proc bash cluster 2>log | xargs)
echo "$told"
[ "$told" = "1 of 1: Yes; 2 of 2: Yes; 3 of 2: Yes;" ]
