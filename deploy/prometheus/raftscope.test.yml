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
      - series: 'raftscope_incident_info{job="raftscope", instance="a", cluster_id="c", incident="new", text="web fails", suspect="ci updated web", explanation="What came before: ci updated web", objects="web", next="raftscope why 1"}'
        values: "1x9"
      - series: 'raftscope_incident_info{job="raftscope", instance="a", cluster_id="c", incident="old", text="api fails", cause="ci updated api", objects="api", next="raftscope why 2"}'
        values: "1x9"
    alert_rule_test:
      - eval_time: 2m
        alertname: NomadIncident
        exp_alerts:
          - exp_labels: { severity: critical, cluster_id: c, incident: new }
            exp_annotations:
              summary: "web fails"
              description: "What came before: ci updated web. Affected: web. Next: raftscope why 1"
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
      - { series: 'raftscope_dropped_objects{job="raftscope", instance="a", cluster_id="c", kind="job"}', values: "50x5" }
    alert_rule_test:
      - eval_time: 2m
        alertname: RaftscopeIncidentsDropped
        exp_alerts:
          - exp_labels: { severity: warning, cluster_id: c }
            exp_annotations:
              summary: 7 open incidents have no series, and so no alert
              description: Run raftscope doctor to see them, or raise --metrics-limit.
