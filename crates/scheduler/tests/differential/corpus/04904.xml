<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <utilization id="nodes-1-utilization"/>
      </node>
      <node id="2" uname="n2">
        <utilization id="nodes-2-utilization"/>
      </node>
    </nodes>
    <resources>
      <group id="c">
        <primitive id="c1" class="ocf" provider="pacemaker" type="Dummy">
          <utilization id="c1-utilization"/>
        </primitive>
      </group>
      <clone id="d-clone">
        <meta_attributes id="d-clone-meta">
          <nvpair id="d-clone-meta-clone-max" name="clone-max" value="1"/>
        </meta_attributes>
        <primitive id="d" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="d-meta"/>
          <utilization id="d-utilization"/>
        </primitive>
      </clone>
    </resources>
    <constraints>
      <rsc_colocation id="colocation-set" score="INFINITY">
        <resource_set id="colocation-set-set">
          <resource_ref id="d-clone"/>
          <resource_ref id="c"/>
        </resource_set>
      </rsc_colocation>
      <rsc_colocation id="colocation-set-2" score="-500">
        <resource_set id="colocation-set-2-set">
          <resource_ref id="d-clone"/>
          <resource_ref id="c"/>
        </resource_set>
      </rsc_colocation>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc_defaults"/>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
