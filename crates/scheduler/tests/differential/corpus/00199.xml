<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="2" uname="n2">
        <utilization id="nodes-2-utilization"/>
      </node>
      <node id="4" uname="n4">
        <instance_attributes id="nodes-4">
          <nvpair id="nodes-4-site" name="site" value="a"/>
        </instance_attributes>
        <utilization id="nodes-4-utilization"/>
      </node>
    </nodes>
    <resources>
      <clone id="b-clone">
        <meta_attributes id="b-clone-meta"/>
        <group id="b">
          <primitive id="b1" class="ocf" provider="pacemaker" type="Dummy">
            <meta_attributes id="b1-meta"/>
            <instance_attributes id="b1-params"/>
            <operations>
              <op id="b1-monitor-10s" name="monitor" interval="10s"/>
            </operations>
          </primitive>
        </group>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="location-b-clone" rsc="b-clone">
        <rule id="location-b-clone-rule" boolean-op="and" score="100">
          <expression id="location-b-clone-rule-expression-2" attribute="site" operation="defined"/>
        </rule>
      </rsc_location>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="b1" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="b1_monitor_10000" operation_key="b1_monitor_10000" operation="monitor" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" on_node="n2" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1699999000" op-digest="675be7f9bb90a6b88a502b68ba477489"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="4" uname="n4" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
