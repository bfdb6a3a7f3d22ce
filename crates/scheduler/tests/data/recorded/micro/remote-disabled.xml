<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
<configuration>
<crm_config><cluster_property_set id="o"><nvpair id="o-stonith-enabled" name="stonith-enabled" value="true"/></cluster_property_set></crm_config>
<nodes>
<node id="1" uname="n1"/>
<node id="2" uname="n2"/>
</nodes>
<resources>
<primitive id="f" class="stonith" type="fence_dummy"/>
<primitive id="r" class="ocf" provider="pacemaker" type="remote"><meta_attributes id="r-m"><nvpair id="r-t" name="target-role" value="Stopped"/></meta_attributes></primitive>
</resources>
<constraints>
</constraints>
</configuration>
<status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
</node_state>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
</node_state>
<node_state remote_node="true" id="r" uname="r" in_ccm="false"/>
</status>
</cib>
