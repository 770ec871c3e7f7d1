name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    name: ${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        part: [sweeps, soaks, mutants, models, lint, races, fuzz, packages, freeze, upgrade, platforms, deploy, hosts, faults]
        include:
          # These make network namespaces.
          - { part: deploy, root: true }
          - { part: faults, root: true }
    env:
      PART: ${{ matrix.part }}
      PBFT_CHROMIUM: /usr/bin/google-chrome # Ubuntu has Chromium only as a snap
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the part upgrade builds the released commits
          persist-credentials: false
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
          dotnet-version: 10.0.x # for 1.0.0-rc.4
      - if: ${{ !matrix.root }}
        run: eng/nightly --long "$PART"
      - if: ${{ matrix.root }}
        run: sudo --preserve-env env PATH="$PATH" eng/nightly --long "$PART"
      - if: ${{ always() }}
        uses: actions/upload-artifact@v4
        with:
          name: nightly-${{ matrix.part }}
          path: artifacts/nightly

  # Not a part of eng/nightly, because it needs a container engine and the registries of the base images.
  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: eng/check-deploy image
