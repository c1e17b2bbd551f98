# The long tests. The area `seeds` draws a new seed each time, and prints it.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        area:
          - replication
          - moves
          - operations
          - deployments
          - production
          - adapter
          - kafka
          - destination
          - stores
          - faults
          - heavy
          - seeds
          - world
          - mutants
          - sweep
          - installs
          - peers
          - compiled
          - browser
          - deploy
    # The same machine as for the gate in checks.yml, with Go for the clients that keep running.
    container:
      image: node:26-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-go@v5
        with:
          go-version-file: test/servers/pulsar/running/go.mod
          cache: false
      # One test of the destination installs PostgreSQL 17 with it.
      - uses: mamba-org/setup-micromamba@v2
        if: matrix.area == 'destination'
        with:
          init-shell: none
      - run: npm ci
      - run: npm run test:long -- ${{ matrix.area }}
