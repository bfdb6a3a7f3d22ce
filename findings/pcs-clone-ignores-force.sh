#!/usr/bin/env bash
# pcs 0.11.5: `resource clone R --force`, if R's OCF agent isn't installed on this host
#
# Expected: a clone. Without the option, pcs refuses and advises `--force`; and `resource create … clone --force` makes such a clone.
# Instead: pcs refuses again, and again advises `--force`.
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

# expect OUTCOME WORDS…
expect() {
  local outcome=cloned
  cat >"$dir/cib.xml" <<'END'
<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0">
  <configuration>
    <crm_config/><nodes/>
    <resources><primitive id="web" class="ocf" provider="elsewhere" type="web"/></resources>
    <constraints/>
  </configuration>
  <status/>
</cib>
END
  "$dir/usr/sbin/pcs" -f "$dir/cib.xml" resource "${@:2}" >"$dir/log" 2>&1 || true
  grep -q '<clone ' "$dir/cib.xml" || outcome=refused
  ! grep -q '^Error.*--force' "$dir/log" || outcome+=", advises --force"
  printf '%-45s %s\n' "${*:2}" "$outcome"
  [ "$outcome" = "$1" ] || { echo "it was: $1" >&2; exit 1; }
}
expect cloned create db ocf:elsewhere:db clone --force
expect "refused, advises --force" clone web
expect "refused, advises --force" clone web --force
