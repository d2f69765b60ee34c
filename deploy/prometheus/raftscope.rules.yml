# Alerts from raftscope's metrics. Add this file to `rule_files`; it needs Prometheus 2.42 or newer.
# Test changes with: promtool test rules raftscope.test.yml
groups:
  - name: raftscope
    rules:
      # How old the newest entry is that a target has reported, also if the target itself has stopped working.
      - record: instance:raftscope_lag_seconds
        expr: raftscope_last_entry_age_seconds + time() - raftscope_diagnosis_timestamp_seconds

      # One target speaks for each cluster: of those that keep up, the one whose evidence reaches back furthest.
      # Another may lack the start of an incident, and then knows it by another ID.
      - record: cluster:raftscope_reference
        expr: |
          bottomk by (job, cluster_id) (1,
            raftscope_first_index
            unless (
              instance:raftscope_lag_seconds
              - on (job, cluster_id) group_left min by (job, cluster_id) (instance:raftscope_lag_seconds)
              > 90
            )
          )

      # While no target reports, nothing shows that an incident has ended, so its alert stays for up to a day.
      - alert: NomadIncident
        expr: |
          max by (cluster_id, incident) (
            raftscope_incident_open{severity="error"} and on (job, instance, cluster_id) cluster:raftscope_reference
            or (
              ALERTS{alertname="NomadIncident", alertstate="firing"}
              unless on (cluster_id) cluster:raftscope_reference
              and on (cluster_id) last_over_time(raftscope_last_index[1d])
            )
          )
        for: 30s
        keep_firing_for: 30s
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ with printf "raftscope_incident_info{cluster_id=%q, incident=%q}" $labels.cluster_id $labels.incident | query -}}
            {{ . | first | label "text" }}
            {{- else -}}
            Incident {{ $labels.incident }} was open when raftscope last reported
            {{- end }}
          # raftscope 0.3.0 exports no explanation, and does not say whether its cause is proven.
          description: >-
            {{ with printf "raftscope_incident_info{cluster_id=%q, incident=%q}" $labels.cluster_id $labels.incident | query -}}
            {{ $info := . | first -}}
            {{ with label "explanation" $info }}{{ . }}.{{ else }}{{ with label "cause" $info }}What came before: {{ . }}.{{ else }}The cause is unknown.{{ end }}{{ end }}
            Affected: {{ label "objects" $info }}.
            Next: {{ label "next" $info }}
            {{- with label "repair" $info }} Repair: {{ . }}{{ end }}
            {{- end }}

      - alert: RaftscopeSilent
        expr: |
          max by (job, instance) (
            up == 0 and on (job, instance) last_over_time(raftscope_following[1d])
            or up{job="raftscope"} == 0
            or time() - raftscope_diagnosis_timestamp_seconds > 120 and raftscope_following == 1
            or time() - raftscope_diagnosis_timestamp_seconds > 900
          )
          or (
            absent(raftscope_following)
            unless on () (up == 0 and on (job, instance) last_over_time(raftscope_following[1d]) or up{job="raftscope"} == 0)
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ with $labels.instance }}raftscope on {{ . }} does not report{{ else }}No raftscope reports{{ end }}
          description: Incidents can go unnoticed. Check that it runs, and that it can read the server's data directory.

      - alert: NomadLogStopped
        expr: min by (cluster_id) (raftscope_last_entry_age_seconds) > 180
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The raft log has not grown for {{ $value | humanizeDuration }}
          description: >-
            A leader writes an entry every minute. The cluster has no leader, the followed servers are down or cut off,
            or raftscope cannot read their logs.

      - alert: NomadServerBehind
        expr: |
          raftscope_last_entry_age_seconds > 300
          and on (cluster_id) min by (cluster_id) (raftscope_last_entry_age_seconds) <= 180
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The raft log on {{ $labels.instance }} has not grown for {{ $value | humanizeDuration }}
          description: The log of another server still grows. This server is down or cut off, or its log cannot be read.

      - alert: RaftscopeIncidentsDropped
        expr: max by (cluster_id) (raftscope_dropped_objects{kind="incident"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} open incidents have no series, and so no alert"
          description: Run raftscope doctor to see them, or raise --metrics-limit.
