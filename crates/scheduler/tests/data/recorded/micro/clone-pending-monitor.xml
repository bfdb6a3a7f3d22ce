<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
<configuration>
<crm_config><cluster_property_set id="o"><nvpair id="o-stonith-enabled" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes>
<node id="1" uname="n1"/>
<node id="2" uname="n2"/>
<node id="3" uname="n3"/>
</nodes>
<resources>
<clone id="cl"><primitive id="p" class="ocf" provider="pacemaker" type="Dummy"><operations><op id="p-mon" name="monitor" interval="5s"/></operations></primitive></clone>
</resources>
<constraints>
</constraints>
</configuration>
<status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
<lrm id="1"><lrm_resources>
<lrm_resource id="p" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="p_last_0" operation_key="p_stop_0" operation="stop" crm_feature_set="3.16.1" transition-key="19:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;19:1:0:00000000-0000-0000-0000-000000000000" on_node="n1" call-id="19" rc-code="0" op-status="0" interval="0" last-rc-change="1699999976" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
<lrm_rsc_op id="p_monitor_5000" operation_key="p_monitor_5000" operation="monitor" crm_feature_set="3.16.1" transition-key="6:1:0:00000000-0000-0000-0000-000000000000" transition-magic="-1:193;6:1:0:00000000-0000-0000-0000-000000000000" on_node="n1" call-id="-1" rc-code="193" op-status="-1" interval="5000" last-rc-change="1699999960" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
<lrm_rsc_op id="p_last_failure_0" operation_key="p_monitor_5000" operation="monitor" crm_feature_set="3.16.1" transition-key="17:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:7;17:1:0:00000000-0000-0000-0000-000000000000" on_node="n1" call-id="17" rc-code="7" op-status="0" interval="5000" last-rc-change="1699999976" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
</lrm_resource>
</lrm_resources></lrm>
</node_state>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
<lrm id="2"><lrm_resources>
<lrm_resource id="p" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="p_last_0" operation_key="p_start_0" operation="start" crm_feature_set="3.16.1" transition-key="12:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;12:1:0:00000000-0000-0000-0000-000000000000" on_node="n2" call-id="12" rc-code="0" op-status="0" interval="0" last-rc-change="1699999000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
<lrm_rsc_op id="p_monitor_5000" operation_key="p_monitor_5000" operation="monitor" crm_feature_set="3.16.1" transition-key="13:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;13:1:0:00000000-0000-0000-0000-000000000000" on_node="n2" call-id="13" rc-code="0" op-status="0" interval="5000" last-rc-change="1699999000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
</lrm_resource>
</lrm_resources></lrm>
</node_state>
<node_state id="3" uname="n3" in_ccm="true" crmd="online" join="down" expected="member"/>
</status>
</cib>
