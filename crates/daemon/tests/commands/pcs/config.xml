<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.8" epoch="15" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="n1">
        <instance_attributes id="nodes-1">
          <nvpair id="nodes-1-a" name="a" value="b"/>
        </instance_attributes>
      </node>
      <node id="2" uname="n2">
        <utilization id="nodes-2-utilization">
          <nvpair id="nodes-2-utilization-cpu" name="cpu" value="4"/>
        </utilization>
      </node>
    </nodes>
    <resources>
      <primitive id="ip" class="ocf" type="IPaddr2" provider="heartbeat">
        <instance_attributes id="ip-instance_attributes">
          <nvpair id="ip-instance_attributes-cidr_netmask" name="cidr_netmask" value="24"/>
          <nvpair id="ip-instance_attributes-ip" name="ip" value="192.0.2.5"/>
        </instance_attributes>
        <meta_attributes id="ip-meta_attributes">
          <nvpair id="ip-meta_attributes-priority" name="priority" value="5"/>
        </meta_attributes>
        <operations>
          <op name="monitor" interval="30s" id="ip-monitor-interval-30s">
            <instance_attributes id="ip-monitor-interval-30s-instance_attributes">
              <nvpair id="ip-monitor-interval-30s-instance_attributes-OCF_CHECK_LEVEL" name="OCF_CHECK_LEVEL" value="10"/>
            </instance_attributes>
          </op>
          <op name="start" interval="0s" timeout="20s" id="ip-start-interval-0s"/>
          <op name="stop" interval="0s" timeout="20s" id="ip-stop-interval-0s"/>
        </operations>
        <utilization id="ip-utilization">
          <nvpair id="ip-utilization-cpu" name="cpu" value="2"/>
        </utilization>
      </primitive>
      <group id="g">
        <primitive id="w" class="ocf" type="Dummy" provider="heartbeat">
          <operations>
            <op name="migrate_from" interval="0s" timeout="20s" id="w-migrate_from-interval-0s"/>
            <op name="migrate_to" interval="0s" timeout="20s" id="w-migrate_to-interval-0s"/>
            <op name="monitor" interval="10s" timeout="20s" id="w-monitor-interval-10s"/>
            <op name="reload" interval="0s" timeout="20s" id="w-reload-interval-0s"/>
            <op name="start" interval="0s" timeout="20s" id="w-start-interval-0s"/>
            <op name="stop" interval="0s" timeout="20s" id="w-stop-interval-0s"/>
          </operations>
        </primitive>
        <primitive id="w2" class="ocf" type="Dummy" provider="heartbeat">
          <operations>
            <op name="migrate_from" interval="0s" timeout="20s" id="w2-migrate_from-interval-0s"/>
            <op name="migrate_to" interval="0s" timeout="20s" id="w2-migrate_to-interval-0s"/>
            <op name="monitor" interval="10s" timeout="20s" id="w2-monitor-interval-10s"/>
            <op name="reload" interval="0s" timeout="20s" id="w2-reload-interval-0s"/>
            <op name="start" interval="0s" timeout="20s" id="w2-start-interval-0s"/>
            <op name="stop" interval="0s" timeout="20s" id="w2-stop-interval-0s"/>
          </operations>
        </primitive>
        <meta_attributes id="g-meta_attributes">
          <nvpair id="g-meta_attributes-target-role" name="target-role" value="Stopped"/>
        </meta_attributes>
      </group>
      <clone id="st-clone">
        <primitive id="st" class="ocf" type="Stateful" provider="pacemaker">
          <operations>
            <op name="demote" interval="0s" timeout="10s" id="st-demote-interval-0s"/>
            <op name="monitor" interval="10s" timeout="20s" role="Promoted" id="st-monitor-interval-10s"/>
            <op name="monitor" interval="11s" timeout="20s" role="Unpromoted" id="st-monitor-interval-11s"/>
            <op name="notify" interval="0s" timeout="5s" id="st-notify-interval-0s"/>
            <op name="promote" interval="0s" timeout="10s" id="st-promote-interval-0s"/>
            <op name="reload-agent" interval="0s" timeout="10s" id="st-reload-agent-interval-0s"/>
            <op name="start" interval="0s" timeout="20s" id="st-start-interval-0s"/>
            <op name="stop" interval="0s" timeout="20s" id="st-stop-interval-0s"/>
          </operations>
        </primitive>
        <meta_attributes id="st-clone-meta_attributes">
          <nvpair id="st-clone-meta_attributes-notify" name="notify" value="true"/>
          <nvpair id="st-clone-meta_attributes-promotable" name="promotable" value="true"/>
        </meta_attributes>
      </clone>
      <clone id="d-clone">
        <primitive id="d" class="ocf" type="Dummy" provider="heartbeat">
          <operations>
            <op name="migrate_from" interval="0s" timeout="20s" id="d-migrate_from-interval-0s"/>
            <op name="migrate_to" interval="0s" timeout="20s" id="d-migrate_to-interval-0s"/>
            <op name="monitor" interval="10s" timeout="20s" id="d-monitor-interval-10s"/>
            <op name="reload" interval="0s" timeout="20s" id="d-reload-interval-0s"/>
            <op name="start" interval="0s" timeout="20s" id="d-start-interval-0s"/>
            <op name="stop" interval="0s" timeout="20s" id="d-stop-interval-0s"/>
          </operations>
        </primitive>
        <meta_attributes id="d-clone-meta_attributes">
          <nvpair id="d-clone-meta_attributes-interleave" name="interleave" value="true"/>
        </meta_attributes>
      </clone>
      <primitive id="web" class="systemd" type="nginx">
        <operations>
          <op name="monitor" interval="60s" id="web-monitor-interval-60s"/>
        </operations>
      </primitive>
      <primitive id="f1" class="stonith" type="fence_ipmilan">
        <instance_attributes id="f1-instance_attributes">
          <nvpair id="f1-instance_attributes-ip" name="ip" value="192.0.2.201"/>
          <nvpair id="f1-instance_attributes-password" name="password" value="p"/>
          <nvpair id="f1-instance_attributes-pcmk_host_list" name="pcmk_host_list" value="n1"/>
          <nvpair id="f1-instance_attributes-username" name="username" value="u"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" id="f1-monitor-interval-60s"/>
        </operations>
      </primitive>
    </resources>
    <constraints/>
    <fencing-topology>
      <fencing-level index="1" devices="f1" target="n1" id="fl-n1-1"/>
    </fencing-topology>
    <rsc_defaults>
      <meta_attributes id="rsc_defaults-meta_attributes">
        <nvpair id="rsc_defaults-meta_attributes-resource-stickiness" name="resource-stickiness" value="100"/>
      </meta_attributes>
    </rsc_defaults>
    <op_defaults>
      <meta_attributes id="op_defaults-meta_attributes">
        <nvpair id="op_defaults-meta_attributes-timeout" name="timeout" value="30s"/>
      </meta_attributes>
    </op_defaults>
  </configuration>
  <status/>
</cib>
