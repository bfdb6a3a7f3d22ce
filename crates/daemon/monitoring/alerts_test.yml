# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 5s
tests:
  - interval: 5s
    input_series:
      - {series: 'up{job="ringwright", instance="a"}', values: "1x3 0x20"}
      - {series: 'ha_cluster_corosync_quorate{instance="b"}', values: "1x3 0x20"}
      - {series: 'ringwright_link_up{instance="b", node="a", number="1"}', values: "1x3 0x20"}
      - {series: 'ha_cluster_pacemaker_resources{resource="ClusterIP", status="stopped"}', values: "_x3 1x20"}
      - {series: 'ha_cluster_pacemaker_resources{resource="off", status="disabled"}', values: "1x23"}
      - {series: 'ringwright_ring_operational_entered_total{instance="b"}', values: "1+0x3 1+1x20"}
    alert_rule_test:
      - {eval_time: 10s, alertname: NodeDown, exp_alerts: []}
      - eval_time: 60s
        alertname: NodeDown
        exp_alerts:
          - exp_labels: {job: ringwright, instance: a}
            exp_annotations: {summary: "a does not answer: `systemctl status ringwright` there"}
      - eval_time: 60s
        alertname: NoQuorum
        exp_alerts:
          - exp_labels: {instance: b}
            exp_annotations: {summary: "b has no quorum: `ringwright quorum --why` there"}
      - eval_time: 60s
        alertname: LinkDown
        exp_alerts:
          - exp_labels: {instance: b, node: a, number: "1"}
            exp_annotations: {summary: "Link 1 from b to a is down: `ringwright links` there"}
      - eval_time: 60s
        alertname: ResourceStopped
        exp_alerts:
          - exp_labels: {resource: ClusterIP, status: stopped}
            exp_annotations: {summary: "ClusterIP runs nowhere: `ringwright status` says why"}
      - eval_time: 60s
        alertname: RingUnstable
        exp_alerts:
          - exp_labels: {instance: b}
            exp_annotations: {summary: "The ring broke more than five times in five minutes: `journalctl -u ringwright | ringwright explain -`"}
