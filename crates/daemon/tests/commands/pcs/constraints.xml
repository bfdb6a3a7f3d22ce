<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.8" epoch="39" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
        <nvpair id="cib-bootstrap-options-no-quorum-policy" name="no-quorum-policy" value="freeze"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="primary">
        <instance_attributes id="nodes-1">
          <nvpair id="nodes-1-a" name="a" value="b"/>
          <nvpair id="nodes-1-c" name="c" value="d"/>
        </instance_attributes>
        <utilization id="nodes-1-utilization">
          <nvpair id="nodes-1-utilization-cpu" name="cpu" value="4"/>
        </utilization>
      </node>
      <node id="2" uname="secondary">
        <instance_attributes id="nodes-2">
          <nvpair id="nodes-2-standby" name="standby" value="on"/>
        </instance_attributes>
      </node>
      <node id="3" uname="terciary"/>
    </nodes>
    <resources>
      <primitive id="a" class="ocf" type="Dummy" provider="pacemaker">
        <operations>
          <op name="monitor" interval="10s" timeout="20s" id="a-monitor-interval-10s"/>
        </operations>
        <utilization id="a-utilization">
          <nvpair id="a-utilization-cpu" name="cpu" value="4"/>
          <nvpair id="a-utilization-memory" name="memory" value="5"/>
        </utilization>
      </primitive>
      <primitive id="b" class="ocf" type="Dummy" provider="pacemaker">
        <operations>
          <op name="monitor" interval="10s" timeout="20s" id="b-monitor-interval-10s"/>
        </operations>
      </primitive>
      <clone id="s-clone">
        <primitive id="s" class="ocf" type="Stateful" provider="pacemaker">
          <operations>
            <op name="monitor" interval="10s" timeout="20s" role="Promoted" id="s-monitor-interval-10s"/>
            <op name="monitor" interval="11s" timeout="20s" role="Unpromoted" id="s-monitor-interval-11s"/>
          </operations>
        </primitive>
        <meta_attributes id="s-clone-meta_attributes">
          <nvpair id="s-clone-meta_attributes-promotable" name="promotable" value="true"/>
        </meta_attributes>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="location-a-primary-100" rsc="a" node="primary" score="100"/>
      <rsc_location id="location-a-secondary--5" rsc="a" node="secondary" score="-5"/>
      <rsc_location id="location-b-terciary--INFINITY" rsc="b" node="terciary" score="-INFINITY"/>
      <rsc_location id="l1" rsc="b" node="primary" score="5" resource-discovery="never"/>
      <rsc_location id="location-a.-secondary-5" rsc-pattern="a.*" node="secondary" score="5"/>
      <rsc_location id="location-a" rsc="a">
        <rule id="location-a-rule" boolean-op="or" score="-INFINITY">
          <expression id="location-a-rule-expr" operation="not_defined" attribute="pingd"/>
          <expression id="location-a-rule-expr-1" operation="lte" attribute="pingd" value="0"/>
        </rule>
      </rsc_location>
      <rsc_location id="location-a-1" rsc="a">
        <rule id="location-a-1-rule" boolean-op="or" score="5">
          <rule id="location-a-1-rule-rule" boolean-op="and" score="0">
            <expression id="location-a-1-rule-rule-expr" operation="eq" attribute="site" value="x"/>
            <expression id="location-a-1-rule-rule-expr-1" operation="gt" attribute="ram" type="integer" value="4"/>
          </rule>
          <expression id="location-a-1-rule-expr" operation="eq" attribute="site" value="y"/>
        </rule>
      </rsc_location>
      <rsc_location id="location-s-clone" rsc="s-clone">
        <rule id="location-s-clone-rule" role="Promoted" score-attribute="w">
          <expression id="location-s-clone-rule-expr" operation="eq" attribute="#uname" value="primary"/>
        </rule>
      </rsc_location>
      <rsc_location resource-discovery="exclusive" id="location-b" rsc="b">
        <rule id="location-b-rule" score="INFINITY">
          <date_expression id="location-b-rule-expr" operation="date_spec">
            <date_spec id="location-b-rule-expr-datespec" hours="9-16" weekdays="1-5"/>
          </date_expression>
        </rule>
      </rsc_location>
      <rsc_location id="location-b-1" rsc="b">
        <rule id="location-b-1-rule" score="INFINITY">
          <date_expression id="location-b-1-rule-expr" operation="in_range" start="2027-01-01">
            <duration id="location-b-1-rule-expr-duration" months="1"/>
          </date_expression>
        </rule>
      </rsc_location>
      <rsc_location id="location-b-2" rsc="b">
        <rule id="location-b-2-rule" score="INFINITY">
          <date_expression id="location-b-2-rule-expr" operation="in_range" start="2027-01-01" end="2027-02-01"/>
        </rule>
      </rsc_location>
      <rsc_location id="location-b-3" rsc="b">
        <rule id="location-b-3-rule" score="INFINITY">
          <date_expression id="location-b-3-rule-expr" operation="gt" start="2027-01-01"/>
        </rule>
      </rsc_location>
      <rsc_order first="a" then="b" first-action="start" then-action="start" id="order-a-b-mandatory"/>
      <rsc_order first="a" then="b" kind="Optional" require-all="false" first-action="stop" then-action="start" symmetrical="false" id="order-a-b-Optional"/>
      <rsc_order kind="Optional" id="order_set_aabbse">
        <resource_set sequential="false" id="order_set_aabbse_set">
          <resource_ref id="a"/>
          <resource_ref id="b"/>
        </resource_set>
        <resource_set action="promote" id="order_set_aabbse_set-1">
          <resource_ref id="s-clone"/>
        </resource_set>
      </rsc_order>
      <rsc_colocation rsc="a" with-rsc="b" score="10" id="colocation-a-b-10"/>
      <rsc_colocation rsc="a" with-rsc="s-clone" score="INFINITY" rsc-role="Started" with-rsc-role="Promoted" id="colocation-a-s-clone-INFINITY"/>
      <rsc_colocation score="100" id="colocation_set_aabbse">
        <resource_set id="colocation_set_aabbse_set">
          <resource_ref id="a"/>
          <resource_ref id="b"/>
        </resource_set>
        <resource_set role="Promoted" id="colocation_set_aabbse_set-1">
          <resource_ref id="s-clone"/>
        </resource_set>
      </rsc_colocation>
      <rsc_ticket ticket="T1" rsc="a" id="ticket-T1-a"/>
      <rsc_ticket loss-policy="demote" rsc-role="Promoted" ticket="T1" rsc="s-clone" id="ticket-T1-s-clone-Promoted"/>
      <rsc_ticket ticket="T3" loss-policy="fence" id="ticket_set_aabb">
        <resource_set id="ticket_set_aabb_set">
          <resource_ref id="a"/>
          <resource_ref id="b"/>
        </resource_set>
      </rsc_ticket>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="night" score="10">
        <rule id="night-rule" boolean-op="and" score="INFINITY">
          <date_expression id="night-rule-expr" operation="date_spec">
            <date_spec hours="22-23" weekdays="1-5" id="night-rule-expr-datespec"/>
          </date_expression>
        </rule>
        <nvpair id="night-resource-stickiness" name="resource-stickiness" value="0"/>
      </meta_attributes>
    </rsc_defaults>
    <fencing-topology>
      <fencing-level index="1" devices="f1" target="primary" id="fl-primary-1"/>
      <fencing-level index="2" devices="f1,f2" target-pattern="a" id="fl-a-2"/>
      <fencing-level index="2" devices="f1,f2" target-attribute="a" target-value="b" id="fl-a-2-1"/>
    </fencing-topology>
  </configuration>
  <status/>
</cib>
