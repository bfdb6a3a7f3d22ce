<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="13" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-have-watchdog" name="have-watchdog" value="false"/>
        <nvpair id="cib-bootstrap-options-dc-version" name="dc-version" value="2.1.5-a3f44794f94"/>
        <nvpair id="cib-bootstrap-options-cluster-infrastructu" name="cluster-infrastructure" value="corosync"/>
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"/>
      <node id="2" uname="n2"/>
      <node id="3" uname="n3"/>
    </nodes>
    <resources>
      <primitive id="r5" class="ocf" provider="heartbeat" type="Dummy">
        <meta_attributes id="r5-meta_attributes"/>
        <operations>
          <op name="migrate_from" interval="0s" timeout="20s" id="r5-migrate_from-interval-0s"/>
          <op name="migrate_to" interval="0s" timeout="20s" id="r5-migrate_to-interval-0s"/>
          <op name="monitor" interval="10s" timeout="20s" id="r5-monitor-interval-10s"/>
          <op name="reload" interval="0s" timeout="20s" id="r5-reload-interval-0s"/>
          <op name="start" interval="0s" timeout="20s" id="r5-start-interval-0s"/>
          <op name="stop" interval="0s" timeout="20s" id="r5-stop-interval-0s"/>
        </operations>
      </primitive>
      <primitive id="r6" class="ocf" provider="heartbeat" type="Dummy">
        <operations>
          <op name="migrate_from" interval="0s" timeout="20s" id="r6-migrate_from-interval-0s"/>
          <op name="migrate_to" interval="0s" timeout="20s" id="r6-migrate_to-interval-0s"/>
          <op name="monitor" interval="10s" timeout="20s" id="r6-monitor-interval-10s"/>
          <op name="reload" interval="0s" timeout="20s" id="r6-reload-interval-0s"/>
          <op name="start" interval="0s" timeout="20s" id="r6-start-interval-0s"/>
          <op name="stop" interval="0s" timeout="20s" id="r6-stop-interval-0s"/>
        </operations>
      </primitive>
      <primitive id="r7" class="ocf" provider="heartbeat" type="Dummy">
        <meta_attributes id="r7-meta_attributes"/>
        <operations>
          <op name="migrate_from" interval="0s" timeout="20s" id="r7-migrate_from-interval-0s"/>
          <op name="migrate_to" interval="0s" timeout="20s" id="r7-migrate_to-interval-0s"/>
          <op name="monitor" interval="10s" timeout="20s" id="r7-monitor-interval-10s"/>
          <op name="reload" interval="0s" timeout="20s" id="r7-reload-interval-0s"/>
          <op name="start" interval="0s" timeout="20s" id="r7-start-interval-0s"/>
          <op name="stop" interval="0s" timeout="20s" id="r7-stop-interval-0s"/>
        </operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_order kind="Serialize" id="order_set_r5r6r7">
        <resource_set id="order_set_r5r6r7_set">
          <resource_ref id="r5"/>
          <resource_ref id="r6"/>
          <resource_ref id="r7"/>
        </resource_set>
      </rsc_order>
      <rsc_location id="location-r6-n1-100" rsc="r6" node="n1" score="100"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="crm_simulate">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="r5" class="ocf" provider="heartbeat" type="Dummy">
            <lrm_rsc_op id="r5_last_0" operation_key="r5_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797933030" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm-debug-origin="crm_simulate"/>
          </lrm_resource>
          <lrm_resource id="r6" class="ocf" provider="heartbeat" type="Dummy">
            <lrm_rsc_op id="r6_last_0" operation_key="r6_start_0" operation="start" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1797933030" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm-debug-origin="crm_simulate"/>
            <lrm_rsc_op id="r6_monitor_10000" operation_key="r6_monitor_10000" operation="monitor" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1797933030" exec-time="0" queue-time="0" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" crm-debug-origin="crm_simulate"/>
          </lrm_resource>
          <lrm_resource id="r7" class="ocf" provider="heartbeat" type="Dummy">
            <lrm_rsc_op id="r7_last_0" operation_key="r7_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797933030" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm-debug-origin="crm_simulate"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="crm_simulate">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="r5" class="ocf" provider="heartbeat" type="Dummy">
            <lrm_rsc_op id="r5_last_0" operation_key="r5_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797933030" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm-debug-origin="crm_simulate"/>
          </lrm_resource>
          <lrm_resource id="r6" class="ocf" provider="heartbeat" type="Dummy">
            <lrm_rsc_op id="r6_last_0" operation_key="r6_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797933030" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm-debug-origin="crm_simulate"/>
          </lrm_resource>
          <lrm_resource id="r7" class="ocf" provider="heartbeat" type="Dummy">
            <lrm_rsc_op id="r7_last_0" operation_key="r7_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797933030" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm-debug-origin="crm_simulate"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="crm_simulate">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="r5" class="ocf" provider="heartbeat" type="Dummy">
            <lrm_rsc_op id="r5_last_0" operation_key="r5_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797933030" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm-debug-origin="crm_simulate"/>
          </lrm_resource>
          <lrm_resource id="r6" class="ocf" provider="heartbeat" type="Dummy">
            <lrm_rsc_op id="r6_last_0" operation_key="r6_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797933030" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm-debug-origin="crm_simulate"/>
          </lrm_resource>
          <lrm_resource id="r7" class="ocf" provider="heartbeat" type="Dummy">
            <lrm_rsc_op id="r7_last_0" operation_key="r7_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797933030" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm-debug-origin="crm_simulate"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
