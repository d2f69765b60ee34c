# One notification for each incident. Copy the route into your own configuration, and use your own receiver.
route:
  receiver: pager
  # In a shared group, each new incident would send the others again.
  group_by: [alertname, cluster_id, incident]
  group_wait: 10s
  group_interval: 1m
  repeat_interval: 12h

receivers:
  - name: pager
    webhook_configs:
      - url: http://127.0.0.1:5001/
        send_resolved: true
