name: soak

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The seed. The default is the date.

permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 330
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - name: Run the campaigns as root
        env:
          GIVEN_SEED: ${{ inputs.seed }}
        run: |
          sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" \
            make soak DURATION=600 NO_SKIPS=1 ${GIVEN_SEED:+"SEED=$GIVEN_SEED"}
