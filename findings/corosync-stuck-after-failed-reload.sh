#!/usr/bin/env bash
# corosync 3.1.7: the state after a reload of a file with a syntax error
#
# Expected: a reload that is refused changes nothing.
# Instead: config.totemconfig_reload_in_progress stays 1, and config.reload_status keeps the last success (1). Until a reload
#   succeeds, setting quorum.cancel_wait_for_all (what "pcs quorum unblock" does) is accepted, but has no effect. On one node
#   of two:
#
#   after a failed reload: in progress 1, status 1, quorate No
#   after a good reload: in progress 0, status 1, quorate Yes
#
# Needs Debian 12, root and iproute2.
set -euo pipefail

packages="corosync=3.1.7-1+deb12u2 libcfg7=3.1.7-1+deb12u2 libcmap4=3.1.7-1+deb12u2 libcorosync-common4=3.1.7-1+deb12u2
  libquorum5=3.1.7-1+deb12u2 libvotequorum8=3.1.7-1+deb12u2 libqb100=2.0.6-2 libknet1=1.25-1 libnozzle1=1.25-1
  libnl-3-200 libnl-route-3-200 libstatgrab10"
dir=$(mktemp -d)
net=fnd$$
daemon=

clean() {
  kill -9 $daemon 2>/dev/null || true
  ip netns del "$net" 2>/dev/null || true
  rm -rf "$dir"
}
trap clean EXIT

on() { ip netns exec "$net" "$@"; }
key() { on corosync-cmapctl -g "$1" | sed 's/.* //'; }

# Ends the wait for the other node, and fails unless the state is as expected: expect WHEN STATE
expect() {
  on corosync-cmapctl -s quorum.cancel_wait_for_all u8 1
  sleep 2
  local state="in progress $(key config.totemconfig_reload_in_progress), status $(key config.reload_status),"
  state+=" quorate $(on corosync-quorumtool -s | sed -n 's/^Quorate: *//p' || true)"
  echo "$1: $state"
  [ "$state" = "$2" ]
}

(cd "$dir" && apt-get -qq -o APT::Sandbox::User=root download $packages && for deb in *.deb; do dpkg-deb -x "$deb" .; done)
export PATH=$dir/usr/sbin:$PATH LD_LIBRARY_PATH=$dir/usr/lib/x86_64-linux-gnu:$dir/lib/x86_64-linux-gnu

cat >"$dir/corosync.conf" <<END
totem {
  version: 2
}
nodelist {
  node {
    nodeid: 1
    name: n1
    ring0_addr: 10.0.0.1
  }
  node {
    nodeid: 2
    name: n2
    ring0_addr: 10.0.0.2
  }
}
quorum {
  provider: corosync_votequorum
  two_node: 1
}
system {
  sched_rr: no
  move_to_cgroup: no
}
END
ip netns add "$net"
ip -n "$net" link set lo up
ip -n "$net" link add eth0 type veth peer name eth1
ip -n "$net" addr add 10.0.0.1/24 dev eth0
ip -n "$net" link set eth0 up
ip -n "$net" link set eth1 up
mkdir "$dir/run" "$dir/state"
ip netns exec "$net" unshare --mount sh -c 'mount --make-rprivate / && mount --bind "$0/run" /run &&
  mkdir -p /var/lib/corosync && mount --bind "$0/state" /var/lib/corosync &&
  exec corosync -f -c "$0/corosync.conf"' "$dir" >"$dir/log" 2>&1 &
daemon=$!
disown
for _ in $(seq 60); do
  if on corosync-cfgtool -R >/dev/null 2>&1; then break; fi
  sleep 0.5
done

sed -i 's/^system {/system/' "$dir/corosync.conf"
if on corosync-cfgtool -R >/dev/null 2>&1; then exit 1; fi
expect "after a failed reload" "in progress 1, status 1, quorate No"

sed -i 's/^system$/system {/' "$dir/corosync.conf"
on corosync-cfgtool -R >/dev/null
expect "after a good reload" "in progress 0, status 1, quorate Yes"
