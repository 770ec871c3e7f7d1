#!/usr/bin/env bash
# ASP.NET Core's analyzer (SDK 10.0) warns ASP0005 if a route handler only calls a method that has [Authorize], even if
# that is a method of an Orleans grain's interface, whose attribute is not meant for the route. A handler that does the
# same in two statements gets no warning. Seen with SDK 10.0.401:
#   warning ASP0005: 'AuthorizeAttribute' should be placed directly on the route handler lambda to be effective
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
cat >App.csproj <<'PROJECT'
<Project Sdk="Microsoft.NET.Sdk.Web">
  <PropertyGroup><TargetFramework>net10.0</TargetFramework><ImplicitUsings>enable</ImplicitUsings><NuGetAudit>false</NuGetAudit></PropertyGroup>
  <ItemGroup><PackageReference Include="Microsoft.Orleans.Core.Abstractions" Version="10.4.2" /></ItemGroup>
</Project>
PROJECT
cat >Program.cs <<'PROGRAM'
using Microsoft.AspNetCore.Authorization;
var app = WebApplication.Create();
app.MapPost("/one", (IGrainFactory grains) => grains.GetGrain<IDoor>("a").Open());
app.MapPost("/two", (IGrainFactory grains) => { var opened = grains.GetGrain<IDoor>("a").Open(); return opened; });

public interface IDoor : IGrainWithStringKey { [Authorize] Task Open(); }
PROGRAM
dotnet --version
lines=$(dotnet build -nologo | grep -o 'Program\.cs([0-9]*,[0-9]*): warning ASP0005' | cut -d'(' -f2 | cut -d, -f1 | sort -u)
echo "ASP0005 on these lines: $lines"
[ "$lines" = 3 ]
