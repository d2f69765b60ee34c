# promtool test rules namespaces.test.yml
#
# Each test lists the alerts, and the minutes for which each has fired. An alert that fires without a break does so for
# exactly as long as its errors last. `_x2 1x7` stands for two minutes without the series, and eight with it.
rule_files:
  - raftscope.rules.yml

evaluation_interval: 15s

tests:
  - name: a page grows from dev into prod, and dev recovers first
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x13" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x13" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x9 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="toy", page="toy", namespace="dev"}', values: "_ 100x4 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="dev"}', values: "_ 1x4 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="toy", namespace="prod"}', values: "_x3 100x7 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="prod"}', values: "_x3 1x7 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="api", page="toy", namespace="prod"}', values: "_x4 100x3 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="warning", namespace="ci"}', values: "_ 1x9 stale" }
    promql_expr_test:
      - expr: &minutes sum by (incident, namespace) (count_over_time(ALERTS{alertname="NomadIncident", alertstate="firing"}[1h])) / 4
        eval_time: 13m
        exp_samples:
          - { labels: '{incident="toy", namespace="dev"}', value: 5 }
          - { labels: '{incident="toy", namespace="prod"}', value: 8 }

  - name: the error of a node has no namespace, although it harms only dev
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x13" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x13" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x9 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="node", page="node"}', values: "_ 100x6 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error"}', values: "_ 1x6 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="toy", page="node", namespace="dev"}', values: "_ 100x9 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="dev"}', values: "_ 1x9 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 13m
        exp_samples:
          - { labels: '{incident="node"}', value: 7 }
          - { labels: '{incident="node", namespace="dev"}', value: 10 }

  - name: two incidents merge, the older one recovers, and another job joins
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x13" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x13" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x9 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="toy", page="toy", namespace="dev"}', values: "_ 100x4 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="dev"}', values: "_ 1x4 stale" }
      - { series: 'raftscope_incident_open{instance="a", incident="i2", severity="error"}', values: "_x2 1x1 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i2", error="web", page="web", namespace="prod"}', values: "_x2 100x1 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i2", severity="error", namespace="prod"}', values: "_x2 1x1 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="toy", namespace="prod"}', values: "_x4 100x6 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="prod"}', values: "_x4 1x6 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="api", page="toy", namespace="prod"}', values: "_x9 100x1 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 13m
        exp_samples:
          - { labels: '{incident="toy", namespace="dev"}', value: 5 }
          - { labels: '{incident="web", namespace="prod"}', value: 9 }

  - name: a target with a gap takes over and splits the incident, and each team reads its own part
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x4 stale" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x4 stale" }
      - { series: 'raftscope_first_index{instance="b"}', values: "500x13" }
      - { series: 'raftscope_last_index{instance="b"}', values: "9000x13" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x3 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="toy", page="toy", namespace="dev"}', values: "_ 100x3 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="toy", namespace="prod"}', values: "_ 100x3 stale" }
      - { series: 'raftscope_incident_open{instance="b", incident="i2", severity="error"}', values: "_x2 1x6 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i2", error="toy", page="toy", namespace="dev"}', values: "_x2 500x6 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="b", incident="i2", severity="error", namespace="dev"}', values: "_x2 1x6 stale" }
      - { series: 'raftscope_incident_info{instance="b", incident="i2", text="toy is down", objects="toy", next="n"}', values: "_x2 1x6 stale" }
      - { series: 'raftscope_incident_open{instance="b", incident="i3", severity="error"}', values: "_x2 1x8 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i3", error="web", page="web", namespace="prod"}', values: "_x2 500x8 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="b", incident="i3", severity="error", namespace="prod"}', values: "_x2 1x8 stale" }
      - { series: 'raftscope_incident_info{instance="b", incident="i3", text="web is down", objects="web", next="n"}', values: "_x2 1x8 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 13m
        exp_samples:
          - { labels: '{incident="toy", namespace="dev"}', value: 8 }
          - { labels: '{incident="toy", namespace="prod"}', value: 10 }
    alert_rule_test:
      - eval_time: 7m
        alertname: NomadIncident
        exp_alerts:
          - exp_labels: { severity: critical, incident: toy, namespace: dev }
            exp_annotations: { summary: toy is down, description: "The cause is unknown. Affected: toy. Next: n" }
          - exp_labels: { severity: critical, incident: toy, namespace: prod }
            exp_annotations: { summary: web is down, description: "The cause is unknown. Affected: web. Next: n" }

  - name: a target that lags takes over before it has seen the page grow
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x3 stale _x3 0x5" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x3 stale _x3 9000x5" }
      - { series: 'raftscope_first_index{instance="b"}', values: "50x13" }
      - { series: 'raftscope_last_index{instance="b"}', values: "150x13" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x2 stale _x3 1x2 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="toy", page="toy", namespace="dev"}', values: "_ 100x2 stale _x3 100x2 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="dev"}', values: "_ 1x2 stale _x3 1x2 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="toy", namespace="prod"}', values: "_x2 200x1 stale _x3 200x2 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="prod"}', values: "_x2 1x1 stale _x3 1x2 stale" }
      - { series: 'raftscope_incident_open{instance="b", incident="i1", severity="error"}', values: "_ 1x9 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i1", error="toy", page="toy", namespace="dev"}', values: "_ 100x9 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="b", incident="i1", severity="error", namespace="dev"}', values: "_ 1x9 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 13m
        exp_samples:
          - { labels: '{incident="toy", namespace="dev"}', value: 10 }
          - { labels: '{incident="toy", namespace="prod"}', value: 9 }

  - name: the only target is down for seven minutes, during which dev recovers
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x2 stale _x6 0x3" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x2 stale _x6 9000x3" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x1 stale _x6 1x1 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="toy", page="toy", namespace="dev"}', values: "_ 100x1 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="dev"}', values: "_ 1x1 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="toy", namespace="prod"}', values: "_ 100x1 stale _x6 100x1 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="prod"}', values: "_ 1x1 stale _x6 1x1 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 13m
        exp_samples:
          - { labels: '{incident="toy", namespace="dev"}', value: 9 }
          - { labels: '{incident="toy", namespace="prod"}', value: 11 }

  - name: the second fault of a job has the job's namespace, also during a restart and after the first has ended
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x3 stale _ 0x7" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x3 stale _ 9000x7" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x2 stale _ 1x0 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="toy", page="toy", namespace="dev"}', values: "_ 100x2 stale _ 100x0 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="dev"}', values: "_ 1x2 stale _ 1x0 stale" }
      - { series: 'raftscope_incident_open{instance="a", incident="i2", severity="error"}', values: "_x2 1x1 stale _ 1x4 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i2", severity="error", namespace="dev"}', values: "_x2 1x1 stale _ 1x4 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i2", error="toy", page="toy", namespace="dev"}', values: "_x7 100x3 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 13m
        exp_samples:
          - { labels: '{incident="toy", namespace="dev"}', value: 10 }
          - { labels: '{incident="i2", namespace="dev"}', value: 9 }

  - name: a target's own namespace is not taken for Nomad's
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a", namespace="ops"}', values: "0x13" }
      - { series: 'raftscope_last_index{instance="a", namespace="ops"}', values: "9000x13" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error", namespace="ops"}', values: "_ 1x9 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="node", page="node", namespace="ops"}', values: "_ 100x9 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="ops"}', values: "_ 1x9 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="toy", page="node", namespace="ops", exported_namespace="dev"}', values: "_x2 100x8 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="ops", exported_namespace="dev"}', values: "_x2 1x8 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="dns", page="node", namespace="ops", exported_namespace="ops"}', values: "_x3 100x7 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="ops", exported_namespace="ops"}', values: "_x3 1x7 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 13m
        exp_samples:
          - { labels: '{incident="node"}', value: 10 }
          - { labels: '{incident="node", namespace="dev"}', value: 9 }
          - { labels: '{incident="node", namespace="ops"}', value: 8 }

  - name: a target's own namespace is not taken for Nomad's with honor_labels
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a", namespace="ops"}', values: "0x13" }
      - { series: 'raftscope_last_index{instance="a", namespace="ops"}', values: "9000x13" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error", namespace="ops"}', values: "_ 1x9 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="node", page="node", namespace="ops"}', values: "_ 100x9 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="ops"}', values: "_ 1x9 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="toy", page="node", namespace="dev"}', values: "_x2 100x8 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="dev"}', values: "_x2 1x8 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 13m
        exp_samples:
          - { labels: '{incident="node"}', value: 10 }
          - { labels: '{incident="node", namespace="dev"}', value: 9 }

  - name: a page grows under 0.4.0, and the upgrade changes no label
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x4 stale 0x7" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x4 stale 9000x7" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x3 stale 1x4 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="dev"}', values: "_ 1x3 stale 1x4 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="prod"}', values: "_x3 1x1 stale 1x4 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="toy", page="toy"}', values: "_ 100x3 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="toy"}', values: "_x3 100x1 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="toy", page="toy", namespace="dev"}', values: "_x6 100x4 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="toy", namespace="prod"}', values: "_x6 100x4 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 13m
        exp_samples:
          - { labels: '{incident="toy", namespace="dev"}', value: 10 }
          - { labels: '{incident="toy"}', value: 8 }

  - name: an upgraded target gives the namespaces to a reference with 0.4.0, and then dies
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x13" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x13" }
      - { series: 'raftscope_first_index{instance="b"}', values: "50x3 stale" }
      - { series: 'raftscope_last_index{instance="b"}', values: "9000x3 stale" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x9 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="dev"}', values: "_ 1x9 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="prod"}', values: "_ 1x9 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="toy", page="toy"}', values: "_ 100x6 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="toy"}', values: "_ 100x9 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i1", error="toy", page="toy", namespace="dev"}', values: "_ 100x2 stale" }
      - { series: 'raftscope_error_start_index{instance="b", incident="i1", error="web", page="toy", namespace="prod"}', values: "_ 100x2 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 13m
        exp_samples:
          - { labels: '{incident="toy", namespace="dev"}', value: 7 }
          - { labels: '{incident="toy", namespace="prod"}', value: 10 }

  - name: a page of 0.3.0 has the namespaces of its problems, and the upgrade changes no label
    interval: 1m
    input_series:
      - { series: 'raftscope_first_index{instance="a"}', values: "0x13" }
      - { series: 'raftscope_last_index{instance="a"}', values: "9000x13" }
      - { series: 'raftscope_incident_open{instance="a", incident="i1", severity="error"}', values: "_ 1x9 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="dev"}', values: "_ 1x9 stale" }
      - { series: 'raftscope_problem_start_timestamp_seconds{instance="a", incident="i1", severity="error", namespace="prod"}', values: "_x3 1x7 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="toy", page="toy", namespace="dev"}', values: "_x6 100x4 stale" }
      - { series: 'raftscope_error_start_index{instance="a", incident="i1", error="web", page="toy", namespace="prod"}', values: "_x6 100x4 stale" }
    promql_expr_test:
      - expr: *minutes
        eval_time: 13m
        exp_samples:
          - { labels: '{incident="i1", namespace="dev"}', value: 10 }
          - { labels: '{incident="i1", namespace="prod"}', value: 8 }
