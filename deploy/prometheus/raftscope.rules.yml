# Alerts from raftscope's metrics. Add this file to `rule_files`; it needs Prometheus 2.42 or newer.
# Test changes with: promtool test rules raftscope.test.yml namespaces.test.yml
#
# Targets with different gaps know one outage by different starts and IDs, and can group its jobs differently. They
# agree on what is broken, which `raftscope_error_start_index` gives as `error`. The recording rules therefore put
# each error on a page, and remember that until the error ends. A page has one alert for each namespace in which it has
# an error, and one without a namespace if it has an error of a node or of the servers.
# Each rule reads the results of the rules above it, so keep them in one group and in this order.
#
# The rules have these limits:
# - If Prometheus is down for more than five minutes, the open incidents get their pages anew, mostly under the same IDs.
# - A page is never split. If `doctor` first takes two faults for one, they keep sharing a page.
# - If a server stops, a new incident can page up to 90 seconds later.
# - If a failed batch job is collected during a gap of every recorder, its page resolves.
# - If a cron job's cluster gets another ID, or its file is removed on purpose, RaftscopeSilent fires for a day.
# - With `honor_labels: true`, a Nomad namespace that equals the target's own `namespace` label counts as no namespace.
# - If `external_labels` has a `namespace`, Prometheus adds it to the alerts that have none.
groups:
  - name: raftscope
    rules:
      # How old the newest entry is that a target has reported, also if the target itself has stopped working.
      - record: instance:raftscope_lag_seconds
        expr: raftscope_last_entry_age_seconds + time() - raftscope_diagnosis_timestamp_seconds

      # The targets that keep up with their cluster. The value is the entry after which a target has missed nothing.
      - record: instance:raftscope_current
        expr: |
          raftscope_first_index
          unless (
            instance:raftscope_lag_seconds
            - on (job, cluster_id) group_left min by (job, cluster_id) (instance:raftscope_lag_seconds)
            > 90
          )

      # The reference is the current target that has gone longest without a gap. Only the reference opens pages.
      - record: cluster:raftscope_reference
        expr: bottomk by (job, cluster_id) (1, instance:raftscope_current)

      # The single runs that could not see what they were asked about, such as a timer whose token has lost its policy.
      # A run with gaps or unreadable entries has no sure answer either, but it has seen the rest of its log.
      - record: instance:raftscope_blind
        expr: |
          raftscope_answered == 0
          unless (raftscope_following == 1 or raftscope_gaps > 0 or raftscope_unreadable_entries > 0)

      # The errors that each target knows of. The value is the entry at which the error began.
      # A target that dies or falls behind keeps its errors for up to a day, unless a current target has them too.
      # A blind target can report new errors, but keeps its old ones until it sees again.
      - record: instance:raftscope_errors
        expr: |
          raftscope_error_start_index and on (job, instance, cluster_id) instance:raftscope_current
          or (
            instance:raftscope_errors
            unless on (job, instance, cluster_id) (instance:raftscope_current unless instance:raftscope_blind)
            unless on (cluster_id, error) (
              raftscope_error_start_index and on (job, instance, cluster_id) instance:raftscope_current
            )
            and on (job, instance, cluster_id) last_over_time(raftscope_last_index[1d])
          )

      # The errors that the reference reports. Each incident also counts as an error under its own ID. That keeps its
      # page when all its errors change at once, and it is all that raftscope 0.3.0 reports.
      # An incident that has taken in an older outage has that outage's ID, so it must not count in this way.
      - record: cluster:raftscope_reported_errors
        expr: |
          (
            raftscope_error_start_index
            or label_replace(raftscope_incident_open{severity="error"}, "error", "$1", "incident", "(.+)")
              unless on (job, instance, cluster_id, incident) raftscope_error_start_index{predates_cause="true"}
          )
          and on (job, instance, cluster_id) cluster:raftscope_reference

      # The errors that have not ended. The reference decides alone about an error whose start it has seen.
      # It may have missed any other error, so the word of another target is enough for those. A blind one ends none.
      - record: cluster:raftscope_lasting_errors
        expr: |
          cluster:raftscope_reported_errors
          or (
            instance:raftscope_errors
            unless (
              instance:raftscope_errors
              > on (job, cluster_id) group_left cluster:raftscope_reference
              <= on (job, cluster_id) group_left () (
                raftscope_last_index and on (job, instance, cluster_id) cluster:raftscope_reference
                unless instance:raftscope_blind
              )
            )
          )

      # The page that each error had at the last evaluation. An error that returns within a minute gets that page again.
      - record: cluster:raftscope_earlier_pages
        expr: |
          topk by (cluster_id, error) (1,
            cluster:raftscope_error_pages or last_over_time(cluster:raftscope_error_pages[1m])
          )

      # The page for the new errors of each incident. It is the first of these that exists:
      # 1. the page that most of the incident's errors have, apart from older outages that it has taken in;
      # 2. the page that the incident itself has;
      # 3. an alert with the incident's ID, which earlier rules have opened;
      # 4. the page that raftscope names after the broken object, unless another incident has that page;
      # 5. the incident's ID.
      - record: cluster:raftscope_incident_pages
        expr: |
          topk by (cluster_id, incident) (1,
            count by (cluster_id, incident, page) (
              cluster:raftscope_reported_errors{predates_cause="", page!=""}
              * on (cluster_id, error) group_left (page) cluster:raftscope_earlier_pages
            )
            or on (cluster_id, incident) group by (cluster_id, incident, page) (
              cluster:raftscope_reported_errors{page=""}
              * on (cluster_id, error) group_left (page) cluster:raftscope_earlier_pages
            )
            or on (cluster_id, incident) label_replace(
              group by (cluster_id, incident) (
                cluster:raftscope_reported_errors
                and on (cluster_id, incident) last_over_time(ALERTS{alertname="NomadIncident"}[5m])
              ),
              "page", "$1", "incident", "(.+)"
            )
            or on (cluster_id, incident) group by (cluster_id, incident, page) (
              cluster:raftscope_reported_errors{page!=""} unless on (cluster_id, page) cluster:raftscope_earlier_pages
            )
            or on (cluster_id, incident) label_replace(
              group by (cluster_id, incident) (cluster:raftscope_reported_errors), "page", "$1", "incident", "(.+)"
            )
          )

      # The page of each error. An error keeps its page until it ends, whichever incident it is reported in.
      # While no target reports, nothing shows that an error has ended, so it stays for up to a day.
      - record: cluster:raftscope_error_pages
        expr: |
          cluster:raftscope_earlier_pages and on (cluster_id, error) cluster:raftscope_lasting_errors
          or on (cluster_id, error) topk by (cluster_id, error) (1,
            group by (cluster_id, error, page) (
              cluster:raftscope_reported_errors
              * on (cluster_id, incident) group_left (page) cluster:raftscope_incident_pages
            )
          )
          or on (cluster_id, error) (
            cluster:raftscope_error_pages
            unless on (cluster_id) cluster:raftscope_reference
            and on (cluster_id) last_over_time(raftscope_last_index[1d])
          )

      # The Nomad namespace of each error, and, in the series without `error`, the namespaces in which each incident has
      # errors. If a target has a `namespace` label of its own, Prometheus has renamed Nomad's to `exported_namespace`.
      - record: instance:raftscope_namespaces
        expr: |
          group by (job, instance, cluster_id, incident, error, namespace) (
            (raftscope_error_start_index or raftscope_problem_start_timestamp_seconds{severity="error"})
            unless on (job, instance, cluster_id, namespace) raftscope_first_index
            or label_replace(
              (raftscope_error_start_index or raftscope_problem_start_timestamp_seconds{severity="error"})
              and on (job, instance, cluster_id, namespace) raftscope_first_index,
              "namespace", "$1", "exported_namespace", "(.*)"
            )
          )

      # The namespace under which each error alerts. It is the first of these that exists:
      # 1. the one that the error had at the last evaluation, even if that is none, so that no alert changes its labels;
      # 2. the one that any target reports;
      # 3. the only namespace of the error's incident, because raftscope 0.4.0 reports none for an error;
      # 4. none.
      - record: cluster:raftscope_error_namespaces
        expr: |
          topk by (cluster_id, error) (1,
            group by (cluster_id, error, namespace) (
              cluster:raftscope_error_namespaces
              or on (cluster_id, error) instance:raftscope_namespaces{error!="", namespace!=""}
              or on (cluster_id, error) (
                instance:raftscope_namespaces{error!="", namespace=""}
                * on (job, instance, cluster_id, incident) group_left (namespace) (
                  instance:raftscope_namespaces{error=""}
                  and ignoring (namespace) count without (namespace) (instance:raftscope_namespaces{error=""}) == 1
                )
              )
              or on (cluster_id, error) instance:raftscope_namespaces{error!=""}
            )
          )
          and on (cluster_id, error) cluster:raftscope_error_pages

      # The namespaces of each incident of the reference, with the page that the incident has under its own ID.
      - record: cluster:raftscope_incident_namespaces
        expr: |
          label_replace(instance:raftscope_namespaces{error=""}, "error", "$1", "incident", "(.+)")
          * on (cluster_id, error) group_left (page) cluster:raftscope_error_pages
          and on (job, instance, cluster_id) cluster:raftscope_reference

      # The alerts of each page. Their namespaces are the first of these that exist:
      # 1. the namespaces of the page's errors;
      # 2. the namespaces of its incident, as for the second fault of a job, whose error is on the page of the first.
      #    An incident with errors on other pages only keeps its alerts, because those pages have told the other teams;
      # 3. if the incident's namespaces are unknown, those of the last evaluation, or else none.
      - record: cluster:raftscope_page_namespaces
        expr: |
          group by (cluster_id, page, namespace) (
            cluster:raftscope_error_pages * on (cluster_id, error) group_left (namespace) cluster:raftscope_error_namespaces
            or on (cluster_id, page) (
              cluster:raftscope_incident_namespaces unless on (job, instance, cluster_id, incident) raftscope_error_start_index
              or cluster:raftscope_incident_namespaces and on (cluster_id, page, namespace) cluster:raftscope_page_namespaces
            )
            or on (cluster_id, page) (
              (
                cluster:raftscope_page_namespaces and on (cluster_id, page) cluster:raftscope_error_pages
                or on (cluster_id, page) cluster:raftscope_error_pages and on (cluster_id, error) cluster:raftscope_lasting_errors
              )
              unless on (cluster_id, page) cluster:raftscope_incident_namespaces
            )
          )

      # The incident whose text each page shows, from the current target that has gone longest without a gap.
      - record: cluster:raftscope_page_sources
        expr: |
          bottomk by (cluster_id, page) (1,
            group by (job, instance, cluster_id, incident, page) (
              cluster:raftscope_lasting_errors * on (cluster_id, error) group_left (page) cluster:raftscope_error_pages
            )
            * on (job, instance, cluster_id) group_left instance:raftscope_current
          )

      # The incident whose text each alert shows. If a page has several incidents, a team reads one that hits its own jobs.
      - record: cluster:raftscope_alert_sources
        expr: |
          bottomk by (cluster_id, page, namespace) (1,
            group by (job, instance, cluster_id, incident, page, namespace) (
              group by (job, instance, cluster_id, incident, error) (cluster:raftscope_lasting_errors)
              * on (cluster_id, error) group_left (page) cluster:raftscope_error_pages
              * on (cluster_id, error) group_left (namespace) cluster:raftscope_error_namespaces
            )
            * on (job, instance, cluster_id) group_left instance:raftscope_current
          )
          or on (cluster_id, page, namespace) (
            cluster:raftscope_page_namespaces
            * on (cluster_id, page) group_left (job, instance, incident) cluster:raftscope_page_sources
          )

      # Alertmanager's routes group by `incident`, so that label holds the ID of the page.
      - alert: NomadIncident
        expr: |
          group by (cluster_id, incident, namespace) (
            label_replace(cluster:raftscope_page_namespaces, "incident", "$1", "page", "(.+)")
          )
        for: 30s
        keep_firing_for: 30s
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $source := printf "cluster:raftscope_alert_sources{cluster_id=%q, page=%q, namespace=%q}" $labels.cluster_id $labels.incident $labels.namespace -}}
            {{ with print "raftscope_incident_info and on (job, instance, cluster_id, incident) " $source | query -}}
            {{ or (. | first | label "headline") (. | first | label "text") }}
            {{- else -}}
            Incident {{ $labels.incident }} was open when raftscope last reported
            {{- end }}
          # raftscope 0.3.0 exports no headline, reason or explanation, and does not say whether its cause is proven.
          description: >-
            {{ $source := printf "cluster:raftscope_alert_sources{cluster_id=%q, page=%q, namespace=%q}" $labels.cluster_id $labels.incident $labels.namespace -}}
            {{ with print "raftscope_incident_info and on (job, instance, cluster_id, incident) " $source | query -}}
            {{ $info := . | first -}}
            {{ with label "reason" $info }}{{ . }}. {{ end -}}
            {{ with label "explanation" $info }}{{ . }}.{{ else }}{{ with label "cause" $info }}What came before: {{ . }}.{{ else }}The cause is unknown.{{ end }}{{ end }}
            Affected: {{ label "objects" $info }}.
            Next: {{ label "next" $info }}
            {{- with label "hint" $info }} Hint: {{ . }}{{ end }}
            {{- with label "repair_note" $info }} About the repair: {{ . }}{{ end }}
            {{- with label "repair" $info }} Repair: {{ . }}{{ end }}
            {{- end }}

      # The targets that cannot be scraped, and those that have lost the file of a cron job or a timer within a day.
      # A file without a cluster ID is from an empty log, so any other file of that target can be its successor.
      - record: instance:raftscope_missing
        expr: |
          group by (job, instance) (
            up == 0 and on (job, instance) last_over_time(raftscope_following[1d])
            or up{job="raftscope"} == 0
            or (
              last_over_time(raftscope_following{cluster_id!=""}[1d]) == 0 unless on (job, instance, cluster_id) raftscope_following
              or last_over_time(raftscope_following{cluster_id=""}[1d]) == 0 unless on (job, instance) raftscope_following
            )
            unless on (job, instance) (last_over_time(up[1d]) unless up)
          )

      - alert: RaftscopeSilent
        expr: |
          max by (job, instance) (
            instance:raftscope_missing
            or time() - raftscope_diagnosis_timestamp_seconds > 120 and raftscope_following == 1
            or time() - raftscope_diagnosis_timestamp_seconds > 900
          )
          or (absent(raftscope_following{evidence!="live"}) unless on () instance:raftscope_missing)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ with $labels.instance }}raftscope on {{ . }} does not report{{ else }}No raftscope reports{{ end }}
          description: Incidents can go unnoticed. Check that it runs, and that it can read the server's data directory.

      # Only you know whether a timer should exist. Enable this rule if you run `doctor --live --format prometheus`.
      # - alert: RaftscopeTimerAbsent
      #   expr: absent(raftscope_following{evidence="live"})
      #   for: 15m
      #   labels:
      #     severity: critical
      #   annotations:
      #     summary: The timer that reads the cluster's health checks does not report

      - alert: RaftscopeBlind
        expr: max by (job, instance, cluster_id) (instance:raftscope_blind)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: raftscope on {{ $labels.instance }} cannot tell what is wrong
          description: >-
            Incidents can go unnoticed. Its log may be empty, its token may lack a policy, or a client or Consul may not
            answer. To see the reason, run its command without -q and --format prometheus.

      - alert: RaftscopeUnreadableEntries
        expr: max by (cluster_id) (raftscope_unreadable_entries - raftscope_enterprise_entries) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: raftscope cannot read {{ $value }} entries of the raft log
          description: What they did is unknown. If Nomad was upgraded, upgrade raftscope too. Otherwise run raftscope info.

      # `doctor --live` reads no log, so its answer always seems new.
      - alert: NomadLogStopped
        expr: min by (cluster_id) (raftscope_last_entry_age_seconds{evidence!="live"}) > 180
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
          raftscope_last_entry_age_seconds{evidence!="live"} > 300
          and on (cluster_id) min by (cluster_id) (raftscope_last_entry_age_seconds{evidence!="live"}) <= 180
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The raft log on {{ $labels.instance }} has not grown for {{ $value | humanizeDuration }}
          description: The log of another server still grows. This server is down or cut off, or its log cannot be read.

      - alert: RaftscopeIncidentsDropped
        expr: max by (cluster_id) (sum without (kind) (raftscope_dropped_objects{kind=~"incident|namespace"})) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} open incidents or namespaces of incidents have no series, and so no alert"
          description: Run raftscope doctor to see them, or raise --metrics-limit.
