#!/usr/bin/env bash
# Debian 12's nftables 1.0.6: loading `nft -j list ruleset` over the ruleset that it lists
#
# Expected: it loads, as the listing in text does.
# Instead: "File exists" if a set has `flags dynamic`. The JSON leaves that flag out, so the kernel sees another set of the same name.
#
#   text 0, json 1
#
# Needs Debian 12, nftables, and root for a network namespace.
set -euo pipefail

codes=$(unshare --net bash -c '
  nft "add table inet t; add set inet t s { type ipv4_addr; flags dynamic, timeout; }"
  text=$(nft list ruleset) json=$(nft -j list ruleset)
  nft -f - <<<"$text"; echo -n "text $?, "
  nft -j -f - <<<"$json"; echo "json $?"')
echo "$codes"
[ "$codes" = "text 0, json 1" ]
