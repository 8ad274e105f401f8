name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      # Debian 12 as root, which .ci/install-engines needs.
      image: node:20-bookworm
      # --init reaps the processes that tests kill. The cluster tests create network namespaces. Engines keep their data in /dev/shm.
      options: --init --privileged --shm-size 4g
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests of upgrades build the released commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          generate-run-shell: false
      # The runner's user owns the checkout, and git refuses it for root otherwise.
      - run: git config --system safe.directory '*'
      - run: .ci/run

  # The gate runs on the oldest supported version of Node.
  current-lts:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: lts/*
      - run: npm ci
      - run: npm run check
      - run: npm test
