# Audits the log each night, on a runner that is a Nomad server. The ledger is cached, so each fault fails only once.
# The runner's user needs raftscope on its PATH, and read access to Nomad's data directory.
# Build raftscope on another machine, so that the build does not compete with Nomad.
# Any job that can restore this cache can read the cluster's history, so schedule the audit on a protected branch.
nomad-audit:
  tags: [nomad-server]
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  variables:
    NOMAD_DATA: /opt/nomad/data
  script:
    - raftscope info "$NOMAD_DATA/server/raft"
    - sh docs/ci/audit.sh "$NOMAD_DATA/server/raft" reports --fail-on new
  allow_failure:
    exit_codes: [3]
  artifacts:
    when: always
    paths: [reports]
    exclude: [reports/ledger.*, reports/.raftscope-*] # a failed run can leave copies of the ledger
    reports:
      junit: reports/audit.xml
  cache:
    key: nomad-audit
    when: always # a failed job must save the ledger too
    paths: [reports/ledger.db]
