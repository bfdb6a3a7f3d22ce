<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options"/>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <utilization id="nodes-1-utilization"/>
      </node>
    </nodes>
    <resources>
      <primitive id="fence" class="stonith" type="fence_dummy"/>
      <clone id="a-clone">
        <meta_attributes id="a-clone-meta"/>
        <group id="a">
          <meta_attributes id="a-meta"/>
          <primitive id="a1" class="ocf" provider="pacemaker" type="Stateful">
            <utilization id="a1-utilization"/>
          </primitive>
        </group>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="location-a-clone" rsc="a-clone">
        <rule id="location-a-clone-rule" boolean-op="and" score="-INFINITY" role="Started">
          <expression id="location-a-clone-rule-expression" attribute="#uname" operation="eq" value="n1"/>
        </rule>
      </rsc_location>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc_defaults"/>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1"/>
      </transient_attributes>
    </node_state>
  </status>
</cib>
