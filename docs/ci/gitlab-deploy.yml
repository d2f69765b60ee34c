# Deploys a job, and fails with the reason if it does not work. The runner needs `nomad`, `jq`, and ~/.cargo/bin on its PATH.
# Set NOMAD_ADDR, NOMAD_TOKEN, GATE_TOKEN and RAFTSCOPE_GIT_URL in the project's CI/CD variables.
# GATE_TOKEN is a token with wait.policy.hcl. If the job has checks in Consul, also set CONSUL_HTTP_ADDR and CONSUL_HTTP_TOKEN.
deploy:
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH && $CI_PIPELINE_SOURCE == "push"
  # A second deploy would replace the version that the gate waits for, and so fail it.
  resource_group: deploy-pay
  script:
    - cargo install --locked --git "$RAFTSCOPE_GIT_URL" raftscope
    # The job can hold secrets, so it stays out of files and of the log.
    - job=$(nomad job run -output pay.nomad.hcl)
    # As in `nomad job run`, the job file overrides both variables, and "global" means the agent's region.
    - NOMAD_REGION=$(printf %s "$job" | jq -r '.Job.Region // env.NOMAD_REGION // "" | select(. != "global")')
    - NOMAD_NAMESPACE=$(printf %s "$job" | jq -r '.Job.Namespace // env.NOMAD_NAMESPACE // ""')
    - export NOMAD_REGION NOMAD_NAMESPACE
    # Nomad's answer tells the gate which version this run has submitted.
    - printf %s "$job" | nomad operator api -X POST /v1/jobs | tee submission.json
    - NOMAD_TOKEN="$GATE_TOKEN" raftscope doctor --live --wait 10m --submitted submission.json -- "${NOMAD_NAMESPACE:-default}/pay"
