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
    </nodes>
    <resources>
      <clone id="b-clone">
        <meta_attributes id="b-clone-meta">
          <nvpair id="b-clone-meta-promotable" name="promotable" value="true"/>
          <nvpair id="b-clone-meta-target-role" name="target-role" value="Unpromoted"/>
        </meta_attributes>
        <group id="b">
          <primitive id="b2" class="ocf" provider="pacemaker" type="Stateful">
            <meta_attributes id="b2-meta">
              <nvpair id="b2-meta-is-managed" name="is-managed" value="false"/>
            </meta_attributes>
          </primitive>
          <primitive id="b3" class="ocf" provider="pacemaker" type="Stateful">
            <instance_attributes id="b3-params"/>
          </primitive>
        </group>
      </clone>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1"/>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="b2" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="b2_monitor_11000" operation_key="b2_monitor_11000" operation="monitor" crm_feature_set="3.16.1" transition-key="1:1:8:00000000-0000-0000-0000-000000000000" transition-magic="0:8;1:1:8:00000000-0000-0000-0000-000000000000" on_node="n1" call-id="5" rc-code="8" op-status="0" interval="11000" last-rc-change="1699999000" op-digest="4811cef7f7f94e3a35a70be7916cb2fd"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
