<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options"/>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <instance_attributes id="nodes-1"/>
        <utilization id="nodes-1-utilization"/>
      </node>
    </nodes>
    <resources>
      <primitive id="fence" class="stonith" type="fence_dummy"/>
      <clone id="b-clone">
        <meta_attributes id="b-clone-meta"/>
        <primitive id="b" class="ocf" provider="pacemaker" type="Stateful">
          <instance_attributes id="b-params"/>
        </primitive>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="location-b-clone" rsc="b-clone">
        <rule id="location-b-clone-rule" boolean-op="and" score="-50">
          <expression id="location-b-clone-rule-expression" attribute="#uname" operation="eq" value="n1"/>
        </rule>
      </rsc_location>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc_defaults">
        <nvpair id="rsc_defaults-resource-stickiness" name="resource-stickiness" value="100"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1"/>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="b" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="b_monitor_11000" operation_key="b_monitor_11000" operation="monitor" crm_feature_set="3.16.1" transition-key="1:1:8:00000000-0000-0000-0000-000000000000" transition-magic="0:8;1:1:8:00000000-0000-0000-0000-000000000000" on_node="n1" call-id="8" rc-code="8" op-status="0" interval="11000" last-rc-change="1699999000" op-digest="675be7f9bb90a6b88a502b68ba477489"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
