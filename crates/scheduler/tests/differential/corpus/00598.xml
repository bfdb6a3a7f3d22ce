<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options"/>
    </crm_config>
    <nodes>
      <node id="2" uname="n2">
        <utilization id="nodes-2-utilization"/>
      </node>
    </nodes>
    <resources>
      <primitive id="fence" class="stonith" type="fence_dummy"/>
      <group id="b">
        <meta_attributes id="b-meta"/>
        <primitive id="b1" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="b1-meta">
            <nvpair id="b1-meta-target-role" name="target-role" value="Stopped"/>
          </meta_attributes>
          <instance_attributes id="b1-params"/>
        </primitive>
      </group>
      <clone id="c-clone">
        <meta_attributes id="c-clone-meta"/>
        <primitive id="c" class="ocf" provider="pacemaker" type="Dummy"/>
      </clone>
    </resources>
    <constraints>
      <rsc_order id="order-set-2">
        <resource_set id="order-set-2-set">
          <resource_ref id="b"/>
        </resource_set>
        <resource_set id="order-set-2-set-2">
          <resource_ref id="c-clone"/>
        </resource_set>
      </rsc_order>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc_defaults"/>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
