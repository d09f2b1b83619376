# Runs one of the CI scripts on Debian, for the other workflows.
name: Script

on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    # The scripts install Debian's packages. The init process reaps the servers that tests kill.
    # Without privileges, the tests that need a full disk or network namespaces would be skipped.
    container:
      image: node:26-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v7
        with:
          # Upgrade tests build earlier releases.
          fetch-depth: 0
      - uses: actions/setup-go@v7
        with:
          go-version: stable
          cache: false
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-python@v7
        with:
          python-version: '3.15'
      # The scripts use it for what Debian lacks, such as MySQL and Helm.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      # The checkout belongs to another user than the container's.
      - run: git config --global --add safe.directory '*'
      - run: bash -c "$COMMAND"
        env:
          COMMAND: ${{ inputs.command }}
          CONTAINER_ENGINE: none
