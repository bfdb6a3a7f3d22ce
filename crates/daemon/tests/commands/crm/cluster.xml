<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.8" epoch="2" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair name="stonith-enabled" value="false" id="cib-bootstrap-options-stonith-enabled"/>
        <nvpair name="no-quorum-policy" value="freeze" id="cib-bootstrap-options-no-quorum-policy"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <instance_attributes id="n1-instance_attributes">
          <nvpair name="site" value="x" id="n1-instance_attributes-site"/>
        </instance_attributes>
        <utilization id="n1-utilization">
          <nvpair name="cpu" value="4" id="n1-utilization-cpu"/>
        </utilization>
      </node>
      <node id="2" uname="n2"/>
      <node uname="n3" id="n3"/>
    </nodes>
    <resources>
      <template id="tmpl" class="ocf" provider="pacemaker" type="Dummy">
        <instance_attributes id="tmpl-instance_attributes">
          <nvpair name="state" value="/run/x" id="tmpl-instance_attributes-state"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="10s" timeout="20s" id="tmpl-monitor-10s"/>
        </operations>
      </template>
      <primitive id="c" class="ocf" provider="heartbeat" type="Dummy">
        <instance_attributes id="c-instance_attributes">
          <nvpair name="fake" value="a b" id="c-instance_attributes-fake"/>
        </instance_attributes>
      </primitive>
      <primitive id="c1" class="ocf" provider="heartbeat" type="Dummy">
        <instance_attributes score="2" id="c1-instance_attributes">
          <rule score="INFINITY" id="c1-instance_attributes-rule">
            <expression operation="eq" attribute="#uname" value="n1" id="c1-instance_attributes-rule-expression"/>
          </rule>
          <nvpair name="fake" value="1" id="c1-instance_attributes-fake"/>
        </instance_attributes>
        <instance_attributes score="1" id="c1-instance_attributes-0">
          <nvpair name="fake" value="2" id="c1-instance_attributes-0-fake"/>
        </instance_attributes>
        <meta_attributes id="my-meta">
          <nvpair name="priority" value="1" id="my-meta-priority"/>
        </meta_attributes>
      </primitive>
      <primitive id="f1" class="stonith" type="fence_dummy"/>
      <primitive id="f2" class="stonith" type="fence_dummy"/>
      <primitive id="q" class="ocf" provider="heartbeat" type="Dummy" description="a long one">
        <instance_attributes id="q-instance_attributes">
          <rule score="INFINITY" boolean-op="or" id="q-instance_attributes-rule">
            <expression operation="eq" attribute="#uname" value="n1" id="q-instance_attributes-rule-expression"/>
            <expression operation="eq" attribute="#uname" value="n2" id="q-instance_attributes-rule-expression-0"/>
          </rule>
          <nvpair name="fake" value="3" id="q-instance_attributes-fake"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="10s" id="q-monitor-10s">
            <meta_attributes score="2" id="q-monitor-10s-meta_attributes">
              <rule score="INFINITY" id="q-monitor-10s-meta_attributes-rule">
                <date_expression operation="gt" start="2027-01-01" id="q-monitor-10s-meta_attributes-rule-expression"/>
              </rule>
              <nvpair name="timeout" value="120s" id="q-monitor-10s-meta_attributes-timeout"/>
            </meta_attributes>
          </op>
        </operations>
      </primitive>
      <bundle id="httpd">
        <docker image="pcmk:httpd" replicas="3" run-command="/x y"/>
        <network ip-range-start="10.10.10.123" host-netmask="24">
          <port-mapping port="80" id="httpd-0"/>
        </network>
        <storage>
          <storage-mapping target-dir="/var/www/html" source-dir="/srv/www" options="rw" id="httpd-1"/>
        </storage>
        <meta_attributes id="httpd-meta_attributes">
          <nvpair name="priority" value="1" id="httpd-meta_attributes-priority"/>
        </meta_attributes>
        <primitive id="w" class="ocf" provider="heartbeat" type="apache"/>
      </bundle>
      <master id="m">
        <meta_attributes id="m-meta_attributes">
          <nvpair name="notify" value="true" id="m-meta_attributes-notify"/>
        </meta_attributes>
        <primitive id="d" class="ocf" provider="pacemaker" type="Stateful"/>
      </master>
      <clone id="cl">
        <meta_attributes id="cl-meta_attributes">
          <nvpair name="interleave" value="true" id="cl-meta_attributes-interleave"/>
        </meta_attributes>
        <group id="g">
          <meta_attributes id="g-meta_attributes">
            <nvpair name="priority" value="2" id="g-meta_attributes-priority"/>
          </meta_attributes>
          <primitive id="a" class="ocf" provider="pacemaker" type="Dummy">
            <instance_attributes id="a-instance_attributes">
              <nvpair name="fake" value="1" id="a-instance_attributes-fake"/>
              <nvpair name="op_sleep" value="2" id="a-instance_attributes-op_sleep"/>
            </instance_attributes>
            <meta_attributes id="a-meta_attributes">
              <nvpair name="priority" value="3" id="a-meta_attributes-priority"/>
              <nvpair name="resource-stickiness" value="5" id="a-meta_attributes-resource-stickiness"/>
            </meta_attributes>
            <utilization id="a-utilization">
              <nvpair name="cpu" value="1" id="a-utilization-cpu"/>
            </utilization>
            <operations>
              <op name="monitor" interval="10s" timeout="20s" id="a-monitor-10s">
                <instance_attributes id="a-monitor-10s-instance_attributes">
                  <nvpair name="OCF_CHECK_LEVEL" value="10" id="a-monitor-10s-instance_attributes-OCF_CHECK_LEVEL"/>
                </instance_attributes>
              </op>
              <op name="start" timeout="20s" interval="0s" id="a-start-0s"/>
              <op name="stop" timeout="20" interval="0" id="a-stop-0"/>
            </operations>
          </primitive>
          <primitive id="b" template="tmpl">
            <instance_attributes id="b-instance_attributes">
              <nvpair name="fake" value="2" id="b-instance_attributes-fake"/>
            </instance_attributes>
          </primitive>
        </group>
      </clone>
      <clone id="m2">
        <meta_attributes id="m2-meta_attributes">
          <nvpair name="promotable" value="true" id="m2-meta_attributes-promotable"/>
        </meta_attributes>
        <primitive id="d2" class="ocf" provider="pacemaker" type="Stateful"/>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="c" score="100" node="n1"/>
      <rsc_location id="l2" rsc="c" score="INFINITY" node="n1"/>
      <rsc_location id="l3" rsc-pattern="c.*" score="-INFINITY" node="n2"/>
      <rsc_location id="l4" rsc="m" role="Promoted" score="5" node="n2"/>
      <rsc_location id="l5" score="5" node="n2">
        <resource_set id="l5-0">
          <resource_ref id="c"/>
          <resource_ref id="c1"/>
        </resource_set>
      </rsc_location>
      <rsc_location id="l6" rsc="c">
        <rule score="-INFINITY" boolean-op="or" id="l6-rule">
          <expression operation="not_defined" attribute="pingd" id="l6-rule-expression"/>
          <expression operation="lte" attribute="pingd" value="0" id="l6-rule-expression-0"/>
        </rule>
      </rsc_location>
      <rsc_location id="l7" rsc="c">
        <rule id="myr" role="Started" score="50">
          <expression operation="eq" attribute="#uname" value="n1" id="myr-expression"/>
          <expression operation="ne" attribute="site" value="x" id="myr-expression-0"/>
        </rule>
        <rule score-attribute="pingd" id="l7-rule">
          <expression operation="defined" attribute="pingd" id="l7-rule-expression"/>
        </rule>
        <rule score="INFINITY" id="l7-rule-0">
          <date_expression operation="date_spec" id="l7-rule-0-expression">
            <date_spec hours="9-16" weekdays="1-5" id="l7-rule-0-expression-date_spec"/>
          </date_expression>
        </rule>
        <rule score="INFINITY" id="l7-rule-1">
          <date_expression operation="in_range" start="2027-01-01" id="l7-rule-1-expression">
            <duration months="1" id="l7-rule-1-expression-duration"/>
          </date_expression>
        </rule>
        <rule score="INFINITY" id="l7-rule-2">
          <date_expression operation="gt" start="2027-01-01" id="l7-rule-2-expression"/>
        </rule>
        <rule score="INFINITY" id="l7-rule-3">
          <date_expression operation="lt" end="2028-01-01" id="l7-rule-3-expression"/>
        </rule>
        <rule score="INFINITY" id="l7-rule-4">
          <expression operation="gt" attribute="ram" type="number" value="5" id="l7-rule-4-expression"/>
        </rule>
      </rsc_location>
      <rsc_location id="l8" rsc="c" resource-discovery="never" score="-INFINITY" node="n1"/>
      <rsc_colocation id="k1" score="INFINITY" rsc="c" with-rsc="m" with-rsc-role="Promoted"/>
      <rsc_colocation id="k2" score="-5" node-attribute="site" rsc="c" with-rsc="c1"/>
      <rsc_colocation id="k3" score="INFINITY">
        <resource_set id="k3-0">
          <resource_ref id="c"/>
        </resource_set>
        <resource_set sequential="false" id="k3-1">
          <resource_ref id="c1"/>
          <resource_ref id="m"/>
        </resource_set>
      </rsc_colocation>
      <rsc_colocation id="k4" score="INFINITY">
        <resource_set id="k4-0">
          <resource_ref id="c"/>
          <resource_ref id="c1"/>
        </resource_set>
        <resource_set role="Promoted" id="k4-1">
          <resource_ref id="m"/>
        </resource_set>
      </rsc_colocation>
      <rsc_order id="o1" first="c" then="c1"/>
      <rsc_order id="o2" kind="Optional" symmetrical="false" first="c" first-action="stop" then="c1" then-action="stop"/>
      <rsc_order id="o3" kind="Mandatory">
        <resource_set id="o3-0">
          <resource_ref id="c"/>
        </resource_set>
        <resource_set sequential="false" id="o3-1">
          <resource_ref id="c1"/>
          <resource_ref id="m"/>
        </resource_set>
        <resource_set id="o3-2">
          <resource_ref id="cl"/>
        </resource_set>
      </rsc_order>
      <rsc_order id="o4" kind="Mandatory" first="m" first-action="promote" then="c" then-action="start"/>
      <rsc_order id="o5" kind="Optional" first="c" then="c1"/>
      <rsc_order id="o6" kind="Mandatory">
        <resource_set require-all="false" sequential="false" id="o6-0">
          <resource_ref id="c"/>
          <resource_ref id="c1"/>
        </resource_set>
        <resource_set id="o6-1">
          <resource_ref id="m"/>
        </resource_set>
      </rsc_order>
      <rsc_order id="o7" kind="Serialize">
        <resource_set id="o7-0">
          <resource_ref id="c"/>
          <resource_ref id="c1"/>
          <resource_ref id="m"/>
        </resource_set>
      </rsc_order>
      <rsc_order id="o8">
        <resource_set require-all="false" id="o8-0">
          <resource_ref id="c"/>
          <resource_ref id="q"/>
        </resource_set>
      </rsc_order>
      <rsc_location id="x1" rsc="q">
        <rule id="x1-rule" boolean-op="or" score="5">
          <rule id="x1-rule-rule" score="0">
            <expression id="x1-rule-rule-expr" operation="eq" attribute="site" value="x"/>
            <expression id="x1-rule-rule-expr-1" operation="gt" attribute="ram" type="integer" value="4"/>
          </rule>
          <expression id="x1-rule-expr" operation="eq" attribute="site" value="y"/>
        </rule>
      </rsc_location>
      <rsc_ticket id="t1" ticket="T" rsc="c"/>
      <rsc_ticket id="t2" ticket="T" loss-policy="demote" rsc="m" rsc-role="Promoted"/>
      <rsc_ticket id="t3" ticket="T" loss-policy="fence">
        <resource_set id="t3-0">
          <resource_ref id="c"/>
          <resource_ref id="c1"/>
        </resource_set>
      </rsc_ticket>
    </constraints>
    <tags>
      <tag id="tg">
        <obj_ref id="c"/>
        <obj_ref id="c1"/>
      </tag>
    </tags>
    <fencing-topology>
      <fencing-level target="n1" index="1" devices="f1" id="fencing"/>
      <fencing-level target="n1" index="2" devices="f2,f1" id="fencing-0"/>
      <fencing-level target="n2" index="1" devices="f2" id="fencing-1"/>
    </fencing-topology>
    <rsc_defaults>
      <meta_attributes id="rsc-options">
        <nvpair name="resource-stickiness" value="100" id="rsc-options-resource-stickiness"/>
      </meta_attributes>
    </rsc_defaults>
    <op_defaults>
      <meta_attributes id="op-options">
        <nvpair name="timeout" value="60s" id="op-options-timeout"/>
      </meta_attributes>
    </op_defaults>
    <alerts>
      <alert id="al" path="/bin/x">
        <instance_attributes id="al-instance_attributes">
          <nvpair name="a" value="b" id="al-instance_attributes-a"/>
        </instance_attributes>
        <meta_attributes id="al-meta_attributes">
          <nvpair name="timeout" value="5s" id="al-meta_attributes-timeout"/>
        </meta_attributes>
        <recipient id="al-recipient-1" value="/var/log/x"/>
      </alert>
      <alert id="al2" path="/bin/x">
        <select>
          <select_fencing/>
          <select_nodes/>
          <select_attributes>
            <attribute name="a" id="al2-0"/>
            <attribute name="b" id="al2-1"/>
          </select_attributes>
        </select>
        <recipient id="al2-recipient-1" value="me">
          <instance_attributes id="al2-recipient-1-instance_attributes">
            <nvpair name="x" value="y" id="al2-recipient-1-instance_attributes-x"/>
          </instance_attributes>
          <meta_attributes id="al2-recipient-1-meta_attributes">
            <nvpair name="timeout" value="3s" id="al2-recipient-1-meta_attributes-timeout"/>
          </meta_attributes>
        </recipient>
      </alert>
    </alerts>
  </configuration>
  <status/>
</cib>
