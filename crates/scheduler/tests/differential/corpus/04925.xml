<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="0" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-maintenance-mode" name="maintenance-mode" value="true"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <instance_attributes id="nodes-1"/>
        <utilization id="nodes-1-utilization"/>
      </node>
    </nodes>
    <resources>
      <primitive id="a2" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="a2-meta">
          <nvpair id="a2-meta-failure-timeout" name="failure-timeout" value="1h"/>
        </meta_attributes>
        <utilization id="a2-utilization"/>
      </primitive>
    </resources>
    <constraints/>
    <rsc_defaults>
      <meta_attributes id="rsc_defaults"/>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="a2" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="a2_monitor_10000" operation_key="a2_monitor_10000" operation="monitor" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" on_node="n1" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1699999000" op-digest="02fe3ab96b1ab60600d9592f3e7a4a9a"/>
            <lrm_rsc_op id="a2_last_failure_0" operation_key="a2_monitor_10000" operation="monitor" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:7;1:1:0:00000000-0000-0000-0000-000000000000" on_node="n1" call-id="4" rc-code="7" op-status="0" interval="10000" last-rc-change="1699995000" op-digest="02fe3ab96b1ab60600d9592f3e7a4a9a"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
