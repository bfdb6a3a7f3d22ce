#!/usr/bin/env bash
# etcd 3.4.23 (Debian 12): a range with a limit, and with a field to sort by but no order
#
# Expected: the key with the lowest value, since such a range is sorted in ascending order.
# Instead: etcd takes one key more than the limit, in the order of the keys, and only sorts those. With an explicit order, it sorts all.
#
#   without an order: b; ascending: c
set -euo pipefail
cd "$(mktemp -d)"
trap 'kill $(jobs -p) 2>/dev/null; wait; rm -r "$PWD"' EXIT

apt-get download -qq 'etcd-server=3.4.23-*' 'etcd-client=3.4.23-*' 2>/dev/null
for package in *.deb; do dpkg -x "$package" .; done
url=http://127.0.66.1:23790
usr/bin/etcd --listen-client-urls $url --advertise-client-urls $url --listen-peer-urls http://127.0.66.1:23800 2>/dev/null &
ctl() { usr/bin/etcdctl --endpoints $url "$@"; }
for _ in $(seq 30); do ctl get ready 2>/dev/null && break; sleep 1; done

ctl put a 3 >/dev/null; ctl put b 2 >/dev/null; ctl put c 1 >/dev/null
lowest() { ctl get --from-key a --sort-by VALUE --limit 1 "$@" | sed -n 1p; }
said="without an order: $(lowest); ascending: $(lowest --order ASCEND)"
echo "$said"
[[ $said == "without an order: b; ascending: c" ]]
