# This workflow passes actionlint, but has never run on GitHub. See docs/develop/SEARCHING.md.
name: tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "23 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 330
    container:
      image: debian:12
      # The tests make namespaces, loop devices and FUSE mounts, and keep most nodes in memory.
      options: --privileged --init --shm-size 10g --volume /dev/fuse:/dev/fuse
    env:
      # With CI=true, a test fails if it lacks the data of $SHARED, which is not in the repository.
      CI: "false"
      NIGHTLY: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
    steps:
      - run: |
          apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
          git config --system safe.directory '*'
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build earlier releases
          persist-credentials: false
      - run: .ci/install-gcc
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: .ci/run
        if: env.NIGHTLY == 'false'
      - uses: actions/cache/restore@v5
        if: env.NIGHTLY == 'true'
        with:
          path: build/fuzz/corpus
          key: corpus-${{ github.run_id }}
          restore-keys: corpus-
      - run: make nightly MINUTES=240
        if: env.NIGHTLY == 'true'
      - uses: actions/cache/save@v5
        if: always() && env.NIGHTLY == 'true'
        with:
          path: build/fuzz/corpus
          key: corpus-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          name: failures
          path: |
            build/nightly
            build/soak
            build/fuzz/*-*
            build/nemesis
            build/power
            build/mistakes
