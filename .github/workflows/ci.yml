name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  gate:
    # The tests expect the corosync and Pacemaker of Debian 12, and make namespaces.
    runs-on: ubuntu-latest
    container:
      image: rust:1.95-bookworm
      options: --privileged --init
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - run: rustup component add clippy rustfmt
      - run: git config --global --add safe.directory "$PWD"
      - uses: Swatinem/rust-cache@v2
      - run: .ci/run

  wide:
    runs-on: ubuntu-latest
    container:
      image: rust:1.95-bookworm
      options: --init
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - run: rustup component add clippy rustfmt
      - run: git config --global --add safe.directory "$PWD"
      - uses: Swatinem/rust-cache@v2
      - run: .ci/wide

  laptop:
    # What a new user does first. The daemon and the tests on real hosts need Linux.
    strategy:
      fail-fast: false
      matrix:
        system: [macos-latest, windows-latest]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install 1.95 --profile minimal --no-self-update
      - uses: Swatinem/rust-cache@v2
      - run: cargo +1.95 run --locked
      - run: cargo +1.95 test --locked --no-fail-fast
      - run: >-
          cargo +1.95 test --locked --no-fail-fast
          -p ringwright-replica -p ringwright-replication-sims -p ringwright-unify
      - run: cargo +1.95 build --locked -p ringwright-explain -p ringwright-benches

  packages:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - run: rustup default 1.95 && rustup component add clippy rustfmt
      - uses: Swatinem/rust-cache@v2
      - run: cargo publish --workspace --locked --dry-run

  advisories:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          command: check advisories bans licenses sources

  semver:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - id: release
        run: echo "tag=$(git tag --list 'v*' --merged HEAD --sort=-version:refname | head -n 1)" >>"$GITHUB_OUTPUT"
      # Before the first release, there is nothing to compare with.
      - if: steps.release.outputs.tag != ''
        uses: obi1kenobi/cargo-semver-checks-action@v2
        with:
          package: ringwright, ringwright-node, ringwright-turmoil
          baseline-rev: ${{ steps.release.outputs.tag }}
