# Audits the cluster's counts each night. The runner needs ~/.cargo/bin on its PATH.
# Set NOMAD_ADDR, AUDIT_TOKEN and RAFTSCOPE_GIT_URL in the project's CI/CD variables.
# AUDIT_TOKEN is a token with audit.policy.hcl.
nomad-audit:
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  script:
    - cargo install --locked --git "$RAFTSCOPE_GIT_URL" raftscope
    # To accept the counts that are wrong today, add `--baseline FILE` to both commands.
    - NOMAD_TOKEN="$AUDIT_TOKEN" raftscope audit --live --exit-zero --format junit > audit.xml
    - NOMAD_TOKEN="$AUDIT_TOKEN" raftscope audit --live
  allow_failure:
    exit_codes: [3]
  artifacts:
    when: always
    reports:
      junit: audit.xml
