<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="2" uname="n2">
        <instance_attributes id="nodes-2"/>
        <utilization id="nodes-2-utilization"/>
      </node>
    </nodes>
    <resources>
      <clone id="a-clone">
        <meta_attributes id="a-clone-meta"/>
        <group id="a">
          <primitive id="a1" class="ocf" provider="pacemaker" type="Dummy">
            <utilization id="a1-utilization"/>
          </primitive>
        </group>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="location-a-clone" rsc="a-clone">
        <rule id="location-a-clone-rule" boolean-op="or" score-attribute="weight" role="Started">
          <expression id="location-a-clone-rule-expression" attribute="#uname" operation="ne" value="n3"/>
        </rule>
      </rsc_location>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
