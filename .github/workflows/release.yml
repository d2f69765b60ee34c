name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  programs:
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, target: x86_64-unknown-linux-musl }
          - { runner: ubuntu-24.04-arm, target: aarch64-unknown-linux-musl }
          - { runner: macos-latest, target: aarch64-apple-darwin }
          - { runner: macos-latest, target: x86_64-apple-darwin }
    runs-on: ${{ matrix.runner }}
    env:
      TARGET: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@v4
      - if: runner.os == 'Linux'
        run: sudo apt-get update && sudo apt-get install -y musl-tools
      - run: rustup target add "$TARGET"
      - run: cargo build --release --locked --workspace --target "$TARGET"
      - run: tar -czf "raftscope-$GITHUB_REF_NAME-$TARGET.tar.gz" LICENSE README.md -C "target/$TARGET/release" raftscope nomad-restart
      - name: Run the programs of the archive
        # With the shell named, a command that fails in a pipe fails the step.
        shell: bash
        run: |
          # The macOS runner has an Arm processor, and can run an x86-64 program only if it has Rosetta.
          if [ "$TARGET" = x86_64-apple-darwin ] && ! arch -x86_64 /usr/bin/true; then
            echo "::warning::The programs for $TARGET were not run, because this runner cannot run them."
            exit 0
          fi
          tar -xzf "raftscope-$GITHUB_REF_NAME-$TARGET.tar.gz" -C "$RUNNER_TEMP"
          "$RUNNER_TEMP/raftscope" audit --exit-zero fixtures/horizontal_hey | grep 'Running is -18'
          "$RUNNER_TEMP/nomad-restart" --version
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.target }}
          path: raftscope-*.tar.gz

  debian:
    runs-on: ubuntu-24.04
    # The package needs the C library that it was built with, or a newer one. An image outlasts a hosted runner.
    container: ubuntu:22.04
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends build-essential ca-certificates curl git
      - run: |
          curl --proto '=https' --tlsv1.2 -sSf https://sh.rustup.rs | sh -s -- -y --profile minimal
          echo "$HOME/.cargo/bin" >> "$GITHUB_PATH"
      - uses: actions/checkout@v4
      - run: cargo install --locked cargo-deb cargo-cyclonedx
      - run: .ci/deb
      - name: Run the programs of the package
        shell: bash
        run: |
          dpkg --install target/debian/*.deb
          /usr/bin/raftscope audit --exit-zero fixtures/horizontal_hey | grep 'Running is -18'
          /usr/bin/nomad-restart --version
      - run: cargo cyclonedx --format json --spec-version 1.5
      - run: mkdir dist && cp target/debian/*.deb raftscope.cdx.json nomad-restart/nomad-restart.cdx.json dist
      - uses: actions/upload-artifact@v4
        with:
          name: debian
          path: dist

  install:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: .ci/install

  draft:
    needs: [programs, debian, install]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          merge-multiple: true
      - run: sha256sum raftscope* nomad-restart* > SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." ./*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
