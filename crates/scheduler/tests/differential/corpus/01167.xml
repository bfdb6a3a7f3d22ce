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
      <clone id="a-clone">
        <group id="a">
          <meta_attributes id="a-meta"/>
          <primitive id="a3" class="ocf" provider="pacemaker" type="Dummy">
            <utilization id="a3-utilization"/>
          </primitive>
        </group>
      </clone>
      <primitive id="c" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="c-meta"/>
        <utilization id="c-utilization"/>
      </primitive>
    </resources>
    <constraints>
      <rsc_ticket id="ticket-a-clone" rsc="a-clone" ticket="paris"/>
      <rsc_order id="order-set">
        <resource_set id="order-set-set">
          <resource_ref id="a-clone"/>
        </resource_set>
        <resource_set id="order-set-set-2">
          <resource_ref id="c"/>
        </resource_set>
      </rsc_order>
    </constraints>
  </configuration>
  <status>
    <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
