<!-- A resource that is ordered after a moving instance restarts instead of migrating. -->
<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="i68">
        <nvpair id="i69" name="stonith-enabled" value="false"/>
        <nvpair id="i70" name="enable-startup-probes" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <instance_attributes id="i71">
          <nvpair id="i72" name="standby" value="on"/>
        </instance_attributes>
      </node>
      <node id="2" uname="n2"/>
    </nodes>
    <resources>
      <clone id="c">
        <meta_attributes id="i61">
          <nvpair id="i62" name="clone-max" value="1"/>
        </meta_attributes>
        <primitive id="s" class="ocf" provider="pacemaker" type="Dummy"/>
      </clone>
      <primitive id="vm" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="i63">
          <nvpair id="i64" name="allow-migrate" value="true"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_order id="i65" first="c" then="vm"/>
      <rsc_colocation id="i66" rsc="vm" with-rsc="c" score="INFINITY"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="s" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="s_last_0" operation_key="s_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1699999000" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="vm" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="vm_last_0" operation_key="vm_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1699999000" crm_feature_set="3.16.1" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources/>
      </lrm>
    </node_state>
  </status>
</cib>
