#!/usr/bin/env bash
# corosync 3.1.7 with corosync-qdevice 3.0.3: a node counts a vote that its device has withdrawn
#
# Expected: with ffsplit, only one half of a split has quorum (corosync-qdevice(8)).
# Instead: if the device first casts its vote while the ring is already broken, the node's
# announcement of that vote is delivered in the next ring, and overwrites the newer flags. Node 2,
# which has lost the vote, is quorate again until the next poll, 5 s later. Its log says:
#
#   primary non-primary primary non-primary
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
  printf 'totem {\nversion: 2\ncluster_name: c\ntransport: udpu\n}\nsystem {\nsched_rr: no\nstate_dir: /run\n}\nlogging {\nto_stderr: yes\n}\nnodelist {\n'
  printf 'node {\nnodeid: %s\nring0_addr: 192.0.2.%s\n}\n' 1 1 2 2
  printf '}\nquorum {\nprovider: corosync_votequorum\ndevice {\nmodel: net\nvotes: 1\nnet {\nhost: 192.0.2.9\ntls: off\nalgorithm: ffsplit\n}\n}\n}\n'
} >conf
cat >cluster <<'END'
private='mount -t tmpfs none /run; mount -t tmpfs none /dev/shm; mkdir /run/corosync-qdevice /run/corosync-qnetd'
on() { local host=${hosts[$1]}; shift; nsenter -t "$host" -n -m -w "$@"; }
eval "$private"
ip link add br0 up type bridge; ip address add 192.0.2.9/24 dev br0
corosync-qnetd -f -s off >&2 & server=$!
for i in 1 2; do
  unshare --net --mount sh -c "$private; touch ready$i; exec sleep 200" & hosts[i]=$!
  until [ -e ready$i ]; do sleep 0.1; done
  ip link add p$i up master br0 type veth peer name eth0 netns ${hosts[i]}
  on $i sh -c "ip link set lo up; ip address add 192.0.2.$i/24 dev eth0; ip link set eth0 up"
  on $i corosync -f -c "$PWD/conf" >log$i 2>&1 &
done
for i in 1 2; do until on $i corosync-quorumtool -s | grep -q 'Nodes: *2'; do sleep 1; done; done
on 1 corosync-qdevice
# The stopped server delays the first vote of node 2's device until after the cut.
sleep 1; kill -STOP "$server"; on 2 corosync-qdevice; sleep 2
for i in 1 2; do bridge link set dev p$i isolated on; done
sleep 0.3; kill -CONT "$server"; sleep 20
grep -oP 'within the \K\S+' log2
END
told=$(timeout -s KILL 150 unshare --net --mount --pid --fork --kill-child --mount-proc bash cluster 2>log | xargs)
echo "$told"
[ "$told" = "primary non-primary primary non-primary" ]
