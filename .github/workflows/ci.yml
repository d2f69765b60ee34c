name: ci

on:
  push:
    branches: [main]
  pull_request:
  # The weekly run and a run that is started by hand take no samples.
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    env:
      OPTION: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && '--full' || '' }}
    steps:
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
      # .ci/api knows the rustdoc JSON of this release; raise both together.
      - run: rustup toolchain install 1.95.0 --profile minimal -c clippy -c rustfmt && rustup default 1.95.0
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cargo/registry
            target/ci
            target/oldest-rust
          key: build-${{ hashFiles('Cargo.lock', 'Cargo.toml', '.cargo/config.toml', '.ci/profile.toml', '.github/workflows/ci.yml') }}
      # Some tests drop root's right to enter any folder, and must still reach the checkout.
      - run: chmod o+x "$HOME"
      # Nomad's clients need root. Not every sudo keeps the environment, so each variable is passed by name.
      - run: >
          sudo env "PATH=$PATH" "CARGO_HOME=$HOME/.cargo" "RUSTUP_HOME=$HOME/.rustup" "GITHUB_ACTIONS=$GITHUB_ACTIONS"
          .ci/run ${OPTION:+"$OPTION"}
      # The cache is saved by the runner's own user.
      - run: sudo chown -R "$USER" "$HOME/.cargo" target/ci target/oldest-rust
