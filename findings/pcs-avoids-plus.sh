#!/usr/bin/env bash
# pcs 0.11.5: `constraint location R avoids NODE=+INFINITY`
#
# Expected: the score -INFINITY, as for `avoids NODE=INFINITY`. `prefers` takes the plus sign, and so does Pacemaker's schema.
# Instead: pcs writes "-+INFINITY", Pacemaker refuses the whole configuration, and pcs prints it with "Unable to update cib".
#
# Needs Debian 12.
set -euo pipefail

version=2.1.5-1+deb12u1
packages="pcs=0.11.5-1+deb12u1 python3-dacite python3-dateutil python3-lxml python3-pycurl python3-pyparsing python3-six
  python3-cryptography python3-cffi-backend pacemaker-cli-utils=$version pacemaker-common=$version libcib27=$version
  libcrmcluster29=$version libcrmcommon34=$version libcrmservice28=$version liblrmd28=$version libpacemaker1=$version
  libpe-rules26=$version libpe-status28=$version libstonithd26=$version libqb100=2.0.6-2
  libdbus-1-3 libglib2.0-0 libicu72 libltdl7 libpils2 libxml2 libxslt1.1"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

(cd "$dir" && apt-get -qq -o APT::Sandbox::User=root download $packages && for deb in *.deb; do dpkg-deb -x "$deb" .; done)
export LD_LIBRARY_PATH=$dir/usr/lib/x86_64-linux-gnu:$dir/lib/x86_64-linux-gnu:$dir/usr/lib
export PCMK_schema_directory=$dir/usr/share/pacemaker PYTHONPATH=$dir/usr/lib/python3/dist-packages
# pcs calls Pacemaker's tools by their full paths.
sed -i "s|^pacemaker_binaries *=.*|pacemaker_binaries = '$dir/usr/sbin/'|" "$PYTHONPATH/pcs/settings.py"

# expect VERB WRITTEN SCORE STATUS
expect() {
  local score status=0
  cat >"$dir/cib.xml" <<'END'
<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0">
  <configuration>
    <crm_config/><nodes/>
    <resources><primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/></resources>
    <constraints/>
  </configuration>
  <status/>
</cib>
END
  "$dir/usr/sbin/pcs" -f "$dir/cib.xml" constraint location web "$1" "n1=$2" >"$dir/log" 2>&1 || status=$?
  score=$(sed -n 's/.* score="\([^"]*\)".*/\1/p' "$dir/cib.xml" "$dir/log")
  printf '%-8s n1=%-10s score %-11s exit status %s\n' "$1" "$2" "$score" $status
  [ "$score $status" = "$3 $4" ] || { echo "it was $3, with the exit status $4" >&2; exit 1; }
}
expect prefers +INFINITY +INFINITY 0
expect avoids INFINITY -INFINITY 0
expect avoids +INFINITY -+INFINITY 1
