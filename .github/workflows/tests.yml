name: tests

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: tests-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  tests:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: [lint, tests]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      Lint: ${{ matrix.part == 'lint' }} # this job has the time to analyze tests and benchmarks too
      PBFT_CHROMIUM: /usr/bin/google-chrome # Ubuntu has Chromium only as a snap
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # eng/lint-new compares with a release
          persist-credentials: false
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: .ci/run ${{ matrix.part }}

  # The README's commands in each system's own shell. Tests that need Linux or a missing program are skipped.
  platforms:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: windows, runner: windows-2025, programs: node npm }
          - { name: macos, runner: macos-15, programs: bash icu node npm openssl tzdata }
          - { name: arm, runner: ubuntu-24.04-arm, programs: bash icu node npm openssl tzdata }
          - { name: alpine, runner: ubuntu-24.04, image: "mcr.microsoft.com/dotnet/sdk:11.0-alpine", programs: bash icu tzdata }
    runs-on: ${{ matrix.runner }}
    container:
      image: ${{ matrix.image }} # without an image, the job runs on the runner itself
      options: --init # reaps the processes that `cluster start` detaches
    timeout-minutes: 90
    env:
      PBFT_REQUIRE: ${{ matrix.programs }}
    steps:
      - if: ${{ matrix.image }}
        run: apk add --no-cache bash && git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - if: ${{ !matrix.image }}
        uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - run: dotnet test
      - if: ${{ !cancelled() }}
        run: dotnet test -m:1 -p:Category=Long
      - if: ${{ !cancelled() }}
        run: dotnet pack -o ../packages
      - if: ${{ !cancelled() }}
        run: |
          cd ../packages
          dotnet new install OrleansPbft.Templates.*.nupkg
          dotnet new pbft -o ../Bank --packages "$PWD"
          cd ../Bank
          dotnet test
      - if: ${{ !cancelled() }}
        run: eng/try-readme
        shell: bash
