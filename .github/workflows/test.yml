name: test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          save: true
      - name: Install system packages
        run: sudo env "PATH=$PATH" sh tests/tools.sh system
      - run: .ci/run

  # The suites with tests that mount file systems or create control groups.
  root:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - name: Test as root
        run: |
          for suite in fault_injection process_kill; do
            sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" make test IN=$suite NO_SKIPS=1
          done

  check:
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          cache: check
          save: true
      - run: cargo check --workspace --locked --all-targets
      # `--all-targets` leaves these out.
      - run: cargo check --workspace --locked --test '*' --bench '*'
