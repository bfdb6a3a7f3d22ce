<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
        <nvpair id="cib-bootstrap-options-node-health-strategy" name="node-health-strategy" value="progressive"/>
        <nvpair id="cib-bootstrap-options-node-health-base" name="node-health-base" value="-5"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="2" uname="n2">
        <utilization id="nodes-2-utilization"/>
      </node>
    </nodes>
    <resources>
      <clone id="a-clone">
        <meta_attributes id="a-clone-meta"/>
        <group id="a">
          <meta_attributes id="a-meta"/>
          <primitive id="a2" class="ocf" provider="pacemaker" type="Stateful"/>
          <primitive id="a3" class="ocf" provider="pacemaker" type="Stateful">
            <meta_attributes id="a3-meta"/>
          </primitive>
        </group>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="location-a-clone" rsc="a-clone" node="n2" score="100"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="2">
        <instance_attributes id="status-2"/>
      </transient_attributes>
    </node_state>
  </status>
</cib>
