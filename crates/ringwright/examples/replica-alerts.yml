# Alerts for a program that serves `ReplicatedNode::metrics`. Add an alert on `up == 0` for its job.
groups:
  - name: ringwright-replicas
    rules:
      - alert: NodeNotReady
        expr: ringwright_ready == 0 unless ringwright_drained == 1
        for: 30s
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} can't serve: `ringwright admin status` there says why"}
      - alert: ReplicaHasNoMajority
        expr: ringwright_replica_failures_tolerated < 0
        for: 15s
        labels: {severity: critical}
        annotations: {summary: "Seen from {{ $labels.instance }}, no majority stores the commands of {{ $labels.replica }}"}
      - alert: ReplicaVoterLags
        expr: ringwright_replica_voter_healthy == 0 and ignoring(node) ringwright_replica_failures_tolerated >= 0
        for: 30s
        labels: {severity: warning}
        annotations: {summary: "Node {{ $labels.node }} is absent from {{ $labels.replica }}, or doesn't keep up"}
      - alert: ReplicaDiskStalled
        expr: ringwright_replica_disk_stalled == 1
        for: 15s
        labels: {severity: critical}
        annotations: {summary: "The disk of {{ $labels.instance }} is full, failing or hung"}
      - alert: ReplicaOverloaded
        expr: rate(ringwright_replica_refusals_total[2m]) > 0
        for: 30s
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.replica }} refuses commands on {{ $labels.instance }}: compare apply_seconds and sync_seconds"}
      - alert: ReplicaSlow
        expr: histogram_quantile(0.99, rate(ringwright_replica_commit_seconds_bucket[2m])) > 0.3 or rate(ringwright_replica_timeouts_total[2m]) > 0
        for: 30s
        labels: {severity: warning}
        annotations: {summary: "Commands to {{ $labels.replica }} on {{ $labels.instance }} take more than 0.3 s, or time out"}
      - alert: ReplicaSequencerUnstable
        expr: increase(ringwright_replica_sequencer_changes_total[5m]) > 3
        labels: {severity: warning}
        annotations: {summary: "The sequencer of {{ $labels.replica }} keeps changing: look for a starved node or a lossy link"}
      - alert: ReplicaKeepsFetching
        expr: increase(ringwright_replica_snapshots_fetched_total[1h]) > 2
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} fetches one snapshot of {{ $labels.replica }} after another: it or its link is slower than the writes"}
      - alert: ReplicaStatesDiffer
        expr: ringwright_replica_differing_members > 0 or ringwright_replica_in_doubt == 1
        labels: {severity: critical}
        annotations: {summary: "The states of {{ $labels.replica }} differ: `ringwright admin compare` shows where"}
