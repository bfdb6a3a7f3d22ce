<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="2" uname="n2">
        <utilization id="nodes-2-utilization"/>
      </node>
    </nodes>
    <resources>
      <group id="a">
        <primitive id="a1" class="ocf" provider="pacemaker" type="Dummy">
          <utilization id="a1-utilization"/>
        </primitive>
        <primitive id="a2" class="ocf" provider="pacemaker" type="Dummy">
          <instance_attributes id="a2-params"/>
        </primitive>
      </group>
    </resources>
    <constraints/>
    <rsc_defaults>
      <meta_attributes id="rsc_defaults"/>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="2">
        <instance_attributes id="status-2"/>
      </transient_attributes>
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="a2" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="a2_last_failure_0" operation_key="a2_stop_0" operation="stop" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:1;1:1:0:00000000-0000-0000-0000-000000000000" on_node="n2" call-id="5" rc-code="1" op-status="0" interval="0" last-rc-change="1699999990" op-digest="eae7f6c8835ef3df20b100a9871da0e8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
