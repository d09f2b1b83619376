# Only calls the project's own scripts, so that you can run the same checks on your machine.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  quick:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - run: npm ci
      - run: npm test

  # Not inside a container, so that it has Docker and the real base images.
  containers:
    needs: quick
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - run: npm ci
      - run: npm run test:containers
        env:
          LONG_TESTS: '1'

  full:
    needs: quick
    runs-on: ubuntu-latest
    timeout-minutes: 120
    # The script installs Debian's packages. The init process reaps the servers that tests kill.
    container:
      image: node:24-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v4
        with:
          # Upgrade tests build earlier releases.
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false
      # The checkout belongs to another user than the container's.
      - run: git config --global --add safe.directory '*'
      - run: .ci/run
        env:
          CONTAINER_ENGINE: none
