#!/usr/bin/env bash
# Pacemaker 2.1.5: crm_attribute -p -v -INFINITY, as `ocf_promotion_score` of Debian 12's resource-agents 4.12.0 calls it
#
# Expected: it sets the promotion score, as it does with -5, or with the resource named after -p.
# Instead: it fails with exit code 105. After a bare -p, the value is read as options: -I, then -N with the node FINITY.
#   ocf:heartbeat:pgsql sets this score when it starts with replication, and so doesn't start under Debian 12's Pacemaker.
#
#   -p -v -5            0
#   -p db -v -INFINITY  0
#   -p -v -INFINITY     105  crm_attribute: Could not map name=FINITY to a UUID
#
# Needs Debian 12.
set -euo pipefail

version=2.1.5-1+deb12u1
packages="pacemaker-cli-utils=$version pacemaker-common=$version libcib27=$version libcrmcluster29=$version
  libcrmcommon34=$version libcrmservice28=$version liblrmd28=$version libpacemaker1=$version libpe-rules26=$version
  libpe-status28=$version libstonithd26=$version libqb100=2.0.6-2
  libdbus-1-3 libglib2.0-0 libicu72 libltdl7 libpils2 libxml2 libxslt1.1"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

(cd "$dir" && apt-get -qq -o APT::Sandbox::User=root download $packages && for deb in *.deb; do dpkg-deb -x "$deb" .; done)
export PATH=$dir/usr/sbin:$PATH LD_LIBRARY_PATH=$dir/usr/lib/x86_64-linux-gnu:$dir/lib/x86_64-linux-gnu:$dir/usr/lib
export PCMK_schema_directory=$dir/usr/share/pacemaker
export CIB_file=$dir/cib.xml OCF_RESOURCE_INSTANCE=db

cat >"$CIB_file" <<'END'
<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0">
  <configuration><crm_config/><nodes><node id="1" uname="n1"/></nodes><resources/><constraints/></configuration>
  <status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/></status>
</cib>
END

# expect 'EXIT-CODE MESSAGE' ARGUMENT...
expect() {
  local code=0 message
  message=$(crm_attribute -N n1 "${@:2}" 2>&1) || code=$?
  printf '%-19s %-4s %s\n' "${*:2}" $code "$message"
  [ "$code $message" = "$1" ] || { echo "it was $1" >&2; exit 1; }
}
expect '0 ' -p -v -5
expect '0 ' -p db -v -INFINITY
expect '105 crm_attribute: Could not map name=FINITY to a UUID' -p -v -INFINITY
