# Deploys a job, and fails with the reason if it does not work.
name: deploy
on:
  push:
    branches: [main]
# A second deploy would replace the version that the gate waits for, and so fail it.
concurrency: deploy-pay
permissions:
  contents: read
jobs:
  deploy:
    runs-on: ubuntu-latest
    env:
      NOMAD_ADDR: ${{ vars.NOMAD_ADDR }}
    steps:
      - uses: actions/checkout@v4
      - uses: hashicorp/setup-nomad@v1.0.0
      - name: Restore raftscope from the cache
        id: cache
        uses: actions/cache/restore@v4
        with:
          path: ~/.cargo/bin/raftscope
          key: raftscope-${{ runner.os }}-${{ runner.arch }}-${{ vars.RAFTSCOPE_COMMIT }}
      - name: Install raftscope
        if: steps.cache.outputs.cache-hit != 'true'
        run: cargo install --locked --git "$RAFTSCOPE_GIT_URL" raftscope --rev "${RAFTSCOPE_COMMIT:?}"
        env:
          RAFTSCOPE_GIT_URL: ${{ vars.RAFTSCOPE_GIT_URL }} # set this repository variable
          RAFTSCOPE_COMMIT: ${{ vars.RAFTSCOPE_COMMIT }} # set this one to the hash of the commit to install
      # Saving the build here keeps it even if the deploy fails.
      - name: Save raftscope in the cache
        if: steps.cache.outputs.cache-hit != 'true'
        uses: actions/cache/save@v4
        with:
          path: ~/.cargo/bin/raftscope
          key: ${{ steps.cache.outputs.cache-primary-key }}
      # If the job has checks in Consul, also set CONSUL_HTTP_ADDR and CONSUL_HTTP_TOKEN.
      - name: Submit the job, and wait until it works
        run: |
          # The job can hold secrets, so it stays out of files and of the log.
          job=$(nomad job run -output pay.nomad.hcl)
          # As in `nomad job run`, the job file overrides both variables, and "global" means the agent's region.
          NOMAD_REGION=$(printf %s "$job" | jq -r '.Job.Region // env.NOMAD_REGION // "" | select(. != "global")')
          NOMAD_NAMESPACE=$(printf %s "$job" | jq -r '.Job.Namespace // env.NOMAD_NAMESPACE // ""')
          export NOMAD_REGION NOMAD_NAMESPACE
          # Nomad's answer tells the gate which version this run has submitted.
          printf %s "$job" | nomad operator api -X POST /v1/jobs | tee submission.json
          NOMAD_TOKEN="$GATE_TOKEN" raftscope doctor --live --wait 10m --submitted submission.json -- "${NOMAD_NAMESPACE:-default}/pay"
        env:
          NOMAD_TOKEN: ${{ secrets.NOMAD_TOKEN }}
          GATE_TOKEN: ${{ secrets.GATE_TOKEN }} # a token with wait.policy.hcl
