#!/usr/bin/env bash
# Debian 12's pcs 0.11.5: `constraint order A then B first-action=promote`
#
# Expected: B starts after A is promoted, or the option is refused. `first-action` is the attribute's name in the CIB.
# Instead: pcs accepts it without a word, and writes `start`. B may then start before A is promoted.
#
#   first-action="start"
#
# Needs Debian 12, pcs and pacemaker-resource-agents.
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -r "$PWD"' EXIT

pcs -f cib.xml resource create db ocf:pacemaker:Stateful promotable
pcs -f cib.xml resource create web ocf:pacemaker:Dummy
pcs -f cib.xml constraint order db-clone then web first-action=promote >/dev/null
written=$(grep -o 'first-action="[a-z]*"' cib.xml)
echo "$written"
[ "$written" = 'first-action="start"' ]
