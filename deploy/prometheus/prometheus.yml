# A Prometheus that watches a follower on each of three servers. Copy the parts into your own configuration.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - raftscope.rules.yml

scrape_configs:
  # Under this name, a follower that has never been reached is reported too.
  - job_name: raftscope
    static_configs:
      - targets: ["server-1:9650", "server-2:9650", "server-3:9650"]

alerting:
  alertmanagers:
    - static_configs:
        - targets: ["127.0.0.1:9093"]
