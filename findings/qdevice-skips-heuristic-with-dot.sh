#!/usr/bin/env bash
# corosync-qdevice 3.0.3: a heuristic whose name has a dot
#
# Expected: a failing command such as `exec_ping_10.0.0.9` makes the heuristics fail, or its name is refused.
# Instead: the command is skipped, and the other command alone decides:
#
#   exec_ping_gateway: Fail; exec_ping_10.0.0.9: Pass;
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

result() {
  {
    printf 'totem {\nversion: 2\ncluster_name: c\ntransport: udpu\n}\nsystem {\nsched_rr: no\nstate_dir: /run\n}\n'
    printf 'nodelist {\nnode {\nnodeid: 1\nring0_addr: 127.0.0.1\n}\nnode {\nnodeid: 2\nring0_addr: 192.0.2.2\n}\n}\n'
    printf 'quorum {\nprovider: corosync_votequorum\ndevice {\nmodel: net\nvotes: 1\nnet {\nhost: 127.0.0.1\ntls: off\n}\n'
    printf 'heuristics {\nmode: on\nexec_disk: /bin/true\n%s: /bin/false\n}\n}\n}\n' "$1"
  } >conf
  timeout -s KILL 30 unshare --net --mount --pid --fork --kill-child --mount-proc sh -c '
    ip link set lo up; mount -t tmpfs none /run; mount -t tmpfs none /dev/shm; mkdir /run/corosync-qdevice /run/corosync-qnetd
    corosync-qnetd -s off; corosync -f -c "$PWD/conf" >&2 &
    until corosync-cmapctl -g totem.version >&2; do sleep 1; done; corosync-qdevice
    until corosync-qdevice-tool -sv | grep -m 1 -oP "Heuristics result:\s*\K(Pass|Fail)"; do sleep 1; done' 2>log
}
told=$(for name in exec_ping_gateway exec_ping_10.0.0.9; do echo "$name: $(result $name);"; done | xargs)
echo "$told"
[ "$told" = "exec_ping_gateway: Fail; exec_ping_10.0.0.9: Pass;" ]
