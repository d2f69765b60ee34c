# Audits the cluster's counts each night. Findings appear under "Code scanning", and close when they are gone.
name: nomad audit
on:
  schedule:
    - cron: "17 4 * * *"
  workflow_dispatch:
permissions:
  actions: read # upload-sarif needs this in a private repository
  contents: read
  security-events: write
jobs:
  audit:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - name: Reuse the last build of raftscope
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
      # The build is saved before the audit, because a finding fails the job.
      - name: Save the build
        if: steps.cache.outputs.cache-hit != 'true'
        uses: actions/cache/save@v4
        with:
          path: ~/.cargo/bin/raftscope
          key: ${{ steps.cache.outputs.cache-primary-key }}
      # To accept the counts that are wrong today, add `--baseline FILE` to both commands.
      - name: Audit the cluster
        run: |
          raftscope audit --live --exit-zero --format sarif > audit.sarif
          raftscope audit --live
        env:
          NOMAD_ADDR: ${{ vars.NOMAD_ADDR }}
          NOMAD_TOKEN: ${{ secrets.AUDIT_TOKEN }} # a token with audit.policy.hcl
      - name: Show the findings
        if: always()
        uses: github/codeql-action/upload-sarif@v4
        with:
          sarif_file: audit.sarif
          category: nomad
