# Publishes the documentation site. To turn that on, choose "GitHub Actions" as the source of Pages in the repository's
# settings, and set the repository variable PUBLISH_SITE to true. Pull requests check the site in tests.yml.
name: site

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: site

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - run: dotnet run --project docs/site -- --no-serve
      - uses: actions/upload-pages-artifact@v4
        with:
          path: artifacts/site/html

  # It runs none of the repository's code, because it may write to Pages.
  publish:
    if: ${{ vars.PUBLISH_SITE == 'true' }}
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      id-token: write
      pages: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v4
