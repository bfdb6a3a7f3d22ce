<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options"/>
    </crm_config>
    <nodes>
      <node id="4" uname="n4">
        <instance_attributes id="nodes-4"/>
        <utilization id="nodes-4-utilization"/>
      </node>
    </nodes>
    <resources>
      <primitive id="fence" class="stonith" type="fence_dummy"/>
      <clone id="c-clone">
        <meta_attributes id="c-clone-meta"/>
        <group id="c">
          <meta_attributes id="c-meta">
            <nvpair id="c-meta-target-role" name="target-role" value="Stopped"/>
          </meta_attributes>
          <primitive id="c2" class="ocf" provider="pacemaker" type="Stateful"/>
        </group>
      </clone>
    </resources>
    <constraints>
      <rsc_order id="order-set-2">
        <resource_set id="order-set-2-set">
          <resource_ref id="c-clone"/>
        </resource_set>
        <resource_set id="order-set-2-set-2">
          <resource_ref id="fence"/>
        </resource_set>
      </rsc_order>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc_defaults"/>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="4" uname="n4" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="4">
        <instance_attributes id="status-4"/>
      </transient_attributes>
    </node_state>
  </status>
</cib>
