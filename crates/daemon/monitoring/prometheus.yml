# The same file on every host: each Prometheus scrapes every node, so any of them can answer at the floating address.
global:
  scrape_interval: 5s
  evaluation_interval: 5s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: ringwright
    static_configs:
      - targets: ["192.168.56.2:9664", "192.168.56.3:9664", "192.168.56.4:9664"]
