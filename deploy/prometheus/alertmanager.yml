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
    # If you add such a route, add its namespace to `inhibit_rules` too.
    - matchers: [alertname="NomadIncident", namespace="dev"]
      receiver: chat

# A dead node does not page again while its jobs have a page. Exclude here every namespace that a route keeps from the
# pager, or the pager would not hear of the node at all.
inhibit_rules:
  - source_matchers: [alertname="NomadIncident", namespace!="", namespace!="dev"]
    target_matchers: [alertname="NomadIncident", namespace=""]
    equal: [cluster_id, incident]

receivers:
  - name: pager
    webhook_configs:
      - url: http://127.0.0.1:5001/
        send_resolved: true
  - name: chat
    webhook_configs:
      - url: http://127.0.0.1:5001/chat
        send_resolved: true
