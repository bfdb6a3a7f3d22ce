name: Release

# Attaches the packages to a draft release of the tag. A maintainer publishes the draft.
on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  build:
    runs-on: ubuntu-latest
    # The Debian package needs the C library that it was built with, or a later one.
    container: rust:1.95-bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: apt-get update && apt-get install -y --no-install-recommends dpkg-dev rpm
      - run: cargo xtask packages
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: target/packages

  attach:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: packages
      - run: sha256sum ringwright* >SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag ringwright* SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
