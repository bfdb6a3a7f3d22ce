<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="3" uname="n3">
        <utilization id="nodes-3-utilization"/>
      </node>
    </nodes>
    <resources>
      <clone id="b-clone">
        <meta_attributes id="b-clone-meta"/>
        <primitive id="b" class="ocf" provider="pacemaker" type="Stateful">
          <meta_attributes id="b-meta"/>
        </primitive>
      </clone>
      <clone id="c-clone">
        <meta_attributes id="c-clone-meta"/>
        <group id="c">
          <primitive id="c1" class="ocf" provider="pacemaker" type="Dummy">
            <utilization id="c1-utilization"/>
          </primitive>
        </group>
      </clone>
    </resources>
    <constraints>
      <rsc_ticket id="ticket-c-clone" rsc="c-clone" ticket="paris"/>
      <rsc_order id="order-set">
        <resource_set id="order-set-set">
          <resource_ref id="c-clone"/>
          <resource_ref id="b-clone"/>
        </resource_set>
      </rsc_order>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc_defaults"/>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="3">
        <instance_attributes id="status-3"/>
      </transient_attributes>
    </node_state>
  </status>
</cib>
