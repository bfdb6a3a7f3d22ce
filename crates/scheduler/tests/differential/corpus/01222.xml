<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="2" uname="n2">
        <utilization id="nodes-2-utilization"/>
      </node>
      <node id="3" uname="n3">
        <utilization id="nodes-3-utilization"/>
      </node>
    </nodes>
    <resources>
      <clone id="c-clone">
        <meta_attributes id="c-clone-meta">
          <nvpair id="c-clone-meta-clone-node-max" name="clone-node-max" value="2"/>
        </meta_attributes>
        <primitive id="c" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="c-meta"/>
        </primitive>
      </clone>
      <clone id="d-clone">
        <meta_attributes id="d-clone-meta">
          <nvpair id="d-clone-meta-interleave" name="interleave" value="true"/>
        </meta_attributes>
        <primitive id="d" class="ocf" provider="pacemaker" type="Dummy"/>
      </clone>
    </resources>
    <constraints>
      <rsc_colocation id="colocation-d-clone" rsc="d-clone" with-rsc="c-clone" score="-INFINITY"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
