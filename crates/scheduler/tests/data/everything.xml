<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.7" epoch="7" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" spell="kept">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options" score="3">
        <rule id="r-options" boolean-op="or">
          <expression id="r-options-e" attribute="#uname" operation="eq" value="a&amp;b &lt;&quot;&gt;"/>
          <date_expression id="r-options-d" operation="in_range" start="2020-01-01">
            <duration id="r-options-dd" years="1"/>
          </date_expression>
          <date_expression id="r-options-s" operation="date_spec">
            <date_spec id="r-options-ss" hours="9-16"/>
          </date_expression>
          <rule id="r-inner">
            <rsc_expression id="r-inner-r" class="ocf"/>
            <op_expression id="r-inner-o" name="monitor"/>
          </rule>
        </rule>
        <nvpair id="o-1" name="stonith-enabled" value="false"/>
        <sparkle id="s-0"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <instance_attributes id="n1-a"><nvpair id="n1-a-1" name="site" value="a"/></instance_attributes>
        <utilization id="n1-u"><nvpair id="n1-u-1" name="cpu" value="4"/></utilization>
      </node>
      <node id="2" uname="n2" type="member" description="line&#10;break&#9;tab"/>
    </nodes>
    <resources>
      <template id="t" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="p" template="t">
        <meta_attributes id="p-m"><nvpair id="p-m-1" name="priority" value="3"/></meta_attributes>
        <instance_attributes id="p-i"><nvpair id-ref="n1-a-1" name="place"/></instance_attributes>
        <utilization id="p-u"><nvpair id="p-u-1" name="cpu" value="1"/></utilization>
        <operations id="p-ops">
          <op id="p-mon" name="monitor" interval="10s">
            <meta_attributes id="p-mon-m"><nvpair id="p-mon-m-1" name="on-fail" value="block"/></meta_attributes>
            <instance_attributes id="p-mon-i"><nvpair id="p-mon-i-1" name="depth" value="2"/></instance_attributes>
            <sparkle id="s-1"/>
          </op>
          <sparkle id="s-2"/>
        </operations>
      </primitive>
      <group id="g">
        <meta_attributes id-ref="p-m"/>
        <instance_attributes id="g-i"/>
        <primitive id="q" class="stonith" type="fence_dummy"><operations id-ref="p-ops"/></primitive>
      </group>
      <clone id="c"><primitive id="c1" class="systemd" type="x"/></clone>
      <master id="m"><meta_attributes id="m-m"/><group id="m-g"><primitive id="m1" class="lsb" type="x"/></group></master>
      <bundle id="b">
        <meta_attributes id="b-m"/>
        <docker image="x" replicas="2" options="-v &quot;a&quot;"/>
        <network ip-range-start="10.0.0.1"><port-mapping id="b-p" port="80"/></network>
        <storage><storage-mapping id="b-s" source-dir="/a" target-dir="/b"/></storage>
        <primitive id="b1" class="ocf" provider="pacemaker" type="Dummy"/>
      </bundle>
      <sparkle id="s-3"><inner id="s-3-i" deep="yes"/></sparkle>
    </resources>
    <constraints>
      <rsc_location id="l" rsc="p" resource-discovery="never">
        <rule id="l-r" score="5"><expression id="l-r-e" attribute="site" operation="defined"/></rule>
        <rule id-ref="l-r"/>
        <lifetime><rule id="l-l"><expression id="l-l-e" attribute="x" operation="eq" value="1"/></rule></lifetime>
      </rsc_location>
      <rsc_colocation id="col" score="10">
        <resource_set id="col-s" sequential="false"><resource_ref id="p"/><resource_ref id="g"/></resource_set>
      </rsc_colocation>
      <rsc_order id="ord" kind="Serialize"><resource_set id-ref="col-s"/></rsc_order>
      <rsc_ticket id="tick" rsc="p" ticket="t1" loss-policy="stop"/>
      <sparkle id="s-4"/>
    </constraints>
    <rsc_defaults><meta_attributes id="rd"><nvpair id="rd-1" name="resource-stickiness" value="1"/></meta_attributes></rsc_defaults>
    <op_defaults><meta_attributes id="od"><nvpair id="od-1" name="timeout" value="30s"/></meta_attributes></op_defaults>
    <fencing-topology><fencing-level id="f1" target="n1" index="1" devices="q"/></fencing-topology>
    <tags><tag id="tag1"><obj_ref id="p"/><obj_ref id="g"/></tag></tags>
    <acls><acl_role id="role1"><acl_permission id="perm1" kind="read" xpath="/cib"/></acl_role></acls>
    <alerts><alert id="al1" path="/x"/></alerts>
    <sparkle id="s-5"/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="st-1"><nvpair id="st-1-1" name="shutdown" value="0"/></instance_attributes>
        <sparkle id="s-6"/>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="p" class="ocf" provider="pacemaker" type="Dummy" container="y">
            <lrm_rsc_op id="p_last_0" operation_key="p_start_0" operation="start" crm_feature_set="3.16.1" transition-key="1:2:0:u" transition-magic="0:0;1:2:0:u" exit-reason="none" on_node="n1" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="17" exec-time="3" queue-time="0" op-digest="d" op-force-restart=" ip " op-restart-digest="e" op-secure-params=" key "><sparkle id="s-7"/></lrm_rsc_op>
            <sparkle id="s-8"/>
          </lrm_resource>
          <sparkle id="s-9"/>
        </lrm_resources>
        <sparkle id="s-10"/>
      </lrm>
      <sparkle id="s-11"/>
    </node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online">
      <lrm id="2"><lrm_resources><lrm_resource id="p" class="ocf" provider="pacemaker" type="Dummy"><sparkle id="s-12"/></lrm_resource></lrm_resources></lrm>
    </node_state>
    <tickets><ticket_state id="t1" granted="true" standby="false"/></tickets>
    <sparkle id="s-13"/>
  </status>
  <sparkle id="s-14"/>
</cib>
