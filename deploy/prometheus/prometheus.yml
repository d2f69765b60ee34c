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
  # This node exporter serves the output of `doctor --live --format prometheus`, which sees failing checks.
  # Scrape it only once, and under another `job_name` than the recorders.
  # Remove the job if you do not use that timer.
  - job_name: raftscope-live
    static_configs:
      - targets: ["monitor:9100"]
        labels:
          # Copy this from any metric of the recorders. Without it, the target repeats their pages.
          cluster_id: "CLUSTER_ID"
          # Without this label, the timer would hide a log that has stopped.
          evidence: live

alerting:
  alertmanagers:
    - static_configs:
        - targets: ["127.0.0.1:9093"]
