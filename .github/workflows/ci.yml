# Only calls the project's own scripts, so that you can run the same checks on your machine.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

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
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm ci
      - run: npm test

  # Not inside a container, so that it has Docker and the real base images.
  containers:
    needs: quick
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm ci
      - run: npm run test:containers
        env:
          LONG_TESTS: '1'

  # The way to the package, and the first program, as docs/tutorials/install.md has them.
  platforms:
    strategy:
      fail-fast: false
      matrix:
        os: [windows-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm ci
      - run: npm run release
      - run: node .ci/first-program.js

  full:
    needs: quick
    uses: ./.github/workflows/script.yml
    with:
      command: .ci/run all

  workflows:
    uses: ./.github/workflows/script.yml
    with:
      command: .ci/release workflows
