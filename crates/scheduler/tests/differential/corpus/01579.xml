<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <instance_attributes id="nodes-1"/>
        <utilization id="nodes-1-utilization"/>
      </node>
      <node id="3" uname="n3">
        <instance_attributes id="nodes-3"/>
        <utilization id="nodes-3-utilization"/>
      </node>
    </nodes>
    <resources>
      <group id="a">
        <primitive id="a1" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="a1-meta"/>
          <instance_attributes id="a1-params"/>
        </primitive>
        <primitive id="a2" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="a2-meta"/>
        </primitive>
      </group>
      <group id="b">
        <primitive id="b2" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="b2-meta"/>
          <instance_attributes id="b2-params"/>
          <utilization id="b2-utilization"/>
        </primitive>
        <primitive id="b3" class="ocf" provider="pacemaker" type="Dummy">
          <utilization id="b3-utilization"/>
        </primitive>
      </group>
      <clone id="c-clone">
        <meta_attributes id="c-clone-meta"/>
        <primitive id="c" class="ocf" provider="pacemaker" type="Dummy"/>
      </clone>
    </resources>
    <constraints>
      <rsc_colocation id="colocation-set" score="-50">
        <resource_set id="colocation-set-set">
          <resource_ref id="a"/>
          <resource_ref id="b"/>
          <resource_ref id="c-clone"/>
        </resource_set>
      </rsc_colocation>
      <rsc_colocation id="colocation-a" rsc="a" with-rsc="c-clone" score="INFINITY"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc_defaults"/>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
