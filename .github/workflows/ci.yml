name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
      # One for each `.python-version`. The last is the default.
      - uses: actions/setup-python@v6
        with:
          python-version: |
            3.11
            3.14
            3.15
      # Some suites mount disks and make network namespaces. Without root they are skipped.
      - run: sudo env "PATH=$PATH" .ci/run
