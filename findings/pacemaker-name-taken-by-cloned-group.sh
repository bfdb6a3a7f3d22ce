#!/usr/bin/env bash
# Pacemaker 2.1.5: a running primitive "web" is deleted, and a group takes its name in the same change
#
# Expected: the deleted primitive is stopped, as every resource that is no longer configured.
# Instead: that holds only for a plain group. If the group is cloned, the primitive is never stopped.
#   The actions for "web" on its node:
#
#   group         delete stop
#   cloned group  none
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

# The actions for the deleted primitive with these resources: expect TITLE RESOURCES ACTIONS
expect() {
  cat >"$dir/cib.xml" <<END
<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="options">
        <nvpair id="stonith" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"/>
    </nodes>
    <resources>$2</resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="web" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="web_last_0" operation_key="web_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0"
              transition-key="1:1:0:00000000-0000-0000-0000-000000000000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
END
  actions=$(crm_simulate --simulate --xml-file "$dir/cib.xml" | sed -n 's/.* Resource action: web  *\([a-z]*\) on n1/\1/p' | sort -u | xargs)
  printf '%-13s %s\n' "$1" "${actions:-none}"
  [ "$actions" = "$3" ] || { echo "it was: $3" >&2; exit 1; }
}
group='<group id="web"><primitive id="app" class="ocf" provider="pacemaker" type="Dummy"/></group>'
expect group "$group" "delete stop"
expect "cloned group" "<clone id=\"webs\">$group</clone>" ""
