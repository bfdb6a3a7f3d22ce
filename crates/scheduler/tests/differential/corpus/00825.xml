<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options"/>
    </crm_config>
    <nodes>
      <node id="3" uname="n3">
        <instance_attributes id="nodes-3"/>
        <utilization id="nodes-3-utilization"/>
      </node>
    </nodes>
    <resources>
      <primitive id="fence" class="stonith" type="fence_dummy"/>
      <clone id="b-clone">
        <meta_attributes id="b-clone-meta">
          <nvpair id="b-clone-meta-notify" name="notify" value="true"/>
        </meta_attributes>
        <primitive id="b" class="ocf" provider="pacemaker" type="Stateful">
          <meta_attributes id="b-meta"/>
        </primitive>
      </clone>
      <clone id="c-clone">
        <meta_attributes id="c-clone-meta"/>
        <primitive id="c" class="ocf" provider="pacemaker" type="Stateful">
          <meta_attributes id="c-meta"/>
          <utilization id="c-utilization"/>
        </primitive>
      </clone>
    </resources>
    <constraints>
      <rsc_order id="order-set">
        <resource_set id="order-set-set">
          <resource_ref id="c-clone"/>
          <resource_ref id="b-clone"/>
        </resource_set>
        <resource_set id="order-set-set-2">
          <resource_ref id="fence"/>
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
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="fence" class="stonith" type="fence_dummy">
            <lrm_rsc_op id="fence_monitor_60000" operation_key="fence_monitor_60000" operation="monitor" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" on_node="n3" call-id="2" rc-code="0" op-status="0" interval="60000" last-rc-change="1699999000" op-digest="4811cef7f7f94e3a35a70be7916cb2fd"/>
          </lrm_resource>
          <lrm_resource id="b" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="b_monitor_10000" operation_key="b_monitor_10000" operation="monitor" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" on_node="n3" call-id="6" rc-code="0" op-status="0" interval="10000" last-rc-change="1699999000" op-digest="4811cef7f7f94e3a35a70be7916cb2fd"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
