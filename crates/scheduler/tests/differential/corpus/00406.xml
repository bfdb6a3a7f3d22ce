<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options"/>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <instance_attributes id="nodes-1"/>
        <utilization id="nodes-1-utilization"/>
      </node>
      <node id="2" uname="n2">
        <instance_attributes id="nodes-2"/>
        <utilization id="nodes-2-utilization"/>
      </node>
    </nodes>
    <resources>
      <primitive id="fence" class="stonith" type="fence_dummy"/>
      <clone id="a-clone">
        <meta_attributes id="a-clone-meta">
          <nvpair id="a-clone-meta-priority" name="priority" value="5"/>
        </meta_attributes>
        <primitive id="a" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="a-meta"/>
        </primitive>
      </clone>
      <clone id="b-clone">
        <meta_attributes id="b-clone-meta"/>
        <primitive id="b" class="ocf" provider="pacemaker" type="Stateful">
          <meta_attributes id="b-meta"/>
          <utilization id="b-utilization"/>
        </primitive>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="location-a-clone-2" rsc="a-clone" node="n2" score="500"/>
      <rsc_colocation id="colocation-set" score="INFINITY">
        <resource_set id="colocation-set-set" sequential="false">
          <resource_ref id="b-clone"/>
          <resource_ref id="a-clone"/>
        </resource_set>
        <resource_set id="colocation-set-set-2">
          <resource_ref id="fence"/>
        </resource_set>
      </rsc_colocation>
      <rsc_colocation id="colocation-a-clone" rsc="a-clone" with-rsc="b-clone" score="INFINITY"/>
      <rsc_colocation id="colocation-fence" rsc="fence" with-rsc="b-clone" score="-INFINITY"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1"/>
      </transient_attributes>
    </node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="2">
        <instance_attributes id="status-2"/>
      </transient_attributes>
    </node_state>
  </status>
</cib>
