<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.7" epoch="12" num_updates="40" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="options">
        <nvpair id="options-fencing" name="stonith-enabled" value="true"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"/>
      <node id="2" uname="n2"/>
      <node id="3" uname="n3"/>
    </nodes>
    <resources>
      <primitive id="fence" class="stonith" type="fence_dummy"/>
      <group id="web">
        <primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2">
          <operations>
            <op id="ip-monitor" name="monitor" interval="10s" timeout="20s"/>
          </operations>
        </primitive>
        <primitive id="httpd" class="ocf" provider="heartbeat" type="apache">
          <operations>
            <op id="httpd-monitor" name="monitor" interval="30s" timeout="20s"/>
          </operations>
        </primitive>
      </group>
      <primitive id="report" class="ocf" provider="pacemaker" type="Dummy"/>
      <clone id="probes">
        <primitive id="probe" class="ocf" provider="pacemaker" type="ping">
          <operations>
            <op id="probe-monitor" name="monitor" interval="20s" timeout="20s"/>
          </operations>
        </primitive>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="web-on-n1" rsc="web" node="n1" score="100"/>
      <rsc_location id="report-not-on-n3" rsc="report" node="n3" score="-INFINITY"/>
      <rsc_colocation id="report-apart" rsc="report" with-rsc="web" score="-50"/>
      <rsc_order id="report-after-web" first="web" then="report" kind="Mandatory"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="defaults">
        <nvpair id="defaults-stickiness" name="resource-stickiness" value="10"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="fence" class="stonith" type="fence_dummy">
            <lrm_rsc_op id="fence_last_0" operation_key="fence_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="1:1:7:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:7;1:1:7:5a1e0000-0000-4000-8000-000000000001" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n1"/>
          </lrm_resource>
          <lrm_resource id="ip" class="ocf" provider="heartbeat" type="IPaddr2">
            <lrm_rsc_op id="ip_last_0" operation_key="ip_start_0" operation="start" crm_feature_set="3.16.1" transition-key="2:1:0:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:0;2:1:0:5a1e0000-0000-4000-8000-000000000001" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n1"/>
            <lrm_rsc_op id="ip_monitor_10000" operation_key="ip_monitor_10000" operation="monitor" crm_feature_set="3.16.1" transition-key="3:1:0:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:0;3:1:0:5a1e0000-0000-4000-8000-000000000001" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1699990000" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" on_node="n1"/>
          </lrm_resource>
          <lrm_resource id="httpd" class="ocf" provider="heartbeat" type="apache">
            <lrm_rsc_op id="httpd_last_0" operation_key="httpd_start_0" operation="start" crm_feature_set="3.16.1" transition-key="4:1:0:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:0;4:1:0:5a1e0000-0000-4000-8000-000000000001" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n1"/>
            <lrm_rsc_op id="httpd_monitor_30000" operation_key="httpd_monitor_30000" operation="monitor" crm_feature_set="3.16.1" transition-key="5:1:0:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:0;5:1:0:5a1e0000-0000-4000-8000-000000000001" call-id="5" rc-code="0" op-status="0" interval="30000" last-rc-change="1699990000" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" on_node="n1"/>
          </lrm_resource>
          <lrm_resource id="report" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="report_last_0" operation_key="report_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="6:1:7:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:7;6:1:7:5a1e0000-0000-4000-8000-000000000001" call-id="6" rc-code="7" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n1"/>
          </lrm_resource>
          <lrm_resource id="probe" class="ocf" provider="pacemaker" type="ping">
            <lrm_rsc_op id="probe_last_0" operation_key="probe_start_0" operation="start" crm_feature_set="3.16.1" transition-key="7:1:0:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:0;7:1:0:5a1e0000-0000-4000-8000-000000000001" call-id="7" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n1"/>
            <lrm_rsc_op id="probe_monitor_20000" operation_key="probe_monitor_20000" operation="monitor" crm_feature_set="3.16.1" transition-key="8:1:0:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:0;8:1:0:5a1e0000-0000-4000-8000-000000000001" call-id="8" rc-code="0" op-status="0" interval="20000" last-rc-change="1699990000" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" on_node="n1"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="fence" class="stonith" type="fence_dummy">
            <lrm_rsc_op id="fence_last_0" operation_key="fence_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="1:1:7:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:7;1:1:7:5a1e0000-0000-4000-8000-000000000001" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n2"/>
          </lrm_resource>
          <lrm_resource id="ip" class="ocf" provider="heartbeat" type="IPaddr2">
            <lrm_rsc_op id="ip_last_0" operation_key="ip_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="2:1:7:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:7;2:1:7:5a1e0000-0000-4000-8000-000000000001" call-id="2" rc-code="7" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n2"/>
          </lrm_resource>
          <lrm_resource id="httpd" class="ocf" provider="heartbeat" type="apache">
            <lrm_rsc_op id="httpd_last_0" operation_key="httpd_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="3:1:7:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:7;3:1:7:5a1e0000-0000-4000-8000-000000000001" call-id="3" rc-code="7" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n2"/>
          </lrm_resource>
          <lrm_resource id="report" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="report_last_0" operation_key="report_start_0" operation="start" crm_feature_set="3.16.1" transition-key="4:1:0:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:0;4:1:0:5a1e0000-0000-4000-8000-000000000001" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n2"/>
          </lrm_resource>
          <lrm_resource id="probe" class="ocf" provider="pacemaker" type="ping">
            <lrm_rsc_op id="probe_last_0" operation_key="probe_start_0" operation="start" crm_feature_set="3.16.1" transition-key="5:1:0:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:0;5:1:0:5a1e0000-0000-4000-8000-000000000001" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n2"/>
            <lrm_rsc_op id="probe_monitor_20000" operation_key="probe_monitor_20000" operation="monitor" crm_feature_set="3.16.1" transition-key="6:1:0:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:0;6:1:0:5a1e0000-0000-4000-8000-000000000001" call-id="6" rc-code="0" op-status="0" interval="20000" last-rc-change="1699990000" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" on_node="n2"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="fence" class="stonith" type="fence_dummy">
            <lrm_rsc_op id="fence_last_0" operation_key="fence_start_0" operation="start" crm_feature_set="3.16.1" transition-key="1:1:0:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:0;1:1:0:5a1e0000-0000-4000-8000-000000000001" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n3"/>
          </lrm_resource>
          <lrm_resource id="ip" class="ocf" provider="heartbeat" type="IPaddr2">
            <lrm_rsc_op id="ip_last_0" operation_key="ip_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="2:1:7:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:7;2:1:7:5a1e0000-0000-4000-8000-000000000001" call-id="2" rc-code="7" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n3"/>
          </lrm_resource>
          <lrm_resource id="httpd" class="ocf" provider="heartbeat" type="apache">
            <lrm_rsc_op id="httpd_last_0" operation_key="httpd_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="3:1:7:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:7;3:1:7:5a1e0000-0000-4000-8000-000000000001" call-id="3" rc-code="7" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n3"/>
          </lrm_resource>
          <lrm_resource id="report" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="report_last_0" operation_key="report_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="4:1:7:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:7;4:1:7:5a1e0000-0000-4000-8000-000000000001" call-id="4" rc-code="7" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n3"/>
          </lrm_resource>
          <lrm_resource id="probe" class="ocf" provider="pacemaker" type="ping">
            <lrm_rsc_op id="probe_last_0" operation_key="probe_start_0" operation="start" crm_feature_set="3.16.1" transition-key="5:1:0:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:0;5:1:0:5a1e0000-0000-4000-8000-000000000001" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" on_node="n3"/>
            <lrm_rsc_op id="probe_monitor_20000" operation_key="probe_monitor_20000" operation="monitor" crm_feature_set="3.16.1" transition-key="6:1:0:5a1e0000-0000-4000-8000-000000000001" transition-magic="0:0;6:1:0:5a1e0000-0000-4000-8000-000000000001" call-id="6" rc-code="0" op-status="0" interval="20000" last-rc-change="1699990000" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" on_node="n3"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
