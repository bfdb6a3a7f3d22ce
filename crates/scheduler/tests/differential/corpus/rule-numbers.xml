<!-- Rules compare the number that a value begins with, and 1.0 is the same version as 1. -->
<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="i39">
        <nvpair id="i40" name="stonith-enabled" value="false"/>
        <nvpair id="i41" name="symmetric-cluster" value="false"/>
        <nvpair id="i42" name="enable-startup-probes" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <instance_attributes id="i43">
          <nvpair id="i44" name="v0" value="10.5"/>
          <nvpair id="i45" name="v1" value="1.9"/>
          <nvpair id="i46" name="v2" value="10.5kg"/>
          <nvpair id="i47" name="v3" value="1.0"/>
        </instance_attributes>
      </node>
    </nodes>
    <resources>
      <primitive id="r0" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="r1" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="r2" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="r3" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints>
      <rsc_location id="l0" rsc="r0">
        <rule id="l0-r" score="100">
          <expression id="l0-e" attribute="v0" operation="gt" value="9" type="integer"/>
        </rule>
      </rsc_location>
      <rsc_location id="l1" rsc="r1">
        <rule id="l1-r" score="100">
          <expression id="l1-e" attribute="v1" operation="eq" value="1" type="integer"/>
        </rule>
      </rsc_location>
      <rsc_location id="l2" rsc="r2">
        <rule id="l2-r" score="100">
          <expression id="l2-e" attribute="v2" operation="gt" value="9.5" type="number"/>
        </rule>
      </rsc_location>
      <rsc_location id="l3" rsc="r3">
        <rule id="l3-r" score="100">
          <expression id="l3-e" attribute="v3" operation="eq" value="1" type="version"/>
        </rule>
      </rsc_location>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources/>
      </lrm>
    </node_state>
  </status>
</cib>
