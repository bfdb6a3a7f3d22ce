#!/usr/bin/env bash
# etcd 3.4.23 (Debian 12): a client cancels a watch that the server has already cancelled because of a compaction
#
# Expected: no answer, as for any other id that has no watch.
# Instead: the server still holds the watch, and reports a second time that it is cancelled. Only the next request gets no answer.
#
#   1 cancellation without a request, 2 after two requests
#
# Needs curl with HTTP/2.
set -euo pipefail
cd "$(mktemp -d)"
trap 'kill $(jobs -p) 2>/dev/null; wait; rm -r "$PWD"' EXIT

apt-get download -qq 'etcd-server=3.4.23-*' 'etcd-client=3.4.23-*' 2>/dev/null
for package in *.deb; do dpkg -x "$package" .; done
url=http://127.0.66.1:23790
usr/bin/etcd --listen-client-urls $url --advertise-client-urls $url --listen-peer-urls http://127.0.66.1:23800 2>/dev/null &
ctl() { usr/bin/etcdctl --endpoints $url "$@"; }
for _ in $(seq 30); do ctl get ready 2>/dev/null && break; sleep 1; done

for value in 1 2 3; do ctl put a $value >/dev/null; done
ctl compaction 4 >/dev/null
# The arguments are gRPC messages. In a response, the flag `canceled` is the bytes 20 01 after the header's last field, 20 and the term.
cancellations() {
  for message in "$@"; do printf "$message"; sleep 1; done |
    { curl -sN --max-time 5 --http2-prior-knowledge -X POST -T . -H 'content-type: application/grpc' $url/etcdserverpb.Watch/Watch 2>/dev/null || true; } |
    od -An -v -tx1 | xargs | grep -o '20 0[0-9] 20 01' | wc -l
}
# Watch the key "a" from revision 2, and cancel watch 0.
create='\0\0\0\0\x07\x0a\x05\x0a\x01a\x18\x02' cancel='\0\0\0\0\x02\x12\0'
said="$(cancellations "$create") cancellation without a request, $(cancellations "$create" "$cancel" "$cancel") after two requests"
echo "$said"
[[ $said == "1 cancellation without a request, 2 after two requests" ]]
