#!/usr/bin/env bash
# Orleans documents diagnostic events for the beginning and the end of each stage of a silo's lifecycle. Only the ends
# are emitted, so a listener cannot tell which stage is running. Seen with Microsoft.Orleans.Server 10.4.2:
#   StageCompleted StageStopped
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
cat >App.csproj <<'PROJECT'
<Project Sdk="Microsoft.NET.Sdk.Web">
  <PropertyGroup><TargetFramework>net10.0</TargetFramework><ImplicitUsings>enable</ImplicitUsings><NuGetAudit>false</NuGetAudit></PropertyGroup>
  <ItemGroup><PackageReference Include="Microsoft.Orleans.Server" Version="[10.4.2]" /></ItemGroup>
</Project>
PROJECT
cat >Program.cs <<'PROGRAM'
using System.Collections.Concurrent;
using Orleans.Runtime.Diagnostics;

_ = typeof(SiloLifecycleEvents.StageStarting); // both are public
_ = typeof(SiloLifecycleEvents.StageStopping);
var seen = new Names();
using var subscription = SiloLifecycleEvents.AllEvents.Subscribe(seen);
using var host = Host.CreateEmptyApplicationBuilder(new())
    .UseOrleans(silo => silo.UseLocalhostClustering(siloPort: 9474, gatewayPort: 0))
    .Build();
await host.StartAsync();
await host.StopAsync();
Console.WriteLine(string.Join(' ', seen.Where(name => name.StartsWith("Stage")).Distinct().Order()));

class Names : ConcurrentBag<string>, IObserver<object>
{
    public void OnNext(object value) => Add(value.GetType().Name);
    public void OnError(Exception error) => throw error;
    public void OnCompleted() { }
}
PROGRAM
said=$(dotnet run)
echo "$said"
[[ $said == 'StageCompleted StageStopped' ]]
