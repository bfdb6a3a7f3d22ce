<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1">
<configuration>
<crm_config><cluster_property_set id="o"><nvpair id="o-s" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="n1"></node><node id="2" uname="n2"></node></nodes>
<resources>
<primitive id="app1" class="ocf" provider="pacemaker" type="Dummy"><meta_attributes id="app1-m"><nvpair id="app1-target_role" name="target-role" value="Stopped"/></meta_attributes></primitive>
<primitive id="app2" class="ocf" provider="pacemaker" type="Dummy"></primitive>
<primitive id="app0" class="ocf" provider="pacemaker" type="Dummy"></primitive>
<clone id="a-clone"><meta_attributes id="a-clone-m"><nvpair id="a-clone-promotable" name="promotable" value="true"/></meta_attributes><primitive id="a" class="ocf" provider="pacemaker" type="Stateful"></primitive></clone>
<clone id="b-clone"><meta_attributes id="b-clone-m"><nvpair id="b-clone-promotable" name="promotable" value="true"/></meta_attributes><primitive id="b" class="ocf" provider="pacemaker" type="Stateful"></primitive></clone>
<clone id="base-clone"><meta_attributes id="base-clone-m"><nvpair id="base-clone-promotable" name="promotable" value="true"/></meta_attributes><primitive id="base" class="ocf" provider="pacemaker" type="Stateful"></primitive></clone>
</resources>
<constraints>
<rsc_colocation id="a-clone-base" rsc="a-clone" rsc-role="Promoted" with-rsc="base-clone" with-rsc-role="Promoted" score="INFINITY"/>
<rsc_colocation id="app1-a" rsc="app1"  with-rsc="a-clone" with-rsc-role="Promoted" score="INFINITY"/>
<rsc_colocation id="b-clone-base" rsc="b-clone" rsc-role="Promoted" with-rsc="base-clone" with-rsc-role="Promoted" score="INFINITY"/>
<rsc_colocation id="app2-b" rsc="app2"  with-rsc="b-clone" with-rsc-role="Promoted" score="INFINITY"/>
<rsc_colocation id="app0-base" rsc="app0"  with-rsc="base-clone" with-rsc-role="Promoted" score="INFINITY"/>
</constraints>
</configuration>
<status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
<transient_attributes id="1"><instance_attributes id="s1"><nvpair id="s1-master-a" name="master-a" value="5"/><nvpair id="s1-master-b" name="master-b" value="5"/><nvpair id="s1-master-base" name="master-base" value="5"/></instance_attributes></transient_attributes>
<lrm id="1"><lrm_resources>
<lrm_resource id="app1" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="app1_last_0" operation_key="app1_monitor_0" operation="monitor" call-id="1" rc-code="7" op-status="0" interval="0" transition-key="1:1:7:00000000-0000-0000-0000-000000000000" transition-magic="0:7;1:1:7:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.16.1"/></lrm_resource>
<lrm_resource id="app2" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="app2_last_0" operation_key="app2_monitor_0" operation="monitor" call-id="1" rc-code="7" op-status="0" interval="0" transition-key="1:1:7:00000000-0000-0000-0000-000000000000" transition-magic="0:7;1:1:7:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.16.1"/></lrm_resource>
<lrm_resource id="app0" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="app0_last_0" operation_key="app0_monitor_0" operation="monitor" call-id="1" rc-code="7" op-status="0" interval="0" transition-key="1:1:7:00000000-0000-0000-0000-000000000000" transition-magic="0:7;1:1:7:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.16.1"/></lrm_resource>
<lrm_resource id="a" class="ocf" provider="pacemaker" type="Stateful"><lrm_rsc_op id="a_last_0" operation_key="a_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.16.1"/></lrm_resource>
<lrm_resource id="b" class="ocf" provider="pacemaker" type="Stateful"><lrm_rsc_op id="b_last_0" operation_key="b_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.16.1"/></lrm_resource>
<lrm_resource id="base" class="ocf" provider="pacemaker" type="Stateful"><lrm_rsc_op id="base_last_0" operation_key="base_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.16.1"/></lrm_resource>
</lrm_resources></lrm></node_state>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
<transient_attributes id="2"><instance_attributes id="s2"><nvpair id="s2-master-a" name="master-a" value="10"/><nvpair id="s2-master-b" name="master-b" value="10"/><nvpair id="s2-master-base" name="master-base" value="10"/></instance_attributes></transient_attributes>
<lrm id="2"><lrm_resources>
<lrm_resource id="app1" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="app1_last_0" operation_key="app1_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.16.1"/></lrm_resource>
<lrm_resource id="app2" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="app2_last_0" operation_key="app2_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.16.1"/></lrm_resource>
<lrm_resource id="app0" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="app0_last_0" operation_key="app0_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.16.1"/></lrm_resource>
<lrm_resource id="a" class="ocf" provider="pacemaker" type="Stateful"><lrm_rsc_op id="a_last_0" operation_key="a_promote_0" operation="promote" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.16.1"/></lrm_resource>
<lrm_resource id="b" class="ocf" provider="pacemaker" type="Stateful"><lrm_rsc_op id="b_last_0" operation_key="b_promote_0" operation="promote" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.16.1"/></lrm_resource>
<lrm_resource id="base" class="ocf" provider="pacemaker" type="Stateful"><lrm_rsc_op id="base_last_0" operation_key="base_promote_0" operation="promote" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.16.1"/></lrm_resource>
</lrm_resources></lrm></node_state>
</status>
</cib>
