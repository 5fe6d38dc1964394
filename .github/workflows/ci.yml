# Runs .ci/run, which installs Debian's packages and so needs Debian, root and micromamba.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 100
    container:
      # This is the oldest supported Node.js.
      image: node:26-bookworm
      # The tests create namespaces and mount file systems.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          # The tests build earlier releases from their commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Let root use the runner's checkout
        run: git config --system --add safe.directory '*'
      - run: .ci/run
