name: run
description: Runs .ci/run as root, with a cache of the build.

inputs:
  part:
    description: The part of --full to run. Without it, the action runs the checks of every change.
    default: ""

runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v2
    # .ci/api knows the rustdoc JSON of this release; raise both together.
    - run: rustup toolchain install 1.95.0 --profile minimal -c clippy -c rustfmt && rustup default 1.95.0
      shell: bash
    - uses: actions/cache@v4
      with:
        path: |
          ~/.cargo/registry
          target/debug
          target/ci
          target/oldest-rust
        key: build-${{ inputs.part }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', '.cargo/config.toml', '.ci/profile.toml', '.github/actions/run/action.yml') }}
    # Some tests drop root's right to enter any folder, and must still reach the checkout.
    - run: chmod o+x "$HOME"
      shell: bash
    # Nomad's clients need root. Not every sudo keeps the environment, so each variable is passed by name.
    - run: >
        sudo env "PATH=$PATH" "CARGO_HOME=$HOME/.cargo" "RUSTUP_HOME=$HOME/.rustup" "GITHUB_ACTIONS=$GITHUB_ACTIONS"
        .ci/run ${PART:+--full "$PART"}
      shell: bash
      env:
        PART: ${{ inputs.part }}
    # The cache is saved by the runner's own user.
    - run: sudo chown -R "$USER" "$HOME/.cargo" target
      shell: bash
