<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-node-health-strategy" name="node-health-strategy" value="migrate-on-red"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="2" uname="n2">
        <instance_attributes id="nodes-2"/>
        <utilization id="nodes-2-utilization"/>
      </node>
    </nodes>
    <resources>
      <primitive id="fence" class="stonith" type="fence_dummy"/>
      <group id="b">
        <meta_attributes id="b-meta">
          <nvpair id="b-meta-resource-stickiness" name="resource-stickiness" value="50"/>
        </meta_attributes>
        <primitive id="b2" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="b2-meta"/>
          <instance_attributes id="b2-params"/>
        </primitive>
        <primitive id="b3" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="b3-meta"/>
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
        <instance_attributes id="status-2">
          <nvpair id="status-2-_health-cpu" name="#health-cpu" value="-20"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="b2" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="b2_monitor_10000" operation_key="b2_monitor_10000" operation="monitor" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" on_node="n2" call-id="9" rc-code="0" op-status="0" interval="10000" last-rc-change="1699999000" op-digest="675be7f9bb90a6b88a502b68ba477489"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
