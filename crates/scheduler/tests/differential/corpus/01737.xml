<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="4" uname="n4">
        <utilization id="nodes-4-utilization"/>
      </node>
    </nodes>
    <resources>
      <clone id="a-clone">
        <meta_attributes id="a-clone-meta">
          <nvpair id="a-clone-meta-promotable" name="promotable" value="true"/>
        </meta_attributes>
        <group id="a">
          <primitive id="a1" class="ocf" provider="pacemaker" type="Stateful">
            <instance_attributes id="a1-params"/>
          </primitive>
        </group>
      </clone>
      <primitive id="b" class="ocf" provider="pacemaker" type="Dummy">
        <utilization id="b-utilization"/>
      </primitive>
    </resources>
    <constraints>
      <rsc_order id="order-a-clone" first="a-clone" then="b" first-action="promote" then-action="start"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="4" uname="n4" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="4">
        <instance_attributes id="status-4"/>
      </transient_attributes>
    </node_state>
  </status>
</cib>
