<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="3" uname="n3">
        <instance_attributes id="nodes-3"/>
        <utilization id="nodes-3-utilization"/>
      </node>
    </nodes>
    <resources>
      <group id="c">
        <meta_attributes id="c-meta">
          <nvpair id="c-meta-is-managed" name="is-managed" value="false"/>
        </meta_attributes>
        <primitive id="c2" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="c2-meta"/>
          <utilization id="c2-utilization"/>
        </primitive>
      </group>
      <primitive id="d" class="ocf" provider="pacemaker" type="Dummy">
        <instance_attributes id="d-params"/>
        <utilization id="d-utilization"/>
      </primitive>
    </resources>
    <constraints>
      <rsc_order id="order-c" first="c" then="d"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc_defaults"/>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
