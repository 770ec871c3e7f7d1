# A tag such as v1.2.3 makes the packages, if Directory.Build.props has that version. They go to nuget.org only if the
# environment `nuget` has the secret NUGET_API_KEY. Give it required reviewers, and allow only tags to use it.
name: packages

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  tests:
    uses: ./.github/workflows/tests.yml

  audit:
    uses: ./.github/workflows/audit.yml

  pack:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - name: The tag names the version
        run: test "$GITHUB_REF_NAME" = "v$(dotnet msbuild client -getProperty:Version)"
      - run: dotnet pack -o artifacts/packages -p:AllPlatforms=true
      - name: No download of the console has more than 36 MB
        run: test -z "$(find artifacts/packages -name 'OrleansPbft.Console.*' -size +36000000c)"
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: artifacts/packages/*.nupkg
          if-no-files-found: error

  # It runs none of the repository's code, because it has the key.
  publish:
    needs: [tests, audit, pack]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: nuget
    permissions: {}
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: packages
      - uses: actions/setup-dotnet@v5
        with:
          dotnet-version: 11.0.x
      - name: Push to nuget.org
        env:
          NUGET_API_KEY: ${{ secrets.NUGET_API_KEY }}
        run: |
          if [ -z "$NUGET_API_KEY" ]; then
            echo "::notice::Nothing was published, because the secret NUGET_API_KEY is not set."
            exit 0
          fi
          # The console's platforms go first, because OrleansPbft.Console cannot be installed without them.
          for package in OrleansPbft.Console.[a-z]*.nupkg *.nupkg; do
            dotnet nuget push "$package" --source https://api.nuget.org/v3/index.json --api-key "$NUGET_API_KEY" --skip-duplicate
          done
