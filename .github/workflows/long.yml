name: Long checks

on:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  parts:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        check: ["mutants --", "sim -- --crash-states", "sim -- --drop-syncs", "test:full --"]
        part:
          [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm run ${{ matrix.check }} --part ${{ matrix.part }}/24

  conformance:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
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
      - run: sudo apt-get update && sudo apt-get install --yes --no-install-recommends wine wine64
      - run: sudo env "PATH=$PATH" npm run conformance -- --long
