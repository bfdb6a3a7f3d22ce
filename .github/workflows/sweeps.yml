name: Sweeps

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  sweep:
    strategy:
      fail-fast: false
      matrix:
        jobs: [busy --shard 1/4, busy --shard 2/4, busy --shard 3/4, busy --shard 4/4, upgrade soak campaigns]
    runs-on: ubuntu-latest
    container:
      image: rust:1.95-bookworm
      options: --privileged --init
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - uses: Swatinem/rust-cache@v2
      - run: .ci/install long
      - run: rm -rf target/long && cargo xtask long ${{ matrix.jobs }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: long-${{ strategy.job-index }}
          path: target/long

  advisories:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          command: check advisories bans licenses sources
