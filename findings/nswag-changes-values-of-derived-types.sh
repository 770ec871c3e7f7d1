#!/usr/bin/env bash
# NSwag's default C# classes read a type with a discriminator through a JObject. That rounds a decimal to 15 digits, and
# moves a time into the machine's zone. The same members of a plain class keep their values. Seen with NSwag 14.8.0:
#   plain: 1234567890.1234567 02:00:00, derived: 1234567890.12346 00:00:00
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
members='{"type":"object","properties":{"rate":{"type":"number","format":"decimal"},"at":{"type":"string","format":"date-time"}}}'
cat >api.json <<DOCUMENT
{"openapi":"3.1.1","info":{"title":"Api","version":"1"},"paths":{},"components":{"schemas":{
  "Plain":$members,
  "Payment":{"type":"object","properties":{"kind":{"type":"string"}},
    "discriminator":{"propertyName":"kind","mapping":{"card":"#/components/schemas/Card"}}},
  "Card":{"allOf":[{"\$ref":"#/components/schemas/Payment"},$members]}}}}
DOCUMENT
cat >App.csproj <<'PROJECT'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup><OutputType>Exe</OutputType><TargetFramework>net10.0</TargetFramework><InvariantGlobalization>true</InvariantGlobalization><NuGetAudit>false</NuGetAudit></PropertyGroup>
  <ItemGroup><PackageReference Include="Newtonsoft.Json" Version="13.0.4" /></ItemGroup>
</Project>
PROJECT
cat >Program.cs <<'PROGRAM'
using Newtonsoft.Json;

var json = """{"kind":"card","rate":1234567890.1234567,"at":"2030-01-02T03:04:05+02:00"}""";
var plain = JsonConvert.DeserializeObject<Api.Plain>(json);
var card = (Api.Card)JsonConvert.DeserializeObject<Api.Payment>(json);
System.Console.WriteLine($"plain: {plain.Rate} {plain.At.Offset}, derived: {card.Rate} {card.At.Offset}");
PROGRAM
dotnet tool install NSwag.ConsoleCore --version 14.8.0 --tool-path .tools >/dev/null
.tools/nswag openapi2csclient /Input:api.json /Output:Api.cs /Namespace:Api >/dev/null
said=$(TZ=UTC dotnet run)
echo "$said"
[ "$said" = "plain: 1234567890.1234567 02:00:00, derived: 1234567890.12346 00:00:00" ]
