<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
<configuration>
<crm_config><cluster_property_set id="o"><nvpair id="o-stonith-enabled" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes>
<node id="1" uname="n1"/>
<node id="2" uname="n2"/>
<node id="3" uname="n3"/>
</nodes>
<resources>
<clone id="cl"><primitive id="p" class="ocf" provider="pacemaker" type="Dummy"></primitive></clone>
</resources>
<constraints>
<rsc_location id="l" rsc="p" node="n2" score="-INFINITY"/>
</constraints>
</configuration>
<status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
</node_state>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
</node_state>
<node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
</node_state>
</status>
</cib>
