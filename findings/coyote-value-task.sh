#!/usr/bin/env bash
# Coyote's rewriter writes invalid code for a method that returns the ValueTask of another assembly's method, if the
# compiler optimizes. It passes the value to a check that takes a reference. Seen with Coyote 1.7.11 on .NET 10.0:
#   compiled: ok, rewritten: InvalidProgramException
set -euo pipefail
export COYOTE_CLI_TELEMETRY_OPTOUT=1 DOTNET_ROLL_FORWARD=Major
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
cat >App.csproj <<'PROJECT'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup><OutputType>Exe</OutputType><TargetFramework>net10.0</TargetFramework><ImplicitUsings>enable</ImplicitUsings><NuGetAudit>false</NuGetAudit></PropertyGroup>
  <ItemGroup><PackageReference Include="Microsoft.Coyote.Test" Version="1.7.11" /></ItemGroup>
</Project>
PROJECT
cat >Program.cs <<'PROGRAM'
try
{
    Console.WriteLine(Close(new MemoryStream()).IsCompleted ? "ok" : "pending");
}
catch (InvalidProgramException failure)
{
    Console.WriteLine(failure.GetType().Name);
}

static ValueTask Close(Stream stream) => stream.DisposeAsync();
PROGRAM
dotnet --version
dotnet build -c Release -o out --disable-build-servers
dotnet tool install Microsoft.Coyote.CLI --version 1.7.11 --tool-path tool
compiled=$(dotnet out/App.dll)
tool/coyote rewrite out/App.dll
said="compiled: $compiled, rewritten: $(dotnet out/App.dll)"
echo "$said"
[ "$said" = "compiled: ok, rewritten: InvalidProgramException" ]
