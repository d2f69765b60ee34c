# One notification for each incident and namespace. Copy the route into your own configuration, and use your own receivers.
#
# If an incident grows from `dev` into `prod`, `prod` gets an alert with the same `incident`, and each alert resolves when
# its own namespace recovers. An alert's text describes the whole incident, so it can name the jobs of other namespaces.
#
# A silence that matches only `incident` covers every namespace of that page. This command silences one namespace:
#   amtool silence add alertname=NomadIncident namespace=staging --duration=2h --comment="load test"
route:
  # Keep the pager as the default, because the errors of nodes and servers have no namespace. To send those to a team of
  # their own, match `namespace=""` and leave out `inhibit_rules`.
  receiver: pager
  # In a shared group, each new incident would send the others again. If one team answers for all namespaces, you can
  # leave out `namespace`. The notification is then sent again whenever a namespace joins or recovers.
  group_by: [alertname, cluster_id, incident, namespace]
  group_wait: 10s
  group_interval: 1m
  repeat_interval: 12h
  routes:
    # A job with a `disconnect` block pages once nothing of a group has been known to work for five minutes. If its nodes
    # are often offline for longer, give it a namespace and a route like this one. `raftscope_job_down` stays 0 while a
    # job is only out of contact, so a rule of your own on that metric can still page for known outages.
    # If you add such a route, add its namespace to `inhibit_rules` too.
    - matchers: [alertname="NomadIncident", namespace="dev"]
      receiver: chat

# A dead node does not page again while its jobs have a page. Exclude here every namespace that a route keeps from the
# pager, or the pager would not hear of the node at all. A silence of the jobs' namespace hides the node in the same way.
# If the node's error begins before theirs or outlasts them, it pages too.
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
