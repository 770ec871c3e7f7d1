#!/usr/bin/env bash
# Kiota generates a long? for the schema {"type":["integer","string"],"format":"int64"}, but its JSON reader returns null
# for the string form, without an error. Seen with Microsoft.Kiota.Serialization.Json 2.2.0:
#   by default: null, with AllowReadingFromString: 9007199254740993
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
cat >App.csproj <<'PROJECT'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup><OutputType>Exe</OutputType><TargetFramework>net10.0</TargetFramework><ImplicitUsings>enable</ImplicitUsings><NuGetAudit>false</NuGetAudit></PropertyGroup>
  <ItemGroup><PackageReference Include="Microsoft.Kiota.Serialization.Json" Version="2.2.0" /></ItemGroup>
</Project>
PROJECT
cat >Program.cs <<'PROGRAM'
using System.Text.Json;
using Microsoft.Kiota.Serialization.Json;

var quoted = JsonElement.Parse("\"9007199254740993\"");
Console.WriteLine($"by default: {Read(new(quoted))}, with AllowReadingFromString: {Read(new(quoted, new(new(JsonSerializerDefaults.Web))))}");

static string Read(JsonParseNode node) => node.GetLongValue()?.ToString() ?? "null";
PROGRAM
said=$(dotnet run)
echo "$said"
[ "$said" = "by default: null, with AllowReadingFromString: 9007199254740993" ]
