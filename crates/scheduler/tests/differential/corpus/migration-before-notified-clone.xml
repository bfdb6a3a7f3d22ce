<!-- Whether stops are interleaved depends on the clone that stops first, also if it has notifications. -->
<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="i1669">
        <nvpair id="i1670" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"/>
      <node id="2" uname="n2"/>
      <node id="3" uname="n3">
        <instance_attributes id="i1671">
          <nvpair id="i1672" name="standby" value="on"/>
        </instance_attributes>
      </node>
    </nodes>
    <resources>
      <clone id="c">
        <meta_attributes id="i1659">
          <nvpair id="i1660" name="clone-max" value="2"/>
          <nvpair id="i1661" name="notify" value="true"/>
        </meta_attributes>
        <primitive id="s" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="i1657">
            <nvpair id="i1658" name="allow-migrate" value="true"/>
          </meta_attributes>
        </primitive>
      </clone>
      <clone id="vm">
        <meta_attributes id="i1664">
          <nvpair id="i1665" name="clone-max" value="1"/>
          <nvpair id="i1666" name="interleave" value="true"/>
        </meta_attributes>
        <primitive id="v" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="i1662">
            <nvpair id="i1663" name="allow-migrate" value="true"/>
          </meta_attributes>
        </primitive>
      </clone>
    </resources>
    <constraints>
      <rsc_order id="i1667" first="vm" then="c"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="s" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="s_last_0" operation_key="s_monitor_0" operation="monitor" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1699999000" crm_feature_set="3.16.1" transition-key="1:1:7:00000000-0000-0000-0000-000000000000" transition-magic="0:7;1:1:7:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="v" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="v_last_0" operation_key="v_monitor_0" operation="monitor" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1699999000" crm_feature_set="3.16.1" transition-key="1:1:7:00000000-0000-0000-0000-000000000000" transition-magic="0:7;1:1:7:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="s" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="s_last_0" operation_key="s_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1699999000" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="v" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="v_last_0" operation_key="v_monitor_0" operation="monitor" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1699999000" crm_feature_set="3.16.1" transition-key="1:1:7:00000000-0000-0000-0000-000000000000" transition-magic="0:7;1:1:7:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="s" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="s_last_0" operation_key="s_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1699999000" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="v" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="v_last_0" operation_key="v_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1699999000" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
