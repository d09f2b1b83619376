# Advisories appear without any change of ours, so this runs every week and before a release.
name: Advisories

on:
  schedule:
    - cron: '17 4 * * 1'
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  audit:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # Development dependencies count too, because the package has some of them built in.
      - run: npm audit --audit-level=moderate
