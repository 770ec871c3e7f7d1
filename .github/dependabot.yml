# Proposes updates each week. A release must be a week old, so that a broken or hijacked one is usually withdrawn first.
# Security updates do not wait.
version: 2
updates:
  - package-ecosystem: nuget
    directories: [/, /apphost, /templates/pbft]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups:
      # Orleans' generator writes code into users' grains, so only a minor release of ours may update it.
      orleans: { patterns: ["Microsoft.Orleans.*"] }
      opentelemetry: { patterns: ["OpenTelemetry*"] }
      # A release may write only what the previous release can read (docs/reference/compatibility.md).
      rocksdb: { patterns: [RocksDB] }
      others: { patterns: ["*"], update-types: [minor, patch] }
    ignore: # these move together with the target framework
      - { dependency-name: "Microsoft.AspNetCore.*", update-types: ["version-update:semver-major"] }
      - { dependency-name: "Microsoft.Extensions.*", update-types: ["version-update:semver-major"] }
      - { dependency-name: "*EntityFrameworkCore*", update-types: ["version-update:semver-major"] }
      - { dependency-name: FSharp.Core, update-types: ["version-update:semver-major"] }

  - package-ecosystem: npm
    directories:
      - /spec
      - /src/OrleansPbft.TypeScript
      - /tests/OrleansPbft.EndToEnd/otlp-receiver
      - /tests/OrleansPbft.ReplicatedGrains.Tests/GeneratedClients/typescript-client
      - /tests/OrleansPbft.ReplicatedGrains.Tests/Server/HttpApi/oidc-provider
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups:
      npm: { patterns: ["*"], update-types: [minor, patch] }
    ignore: # see heldBack in their package.json
      - { dependency-name: "@types/node", update-types: ["version-update:semver-major"] }
      - { dependency-name: "@opentelemetry/otlp-transformer" }

  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups:
      actions: { patterns: ["*"] }

  - package-ecosystem: docker-compose
    directory: /deploy/compose
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
