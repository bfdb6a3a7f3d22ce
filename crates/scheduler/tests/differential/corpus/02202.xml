<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options"/>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <instance_attributes id="nodes-1"/>
        <utilization id="nodes-1-utilization"/>
      </node>
      <node id="3" uname="n3">
        <utilization id="nodes-3-utilization"/>
      </node>
    </nodes>
    <resources>
      <primitive id="fence" class="stonith" type="fence_dummy"/>
      <group id="b">
        <primitive id="b1" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="b1-meta"/>
          <utilization id="b1-utilization"/>
        </primitive>
        <primitive id="b2" class="ocf" provider="pacemaker" type="Dummy"/>
      </group>
    </resources>
    <constraints>
      <rsc_colocation id="colocation-set" score="INFINITY">
        <resource_set id="colocation-set-set">
          <resource_ref id="b"/>
          <resource_ref id="fence"/>
        </resource_set>
      </rsc_colocation>
      <rsc_colocation id="colocation-set-2" score="INFINITY">
        <resource_set id="colocation-set-2-set">
          <resource_ref id="b"/>
        </resource_set>
        <resource_set id="colocation-set-2-set-2">
          <resource_ref id="fence"/>
        </resource_set>
      </rsc_colocation>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc_defaults"/>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="offline" join="down" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="b2" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="b2_last_failure_0" operation_key="b2_start_0" operation="start" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:6;1:1:0:00000000-0000-0000-0000-000000000000" on_node="n1" call-id="5" rc-code="6" op-status="0" interval="0" last-rc-change="1699995000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="fence" class="stonith" type="fence_dummy">
            <lrm_rsc_op id="fence_last_0" operation_key="fence_start_0" operation="start" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="-1:193;1:1:0:00000000-0000-0000-0000-000000000000" on_node="n3" call-id="-1" rc-code="193" op-status="-1" interval="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
