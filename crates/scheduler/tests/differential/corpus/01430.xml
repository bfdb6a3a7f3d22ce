<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options"/>
    </crm_config>
    <nodes>
      <node id="2" uname="n2">
        <instance_attributes id="nodes-2"/>
        <utilization id="nodes-2-utilization"/>
      </node>
    </nodes>
    <resources>
      <primitive id="fence" class="stonith" type="fence_dummy"/>
      <clone id="a-clone">
        <meta_attributes id="a-clone-meta"/>
        <group id="a">
          <primitive id="a1" class="ocf" provider="pacemaker" type="Dummy">
            <meta_attributes id="a1-meta"/>
            <instance_attributes id="a1-params"/>
          </primitive>
        </group>
      </clone>
      <primitive id="b" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="b-meta"/>
      </primitive>
    </resources>
    <constraints>
      <rsc_ticket id="ticket-a-clone" rsc="a-clone" ticket="paris"/>
      <rsc_order id="order-set">
        <resource_set id="order-set-set">
          <resource_ref id="fence"/>
          <resource_ref id="a-clone"/>
        </resource_set>
        <resource_set id="order-set-set-2">
          <resource_ref id="b"/>
        </resource_set>
      </rsc_order>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
