#!/usr/bin/env bash
# A theory with SkipTestWithoutData and no data is shown as [SKIP], but xUnit's own runner counts it as failed, and ends
# with the exit code 1. Seen with xunit.v3 4.0.3:
#   Total: 1, Errors: 0, Failed: 1, Skipped: 0
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
cat >App.csproj <<'PROJECT'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup><OutputType>Exe</OutputType><TargetFramework>net10.0</TargetFramework><NuGetAudit>false</NuGetAudit></PropertyGroup>
  <ItemGroup><PackageReference Include="xunit.v3.mtp-off" Version="[4.0.3]" /></ItemGroup>
</Project>
PROJECT
cat >Tests.cs <<'PROGRAM'
using Xunit;

public class Tests
{
    public static TheoryData<int> Nothing => [];

    [Theory(SkipTestWithoutData = true), MemberData(nameof(Nothing))]
    public void Has_no_data(int number) => Assert.Equal(0, number);
}
PROGRAM
status=0
said=$(dotnet run -- -noColor) || status=$?
echo "$said"
[[ $status = 1 && $said == *"[SKIP]"*"Total: 1, Errors: 0, Failed: 1, Skipped: 0"* ]]
