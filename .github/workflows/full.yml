name: full

on:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  run:
    strategy:
      fail-fast: false
      matrix:
        part: [lints, laws, doctor, ledger, rest, servers, judges]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/run
        with:
          part: ${{ matrix.part }}

  macos:
    runs-on: macos-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: cargo build --locked --workspace
      - name: Run both programs
        # With the shell named, a command that fails in a pipe fails the step.
        shell: bash
        run: |
          target/debug/raftscope audit --exit-zero fixtures/horizontal_hey | grep 'Running is -18'
          target/debug/nomad-restart --version

  dependencies:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: cargo install --locked cargo-deny
      - run: cargo deny --locked --workspace check
