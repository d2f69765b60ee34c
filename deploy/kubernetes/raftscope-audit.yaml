# Audits the raft log of a Nomad server that runs in Kubernetes, once an hour: one CronJob for each server.
#
# It fits a StatefulSet `nomad-server` whose pods carry `statefulset.kubernetes.io/pod-name` and keep their data in the
# claim `data-nomad-server-0`. The audit runs on the server's node, so that a ReadWriteOnce claim can be mounted twice,
# and mounts it read-only. For the other servers, write their number in place of 0 in the three places marked `server`.
#
# A Job fails (exit code 1) while a count is wrong; its log names the job, the entry and the repair.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: raftscope-audit-0 # server
  labels:
    app.kubernetes.io/name: raftscope
    app.kubernetes.io/component: audit
spec:
  schedule: "17 * * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 600
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      # A second run would find the same: what failed is the cluster's history, not the pod.
      backoffLimit: 0
      activeDeadlineSeconds: 900
      template:
        metadata:
          labels:
            app.kubernetes.io/name: raftscope
            app.kubernetes.io/component: audit
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels:
                      statefulset.kubernetes.io/pod-name: nomad-server-0 # server
          securityContext:
            # Only root keeps an added capability.
            runAsUser: 0
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: audit
              image: raftscope:0.11.0
              args: ["audit", "--quiet", "--allow-incomplete", "/data/server/raft"]
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: ["ALL"]
                  # To read the data of a server that runs as another user; the mount keeps it read-only.
                  # The baseline Pod Security Standard allows this capability, unlike DAC_READ_SEARCH.
                  add: ["DAC_OVERRIDE"]
              resources:
                requests:
                  cpu: 200m
                  memory: 128Mi
                limits:
                  memory: 512Mi
              volumeMounts:
                - name: data
                  mountPath: /data
                  readOnly: true
          volumes:
            - name: data
              persistentVolumeClaim:
                claimName: data-nomad-server-0 # server
                readOnly: true
