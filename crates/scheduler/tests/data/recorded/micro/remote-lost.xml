<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
<configuration>
<crm_config><cluster_property_set id="o"><nvpair id="o-stonith-enabled" name="stonith-enabled" value="true"/></cluster_property_set></crm_config>
<nodes>
<node id="1" uname="n1"/>
<node id="2" uname="n2"/>
</nodes>
<resources>
<primitive id="f" class="stonith" type="fence_dummy"/>
<primitive id="r" class="ocf" provider="pacemaker" type="remote"></primitive>
</resources>
<constraints>
</constraints>
</configuration>
<status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
<lrm id="1"><lrm_resources>
<lrm_resource id="r" class="ocf" provider="pacemaker" type="remote">
<lrm_rsc_op id="r_last_0" operation_key="r_start_0" operation="start" crm_feature_set="3.16.1" transition-key="10:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;10:1:0:00000000-0000-0000-0000-000000000000" on_node="n1" call-id="10" rc-code="0" op-status="0" interval="0" last-rc-change="1699999000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
<lrm_rsc_op id="r_last_failure_0" operation_key="r_monitor_20000" operation="monitor" crm_feature_set="3.16.1" transition-key="11:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:1;11:1:0:00000000-0000-0000-0000-000000000000" on_node="n1" call-id="11" rc-code="1" op-status="0" interval="20000" last-rc-change="1699999000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
</lrm_resource>
</lrm_resources></lrm>
</node_state>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
</node_state>
<node_state remote_node="true" id="r" uname="r" in_ccm="true"/>
</status>
</cib>
