<!-- The container takes the capacity that the resource inside needs, and only n2 has it. -->
<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="i22">
        <nvpair id="i23" name="stonith-enabled" value="false"/>
        <nvpair id="i24" name="placement-strategy" value="utilization"/>
        <nvpair id="i25" name="enable-startup-probes" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <utilization id="i17">
          <nvpair id="i18" name="cpu" value="1"/>
        </utilization>
      </node>
      <node id="2" uname="n2">
        <utilization id="i19">
          <nvpair id="i20" name="cpu" value="2"/>
        </utilization>
      </node>
    </nodes>
    <resources>
      <bundle id="b">
        <podman image="i"/>
        <network control-port="3121"/>
        <primitive id="web" class="ocf" provider="pacemaker" type="Dummy">
          <utilization id="i15">
            <nvpair id="i16" name="cpu" value="2"/>
          </utilization>
        </primitive>
      </bundle>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources/>
      </lrm>
    </node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources/>
      </lrm>
    </node_state>
  </status>
</cib>
