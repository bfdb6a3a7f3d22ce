<!-- The on-fail of a disabled monitor still applies to its recorded failure. -->
<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="i59">
        <nvpair id="i60" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"/>
    </nodes>
    <resources>
      <primitive id="ignore" class="ocf" provider="pacemaker" type="Dummy">
        <operations>
          <op id="i55" name="monitor" interval="10s" enabled="false" on-fail="ignore"/>
        </operations>
      </primitive>
      <primitive id="block" class="ocf" provider="pacemaker" type="Dummy">
        <operations>
          <op id="i56" name="monitor" interval="10s" enabled="false" on-fail="block"/>
        </operations>
      </primitive>
      <primitive id="stop" class="ocf" provider="pacemaker" type="Dummy">
        <operations>
          <op id="i57" name="monitor" interval="10s" enabled="false" on-fail="stop"/>
        </operations>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="ignore" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="ignore_last_0" operation_key="ignore_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1699999000" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
            <lrm_rsc_op id="ignore_last_failure_0" operation_key="ignore_monitor_10000" operation="monitor" call-id="2" rc-code="7" op-status="0" interval="10000" last-rc-change="1699999000" crm_feature_set="3.16.1" transition-key="2:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:7;2:1:0:00000000-0000-0000-0000-000000000000" op-digest="4811cef7f7f94e3a35a70be7916cb2fd"/>
          </lrm_resource>
          <lrm_resource id="block" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="block_last_0" operation_key="block_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1699999000" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
            <lrm_rsc_op id="block_last_failure_0" operation_key="block_monitor_10000" operation="monitor" call-id="2" rc-code="7" op-status="0" interval="10000" last-rc-change="1699999000" crm_feature_set="3.16.1" transition-key="2:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:7;2:1:0:00000000-0000-0000-0000-000000000000" op-digest="4811cef7f7f94e3a35a70be7916cb2fd"/>
          </lrm_resource>
          <lrm_resource id="stop" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="stop_last_0" operation_key="stop_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1699999000" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
            <lrm_rsc_op id="stop_last_failure_0" operation_key="stop_monitor_10000" operation="monitor" call-id="2" rc-code="7" op-status="0" interval="10000" last-rc-change="1699999000" crm_feature_set="3.16.1" transition-key="2:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:7;2:1:0:00000000-0000-0000-0000-000000000000" op-digest="4811cef7f7f94e3a35a70be7916cb2fd"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
