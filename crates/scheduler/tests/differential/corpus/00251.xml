<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
        <nvpair id="cib-bootstrap-options-placement-strategy" name="placement-strategy" value="utilization"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <instance_attributes id="nodes-1"/>
        <utilization id="nodes-1-utilization"/>
      </node>
      <node id="2" uname="n2">
        <instance_attributes id="nodes-2"/>
        <utilization id="nodes-2-utilization"/>
      </node>
      <node id="3" uname="n3">
        <utilization id="nodes-3-utilization"/>
      </node>
    </nodes>
    <resources>
      <group id="b">
        <primitive id="b2" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="b2-meta"/>
          <instance_attributes id="b2-params"/>
        </primitive>
        <primitive id="b3" class="ocf" provider="pacemaker" type="Dummy">
          <utilization id="b3-utilization"/>
        </primitive>
      </group>
      <primitive id="c" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="3">
        <instance_attributes id="status-3">
          <nvpair id="status-3-shutdown" name="shutdown" value="1699999990"/>
        </instance_attributes>
      </transient_attributes>
    </node_state>
  </status>
</cib>
