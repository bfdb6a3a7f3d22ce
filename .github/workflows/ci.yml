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
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: rustup component add clippy rustfmt
      - run: .ci/run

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
      - run: cargo +1.95 run --locked
      - run: cargo +1.95 test --locked --no-fail-fast
      - run: cargo +1.95 run --locked -p ringwright-demo -- --fast
      - run: cargo +1.95 build --locked -p ringwright-lab -p ringwright-benches
