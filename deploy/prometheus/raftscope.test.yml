# promtool test rules raftscope.test.yml
rule_files:
  - raftscope.rules.yml

evaluation_interval: 15s

tests:
  - name: three servers, a changing text and a follower with another ID give one alert
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{job="raftscope", instance="a", cluster_id="c"}', values: "100x20" }
      - { series: 'raftscope_first_index{job="raftscope", instance="b", cluster_id="c"}', values: "100x20" }
      - { series: 'raftscope_first_index{job="raftscope", instance="late", cluster_id="c"}', values: "900x20" }
      - { series: 'raftscope_incident_open{job="raftscope", instance="a", cluster_id="c", incident="i1", severity="error"}', values: "_ 1x8 stale" }
      - { series: 'raftscope_incident_open{job="raftscope", instance="b", cluster_id="c", incident="i1", severity="error"}', values: "_ 1x8 stale" }
      - { series: 'raftscope_incident_open{job="raftscope", instance="late", cluster_id="c", incident="i2", severity="error"}', values: "_ 1x8 stale" }
      - { series: 'raftscope_incident_open{job="raftscope", instance="a", cluster_id="c", incident="w", severity="warning"}', values: "1x20" }
      - { series: 'raftscope_incident_open{job="raftscope", instance="b", cluster_id="c", incident="w", severity="warning"}', values: "1x20" }
      - series: 'raftscope_incident_info{job="raftscope", instance="a", cluster_id="c", incident="i1", text="web: 2 restarts", cause="ci updated web", explanation="Cause: ci updated web", objects="web", next="raftscope why 1", repair="nomad job revert web 3"}'
        values: "_ 1x3 stale"
      - series: 'raftscope_incident_info{job="raftscope", instance="a", cluster_id="c", incident="i1", text="web: 9 restarts", objects="web", next="raftscope why 1"}'
        values: "_x5 1x4 stale"
      - series: 'raftscope_incident_info{job="raftscope", instance="b", cluster_id="c", incident="i1", text="web: 2 restarts", cause="ci updated web", explanation="Cause: ci updated web", objects="web", next="raftscope why 1", repair="nomad job revert web 3"}'
        values: "_ 1x3 stale"
      - series: 'raftscope_incident_info{job="raftscope", instance="b", cluster_id="c", incident="i1", text="web: 9 restarts", objects="web", next="raftscope why 1"}'
        values: "_x5 1x4 stale"
    alert_rule_test:
      - { eval_time: 1m15s, alertname: NomadIncident, exp_alerts: [] }
      - eval_time: 2m
        alertname: NomadIncident
        exp_alerts:
          - exp_labels: { severity: critical, cluster_id: c, incident: i1 }
            exp_annotations:
              summary: "web: 2 restarts"
              description: "Cause: ci updated web. Affected: web. Next: raftscope why 1 Repair: nomad job revert web 3"
      - eval_time: 5m
        alertname: NomadIncident
        exp_alerts:
          - exp_labels: { severity: critical, cluster_id: c, incident: i1 }
            exp_annotations:
              summary: "web: 9 restarts"
              description: "The cause is unknown. Affected: web. Next: raftscope why 1"
      - { eval_time: 11m, alertname: NomadIncident, exp_alerts: [] }

  - name: neither a suspect nor the cause that raftscope 0.3.0 exports is called the cause
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{job="raftscope", instance="a", cluster_id="c"}', values: "100x9" }
      - { series: 'raftscope_incident_open{job="raftscope", instance="a", cluster_id="c", incident="new", severity="error"}', values: "1x9" }
      - { series: 'raftscope_incident_open{job="raftscope", instance="a", cluster_id="c", incident="old", severity="error"}', values: "1x9" }
      - series: 'raftscope_incident_info{job="raftscope", instance="a", cluster_id="c", incident="new", text="web fails: no image", headline="web is down", reason="web fails: no image", suspect="ci updated web", explanation="What came before: ci updated web", objects="web", next="raftscope why 1"}'
        values: "1x9"
      - series: 'raftscope_incident_info{job="raftscope", instance="a", cluster_id="c", incident="old", text="api fails", cause="ci updated api", objects="api", next="raftscope why 2"}'
        values: "1x9"
    alert_rule_test:
      - eval_time: 2m
        alertname: NomadIncident
        exp_alerts:
          - exp_labels: { severity: critical, cluster_id: c, incident: new }
            exp_annotations:
              summary: "web is down"
              description: "web fails: no image. What came before: ci updated web. Affected: web. Next: raftscope why 1"
          - exp_labels: { severity: critical, cluster_id: c, incident: old }
            exp_annotations:
              summary: "api fails"
              description: "What came before: ci updated api. Affected: api. Next: raftscope why 2"

  - name: a server that is cut off does not speak for the cluster
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{job="raftscope", instance="cut", cluster_id="c"}', values: "100x20" }
      - { series: 'raftscope_first_index{job="raftscope", instance="b", cluster_id="c"}', values: "900x20" }
      - { series: 'raftscope_diagnosis_timestamp_seconds{job="raftscope", instance="cut", cluster_id="c"}', values: "0+60x20" }
      - { series: 'raftscope_diagnosis_timestamp_seconds{job="raftscope", instance="b", cluster_id="c"}', values: "0+60x20" }
      - { series: 'raftscope_last_entry_age_seconds{job="raftscope", instance="cut", cluster_id="c"}', values: "0+60x20" }
      - { series: 'raftscope_last_entry_age_seconds{job="raftscope", instance="b", cluster_id="c"}', values: "20x20" }
      - { series: 'raftscope_incident_open{job="raftscope", instance="cut", cluster_id="c", incident="i1", severity="error"}', values: "_x5 1x15" }
    alert_rule_test:
      - { eval_time: 10m, alertname: NomadIncident, exp_alerts: [] }
      - { eval_time: 10m, alertname: NomadLogStopped, exp_alerts: [] }
      - eval_time: 10m
        alertname: NomadServerBehind
        exp_alerts:
          - exp_labels: { severity: warning, job: raftscope, instance: cut, cluster_id: c }
            exp_annotations:
              summary: The raft log on cut has not grown for 10m 0s
              description: The log of another server still grows. This server is down or cut off, or its log cannot be read.

  - name: a log that stops on every server is one alert
    interval: 1m
    input_series:
      - { series: 'raftscope_last_entry_age_seconds{job="raftscope", instance="a", cluster_id="c"}', values: "0+60x20" }
      - { series: 'raftscope_last_entry_age_seconds{job="raftscope", instance="b", cluster_id="c"}', values: "5+60x20" }
    alert_rule_test:
      - { eval_time: 3m, alertname: NomadLogStopped, exp_alerts: [] }
      - { eval_time: 10m, alertname: NomadServerBehind, exp_alerts: [] }
      - eval_time: 10m
        alertname: NomadLogStopped
        exp_alerts:
          - exp_labels: { severity: critical, cluster_id: c }
            exp_annotations:
              summary: The raft log has not grown for 10m 0s
              description: >-
                A leader writes an entry every minute. The cluster has no leader, the followed servers are down or cut
                off, or raftscope cannot read their logs.

  - name: a follower that dies is one alert under any job name, and resolves no incident
    interval: 1m
    input_series:
      - { series: 'up{job="other", instance="a"}', values: "1x4 0x15" }
      - { series: 'up{job="unrelated", instance="z"}', values: "0x20" }
      - { series: 'raftscope_following{job="other", instance="a", cluster_id="c"}', values: "1x4 stale" }
      - { series: 'raftscope_first_index{job="other", instance="a", cluster_id="c"}', values: "100x4 stale" }
      - { series: 'raftscope_last_index{job="other", instance="a", cluster_id="c"}', values: "200x4 stale" }
      - { series: 'raftscope_incident_open{job="other", instance="a", cluster_id="c", incident="i1", severity="error"}', values: "1x4 stale" }
    alert_rule_test:
      - { eval_time: 4m, alertname: RaftscopeSilent, exp_alerts: [] }
      - eval_time: 15m
        alertname: RaftscopeSilent
        exp_alerts:
          - exp_labels: { severity: critical, job: other, instance: a }
            exp_annotations:
              summary: raftscope on a does not report
              description: &silent Incidents can go unnoticed. Check that it runs, and that it can read the server's data directory.
      - eval_time: 15m
        alertname: NomadIncident
        exp_alerts:
          - exp_labels: { severity: critical, cluster_id: c, incident: i1 }
            exp_annotations: { summary: Incident i1 was open when raftscope last reported, description: "" }

  - name: a follower that hangs, one that was never reached, and a cron job that has stopped
    interval: 1m
    input_series:
      - { series: 'raftscope_following{job="raftscope", instance="hung", cluster_id="c"}', values: "1x20" }
      - { series: 'raftscope_diagnosis_timestamp_seconds{job="raftscope", instance="hung", cluster_id="c"}', values: "0x20" }
      - { series: 'up{job="raftscope", instance="never"}', values: "0x20" }
      - { series: 'raftscope_following{job="node", instance="cron", cluster_id="c"}', values: "0x20" }
      - { series: 'raftscope_diagnosis_timestamp_seconds{job="node", instance="cron", cluster_id="c"}', values: "0x20" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="RaftscopeSilent", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{instance="hung"}', value: 1 }, { labels: '{instance="never"}', value: 1 }]
      - expr: count(ALERTS{alertname="RaftscopeSilent", alertstate="firing"})
        eval_time: 17m
        exp_samples: [{ labels: "{}", value: 3 }]

  - name: no target at all
    interval: 1m
    input_series: []
    alert_rule_test:
      - eval_time: 2m
        alertname: RaftscopeSilent
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: No raftscope reports, description: *silent }

  - name: incidents beyond the limit are not silent
    interval: 1m
    input_series:
      - { series: 'raftscope_dropped_objects{job="raftscope", instance="a", cluster_id="c", kind="incident"}', values: "7x5" }
      - { series: 'raftscope_dropped_objects{job="raftscope", instance="a", cluster_id="c", kind="namespace"}', values: "2x5" }
      - { series: 'raftscope_dropped_objects{job="raftscope", instance="a", cluster_id="c", kind="job"}', values: "50x5" }
    alert_rule_test:
      - eval_time: 2m
        alertname: RaftscopeIncidentsDropped
        exp_alerts:
          - exp_labels: { severity: warning, cluster_id: c }
            exp_annotations:
              summary: 9 open incidents or namespaces of incidents have no series, and so no alert
              description: Run raftscope doctor to see them, or raise --metrics-limit.

  # Each of the following tests lists the pages, and the minutes for which each has fired. A page that fires without a
  # break does so for exactly as long as its errors last. `1x7` stands for eight minutes.

  - name: a target with a gap takes over, and knows the outage by a later start and another ID
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x5 stale" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x5 stale" }
      - { series: 'raftscope_first_index{instance="b"}', values: "500x20" }
      - { series: 'raftscope_last_index{instance="b"}', values: "9000x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x4 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_ 100x4 stale" }
      - { series: 'raftscope_incident_open{instance="b", incident="i2", severity="error"}', values: "_x3 1x8 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i2", error="web", page="web"}', values: "_x3 500x8 stale" }
      - { series: 'raftscope_incident_info{instance="b", incident="i2", text="web lacks allocations", objects="web", next="n"}', values: "_x3 1x8 stale" }
    promql_expr_test:
      - expr: &minutes sum by (incident) (count_over_time(ALERTS{alertname="NomadIncident", alertstate="firing"}[1h])) / 4
        eval_time: 20m
        exp_samples: [{ labels: '{incident="web"}', value: 11 }]
    alert_rule_test:
      - eval_time: 8m
        alertname: NomadIncident
        exp_alerts:
          - exp_labels: { severity: critical, incident: web }
            exp_annotations: { summary: "web lacks allocations", description: "The cause is unknown. Affected: web. Next: n" }

  - name: a target with a gap takes over, and splits the incident of a node and its jobs
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x5 stale" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x5 stale" }
      - { series: 'raftscope_first_index{instance="b"}', values: "500x20" }
      - { series: 'raftscope_last_index{instance="b"}', values: "9000x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x4 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="node", page="node"}', values: "_ 100x4 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="node"}', values: "_ 101x4 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="api", page="node"}', values: "_ 102x4 stale" }
      - { series: 'raftscope_incident_open{instance="b", incident="i2", severity="error"}', values: "_x3 1x8 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i2", error="api", page="api"}', values: "_x3 400x8 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i2", error="web", page="api"}', values: "_x3 400x6 stale" }
      - { series: 'raftscope_incident_open{instance="b", incident="i3", severity="error"}', values: "_x3 1x5 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i3", error="node", page="node"}', values: "_x3 500x5 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="node"}', value: 11 }]

  - name: a target with a gap takes over, and joins two unrelated incidents
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x5 stale" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x5 stale" }
      - { series: 'raftscope_first_index{instance="b"}', values: "500x20" }
      - { series: 'raftscope_last_index{instance="b"}', values: "9000x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x4 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_ 100x4 stale" }
      - { series: 'raftscope_incident_open{instance="a", incident="i2", severity="error"}', values: "_x2 1x3 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i2", error="api", page="api"}', values: "_x2 200x3 stale" }
      - { series: 'raftscope_incident_open{instance="b", incident="i3", severity="error"}', values: "_x3 1x8 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i3", error="web", page="web"}', values: "_x3 500x8 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i3", error="api", page="web"}', values: "_x3 500x8 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="web"}', value: 11 }, { labels: '{incident="api"}', value: 10 }]

  - name: jobs join and recover, the first one too, and the last two change places at once
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x20" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x12 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_ 100x3 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="api", page="web"}', values: "_x3 200x5 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="db", page="web"}', values: "_x9 300x4 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="web"}', value: 13 }]

  - name: the first job has recovered when a target takes over that never saw it broken
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x7 stale" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x7 stale" }
      - { series: 'raftscope_first_index{instance="b"}', values: "500x20" }
      - { series: 'raftscope_last_index{instance="b"}', values: "9000x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x6 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_ 100x2 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="api", page="web"}', values: "_x2 200x5 stale" }
      - { series: 'raftscope_incident_open{instance="b", incident="i2", severity="error"}', values: "_x5 1x6 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i2", error="api", page="api"}', values: "_x5 500x6 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="web"}', value: 11 }]

  - name: the repair changes the incident's ID
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x20" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x6 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_ 100x6 stale" }
      - { series: 'raftscope_incident_open{instance="a", incident="i2", severity="error"}', values: "_x8 1x3 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i2", error="web", page="web"}', values: "_x8 90x3 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="web"}', value: 11 }]

  - name: the reference is restarted, and reports no index during its first replay
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x3 stale _x3 0x12" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x3 stale _x3 9000x12" }
      - { series: 'raftscope_diagnosis_timestamp_seconds{instance="a"}', values: "_x5 0x2 stale" }
      - { series: 'raftscope_first_index{instance="b"}', values: "500x20" }
      - { series: 'raftscope_last_index{instance="b"}', values: "9000x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x2 stale _x3 1x3 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_ 100x2 stale _x3 100x3 stale" }
      - { series: 'raftscope_incident_open{instance="b", incident="i2", severity="error"}', values: "_ 1x10 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i2", error="web", page="web"}', values: "_ 500x10 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="web"}', value: 11 }]

  - name: all targets are down, and one returns after the repair of one of two outages
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x3 stale" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x3 stale" }
      - { series: 'raftscope_first_index{instance="b"}', values: "0x3 stale _x7 0x8" }
      - { series: 'raftscope_last_index{instance="b"}', values: "9000x3 stale _x7 9000x8" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x2 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_ 100x2 stale" }
      - { series: 'raftscope_incident_open{instance="a", incident="i2", severity="error"}', values: "_ 1x2 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i2", error="api", page="api"}', values: "_ 200x2 stale" }
      - { series: 'raftscope_incident_open{instance="b", incident="i1", severity="error"}', values: "_ 1x2 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i1", error="web", page="web"}', values: "_ 100x2 stale" }
      - { series: 'raftscope_incident_open{instance="b", incident="i2", severity="error"}', values: "_ 1x2 stale _x7 1x2 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i2", error="api", page="api"}', values: "_ 200x2 stale _x7 200x2 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="web"}', value: 11 }, { labels: '{incident="api"}', value: 14 }]

  - name: the reference has missed an error, and the only target that knows it is down for a while
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x4 stale _x6 0x8" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x4 stale _x6 9000x8" }
      - { series: 'raftscope_first_index{instance="b"}', values: "500x20" }
      - { series: 'raftscope_last_index{instance="b"}', values: "9000x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x3 stale _x6 1x2 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="batch", page="batch"}', values: "_ 100x3 stale _x6 100x2 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="batch"}', value: 14 }]

  - name: a dead target does not hold a page whose end another has seen
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x4 stale" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x4 stale" }
      - { series: 'raftscope_first_index{instance="b"}', values: "500x20" }
      - { series: 'raftscope_last_index{instance="b"}', values: "9000x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x3 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_ 100x3 stale" }
      - { series: 'raftscope_incident_open{instance="b", incident="i2", severity="error"}', values: "_ 1x7 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i2", error="web", page="web"}', values: "_ 500x7 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="web"}', value: 8 }]

  - name: a target that has missed the repair does not hold the page
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x20" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x20" }
      - { series: 'raftscope_first_index{instance="b"}', values: "500x20" }
      - { series: 'raftscope_last_index{instance="b"}', values: "9000x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x4 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="batch", page="batch"}', values: "_ 100x4 stale" }
      - { series: 'raftscope_incident_open{instance="b", incident="i1", severity="error"}', values: "_ 1x19" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i1", error="batch", page="batch"}', values: "_ 100x19" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="batch"}', value: 5 }]

  - name: a target that takes over before it has reached the start of an outage does not resolve it
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x3 stale _ 0x14" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x3 stale _ 9000x14" }
      - { series: 'raftscope_first_index{instance="b"}', values: "50x20" }
      - { series: 'raftscope_last_index{instance="b"}', values: "90x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x2 stale _ 1x2 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_ 100x2 stale _ 100x2 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="web"}', value: 8 }]

  - name: a job that breaks again after its recovery pages again
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x20" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x3 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_ 100x3 stale" }
      - { series: 'raftscope_incident_open{instance="a", incident="i2", severity="error"}', values: "_x7 1x4 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i2", error="web", page="web"}', values: "_x7 300x4 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="web"}', value: 9 }]
    alert_rule_test:
      - { eval_time: 6m, alertname: NomadIncident, exp_alerts: [] }

  - name: a job that breaks again does not join the open page that is named after it
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x20" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x10 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_ 100x2 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="api", page="web"}', values: "_ 100x10 stale" }
      - { series: 'raftscope_incident_open{instance="a", incident="i2", severity="error"}', values: "_x7 1x8 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i2", error="web", page="web"}', values: "_x7 300x8 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="web"}', value: 11 }, { labels: '{incident="i2"}', value: 9 }]

  - name: a drain pages although its incident takes in a job that has a page
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x20" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x14 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_ 100x3 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="node", predates_cause="true"}', values: "_x5 100x3 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="api", page="node"}', values: "_x5 300x10 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="web"}', value: 8 }, { labels: '{incident="node"}', value: 11 }]

  # The one sample of the earlier alert adds a quarter of a minute.
  - name: an alert that the rules of 0.3.0 have opened keeps its ID
    interval: 1m
    input_series:
      - { series: 'ALERTS{alertname="NomadIncident", alertstate="firing", incident="i1", severity="old"}', values: "1 stale" }
      - { series: 'raftscope_first_index{instance="a"}', values: "_ 0x19" }
      - { series: 'raftscope_last_index{instance="a"}', values: "_ 9000x19" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x10 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_ 100x10 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="i1"}', value: 11.25 }]

  - name: a target is upgraded from 0.3.0 during an outage
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x4 stale _ 0x13" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x4 stale _ 9000x13" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x3 stale _ 1x4 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_x7 100x4 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="i1"}', value: 11 }]

  - name: a target with 0.3.0 takes over
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x4 stale" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x4 stale" }
      - { series: 'raftscope_first_index{instance="b"}', values: "10x20" }
      - { series: 'raftscope_last_index{instance="b"}', values: "9000x20" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x3 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="web"}', values: "_ 100x3 stale" }
      - { series: 'raftscope_incident_open{instance="b", incident="i1", severity="error"}', values: "_ 1x10 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{ labels: '{incident="web"}', value: 11 }]

  - name: a timer that reads the cluster does not hide a log that has stopped
    interval: 1m
    input_series:
      - series: raftscope_last_entry_age_seconds{cluster_id="c", instance="a"}
        values: 400x5
      - series: raftscope_last_entry_age_seconds{cluster_id="c", instance="monitor", evidence="live"}
        values: 1x5
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname=~"Nomad.*"})
        eval_time: 3m
        exp_samples:
          - labels: '{alertname="NomadLogStopped"}'
            value: 1

  - name: a blind timer is an alert, and its page stays until a run has seen the check pass
    interval: 1m
    input_series:
      - { series: 'raftscope_following{job="raftscope", instance="a", cluster_id="c"}', values: "1x20" }
      - { series: 'raftscope_first_index{job="raftscope", instance="a", cluster_id="c"}', values: "0x20" }
      - { series: 'raftscope_following{job="live", instance="m", cluster_id="c", evidence="live"}', values: "0x20" }
      - { series: 'raftscope_first_index{job="live", instance="m", cluster_id="c", evidence="live"}', values: "0x20" }
      - { series: 'raftscope_last_index{job="live", instance="m", cluster_id="c", evidence="live"}', values: "900x20" }
      - { series: 'raftscope_answered{job="live", instance="m", cluster_id="c", evidence="live"}', values: "1x4 0x9 1x5" }
      - series: 'raftscope_error_start_index{job="live", instance="m", cluster_id="c", evidence="live", incident="i", error="e", page="hung"}'
        values: "500x4 stale"
    promql_expr_test:
      - expr: count by (alertname, incident) (ALERTS{alertstate="firing"})
        eval_time: 14m
        exp_samples:
          - { labels: '{alertname="NomadIncident", incident="hung"}', value: 1 }
          - { labels: '{alertname="RaftscopeBlind"}', value: 1 }
      - { expr: ALERTS, eval_time: 18m, exp_samples: [] }

  - name: an empty log is an alert, which ends when the log has entries again
    interval: 1m
    input_series:
      - { series: 'raftscope_following{job="node", instance="a"}', values: "0x5 stale" }
      - { series: 'raftscope_answered{job="node", instance="a"}', values: "0x5 stale" }
      - { series: 'raftscope_following{job="node", instance="a", cluster_id="c"}', values: "_x6 0x9" }
      - { series: 'raftscope_answered{job="node", instance="a", cluster_id="c"}', values: "_x6 1x9" }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS)
        eval_time: 4m
        exp_samples: [{ labels: '{alertname="RaftscopeBlind"}', value: 1 }]
      - { expr: ALERTS, eval_time: 12m, exp_samples: [] }

  - name: a lost file is an alert beside the file of another cluster, unless its target was removed
    interval: 1m
    input_series:
      - { series: 'raftscope_following{job="node", instance="a", cluster_id="kept"}', values: "0x60" }
      - { series: 'raftscope_following{job="node", instance="a", cluster_id="lost"}', values: "0x4 stale" }
      - { series: 'raftscope_following{job="live", instance="m", cluster_id="kept", evidence="live"}', values: "0x4 stale" }
      - { series: 'raftscope_following{job="node", instance="removed", cluster_id="kept"}', values: "0x4 stale" }
      - { series: 'up{job="node", instance="removed"}', values: "1x4 stale" }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples:
          - { labels: '{alertname="RaftscopeSilent", instance="a"}', value: 1 }
          - { labels: '{alertname="RaftscopeSilent", instance="m"}', value: 1 }

  - name: unreadable entries are only a warning, and those of Nomad Enterprise are not even that
    interval: 1m
    input_series:
      - { series: 'raftscope_following{instance="a", cluster_id="new"}', values: "0x5" }
      - { series: 'raftscope_answered{instance="a", cluster_id="new"}', values: "0x5" }
      - { series: 'raftscope_unreadable_entries{instance="a", cluster_id="new"}', values: "7x5" }
      - { series: 'raftscope_enterprise_entries{instance="a", cluster_id="new"}', values: "4x5" }
      - { series: 'raftscope_answered{instance="b", cluster_id="enterprise"}', values: "0x5" }
      - { series: 'raftscope_unreadable_entries{instance="b", cluster_id="enterprise"}', values: "4x5" }
      - { series: 'raftscope_enterprise_entries{instance="b", cluster_id="enterprise"}', values: "4x5" }
    promql_expr_test:
      - expr: count by (alertname, cluster_id, severity) (ALERTS)
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="RaftscopeUnreadableEntries", cluster_id="new", severity="warning"}', value: 1 }]
