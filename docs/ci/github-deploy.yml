# Deploys a job, and fails with the reason if it does not work.
name: deploy
on:
  push:
    branches: [main]
# A second deploy would cancel the deployment that the gate waits for.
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
      - name: Install raftscope
        run: cargo install --locked --git "$RAFTSCOPE_GIT_URL" raftscope
        env:
          RAFTSCOPE_GIT_URL: ${{ vars.RAFTSCOPE_GIT_URL }} # set this repository variable
      - name: Submit the job
        run: nomad job run -detach pay.nomad.hcl
        env:
          NOMAD_TOKEN: ${{ secrets.NOMAD_TOKEN }}
      - name: Wait until it works
        run: sh docs/ci/gate.sh prod/pay 600
        env:
          NOMAD_TOKEN: ${{ secrets.GATE_TOKEN }} # a token with gate.policy.hcl
