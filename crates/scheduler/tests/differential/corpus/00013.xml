<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options"/>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <utilization id="nodes-1-utilization"/>
      </node>
    </nodes>
    <resources>
      <primitive id="fence" class="stonith" type="fence_dummy"/>
      <group id="a">
        <meta_attributes id="a-meta">
          <nvpair id="a-meta-is-managed" name="is-managed" value="false"/>
        </meta_attributes>
        <primitive id="a1" class="ocf" provider="pacemaker" type="Dummy">
          <utilization id="a1-utilization"/>
        </primitive>
      </group>
      <group id="b">
        <meta_attributes id="b-meta">
          <nvpair id="b-meta-target-role" name="target-role" value="Stopped"/>
        </meta_attributes>
        <primitive id="b3" class="ocf" provider="pacemaker" type="Dummy">
          <utilization id="b3-utilization"/>
        </primitive>
      </group>
    </resources>
    <constraints>
      <rsc_colocation id="colocation-set" score="INFINITY">
        <resource_set id="colocation-set-set">
          <resource_ref id="b"/>
          <resource_ref id="a"/>
          <resource_ref id="fence"/>
        </resource_set>
      </rsc_colocation>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="a1" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="a1_monitor_10000" operation_key="a1_monitor_10000" operation="monitor" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" on_node="n1" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1699999000" op-digest="4811cef7f7f94e3a35a70be7916cb2fd"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
