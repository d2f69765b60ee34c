# One notification for each incident and namespace. Copy the route into your own configuration, and use your own receivers.
route:
  receiver: pager
  # In a shared group, each new incident would send the others again.
  group_by: [alertname, cluster_id, incident, namespace]
  group_wait: 10s
  group_interval: 1m
  repeat_interval: 12h
  routes:
    # All other namespaces reach the pager, and so do the errors of nodes and servers, which have no namespace.
    - matchers: [alertname="NomadIncident", namespace="dev"]
      receiver: chat

receivers:
  - name: pager
    webhook_configs:
      - url: http://127.0.0.1:5001/
        send_resolved: true
  - name: chat
    webhook_configs:
      - url: http://127.0.0.1:5001/chat
        send_resolved: true
