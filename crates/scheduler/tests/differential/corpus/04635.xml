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
        <instance_attributes id="nodes-2"/>
        <utilization id="nodes-2-utilization"/>
      </node>
    </nodes>
    <resources>
      <clone id="a-clone">
        <group id="a">
          <primitive id="a2" class="ocf" provider="pacemaker" type="Dummy"/>
        </group>
      </clone>
      <clone id="b-clone">
        <meta_attributes id="b-clone-meta"/>
        <primitive id="b" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="b-meta">
            <nvpair id="b-meta-is-managed" name="is-managed" value="false"/>
          </meta_attributes>
        </primitive>
      </clone>
    </resources>
    <constraints>
      <rsc_colocation id="colocation-a-clone" rsc="a-clone" with-rsc="b-clone" score="-50"/>
      <rsc_colocation id="colocation-a-clone-2" rsc="a-clone" with-rsc="b-clone" score="INFINITY"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="b:0" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="b:0_monitor_10000" operation_key="b:0_monitor_10000" operation="monitor" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" on_node="n1" call-id="6" rc-code="0" op-status="0" interval="10000" last-rc-change="1699999000" op-digest="4811cef7f7f94e3a35a70be7916cb2fd"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
