#!/usr/bin/env bash
# A configuration that is added to another one with AddConfiguration loses its empty values. The key is still listed, but
# its value is null, or that of an earlier source. So an empty value cannot override a default. Seen with .NET 10.0:
#   directly: '', chained: 'default'
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
cat >App.csproj <<'PROJECT'
<Project Sdk="Microsoft.NET.Sdk.Web">
  <PropertyGroup><TargetFramework>net10.0</TargetFramework><ImplicitUsings>enable</ImplicitUsings><NuGetAudit>false</NuGetAudit></PropertyGroup>
</Project>
PROJECT
cat >Program.cs <<'PROGRAM'
var empty = new ConfigurationBuilder().AddInMemoryCollection([new("Key", "")]).Build();
var directly = Defaults().AddInMemoryCollection(empty.AsEnumerable()).Build();
var chained = Defaults().AddConfiguration(empty).Build();
Console.WriteLine($"directly: '{directly["Key"]}', chained: '{chained["Key"]}'");

static IConfigurationBuilder Defaults() => new ConfigurationBuilder().AddInMemoryCollection([new("Key", "default")]);
PROGRAM
dotnet --version
said=$(dotnet run)
echo "$said"
[ "$said" = "directly: '', chained: 'default'" ]
