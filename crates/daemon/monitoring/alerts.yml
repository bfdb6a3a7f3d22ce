groups:
  - name: ringwright
    rules:
      - alert: NodeDown
        expr: up{job="ringwright"} == 0 or ringwright_up == 0
        for: 15s
        annotations: {summary: "{{ $labels.instance }} does not answer: `systemctl status ringwright` there"}
      - alert: NoQuorum
        expr: ha_cluster_corosync_quorate == 0
        for: 10s
        annotations: {summary: "{{ $labels.instance }} has no quorum: `ringwright quorum --why` there"}
      - alert: LinkDown
        expr: ringwright_link_up == 0
        for: 30s
        annotations: {summary: "Link {{ $labels.number }} from {{ $labels.instance }} to {{ $labels.node }} is down: `ringwright links` there"}
      - alert: ResourceStopped
        expr: ha_cluster_pacemaker_resources{status="stopped"} == 1
        for: 30s
        annotations: {summary: "{{ $labels.resource }} runs nowhere: `ringwright status` says why"}
      - alert: RingUnstable
        expr: increase(ringwright_ring_operational_entered_total[5m]) > 5
        annotations: {summary: "The ring broke more than five times in five minutes: `journalctl -u ringwright | ringwright explain -`"}
