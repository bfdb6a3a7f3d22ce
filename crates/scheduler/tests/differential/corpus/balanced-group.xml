<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="26" num_updates="37" admin_epoch="0" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-placement-strategy" name="placement-strategy" value="balanced" />
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false" />
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <utilization id="nodes-1-utilization">
          <nvpair id="nodes-1-utilization-cpu" name="cpu" value="8" />
        </utilization>
      </node>
      <node id="2" uname="n2">
        <utilization id="nodes-2-utilization">
          <nvpair id="nodes-2-utilization-cpu" name="cpu" value="6" />
          <nvpair id="nodes-2-utilization-mem" name="mem" value="200" />
        </utilization>
      </node>
      <node id="3" uname="n3">
        <utilization id="nodes-3-utilization">
          <nvpair id="nodes-3-utilization-cpu" name="cpu" value="4" />
          <nvpair id="nodes-3-utilization-mem" name="mem" value="300" />
        </utilization>
      </node>
    </nodes>
    <resources>
      <primitive id="u1" class="ocf" provider="pacemaker" type="Dummy">
        <utilization id="u1-utilization">
          <nvpair id="u1-utilization-cpu" name="cpu" value="2" />
        </utilization>
      </primitive>
      <primitive id="u2" class="ocf" provider="pacemaker" type="Dummy">
        <utilization id="u2-utilization">
          <nvpair id="u2-utilization-cpu" name="cpu" value="3" />
        </utilization>
      </primitive>
      <primitive id="u4" class="ocf" provider="pacemaker" type="Dummy">
        <utilization id="u4-utilization">
          <nvpair id="u4-utilization-mem" name="mem" value="72" />
        </utilization>
      </primitive>
      <group id="ug">
        <primitive id="u5" class="ocf" provider="pacemaker" type="Dummy">
          <utilization id="u5-utilization">
            <nvpair id="u5-utilization-cpu" name="cpu" value="2" />
            <nvpair id="u5-utilization-mem" name="mem" value="85" />
          </utilization>
        </primitive>
        <primitive id="u6" class="ocf" provider="pacemaker" type="Dummy">
          <utilization id="u6-utilization">
            <nvpair id="u6-utilization-cpu" name="cpu" value="3" />
            <nvpair id="u6-utilization-mem" name="mem" value="98" />
          </utilization>
        </primitive>
      </group>
    </resources>
    <constraints>
      <rsc_colocation rsc="u1" with-rsc="u2" score="INFINITY" id="colocation-u1-u2-INFINITY" />
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="crm_simulate">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="u2" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="u2_monitor_10000" operation_key="u2_monitor_10000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1797931950" exec-time="0" queue-time="0" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" />
          </lrm_resource>
          <lrm_resource id="u1" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="u1_monitor_10000" operation_key="u1_monitor_10000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1797931951" exec-time="0" queue-time="0" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" />
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="crm_simulate">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="u4" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="u4_monitor_10000" operation_key="u4_monitor_10000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1797931951" exec-time="0" queue-time="0" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" />
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="crm_simulate">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="u5" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="u5_monitor_10000" operation_key="u5_monitor_10000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1797931951" exec-time="0" queue-time="0" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" />
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>