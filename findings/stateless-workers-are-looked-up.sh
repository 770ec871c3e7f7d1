#!/usr/bin/env bash
# A stateless worker is never registered in the grain directory, but Orleans looks it up there before its first call. So
# a call that stays on its silo still depends on the directory. Seen with Microsoft.Orleans.Server 10.4.2:
#   looked up worker/a
#   answered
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
using Orleans.Concurrency;
using Orleans.GrainDirectory;
using Orleans.Runtime.Hosting;

using var host = Host.CreateEmptyApplicationBuilder(new())
    .UseOrleans(silo => silo.UseLocalhostClustering(siloPort: 9473, gatewayPort: 0)
        .AddGrainDirectory(GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY, (_, _) => new PrintingDirectory()))
    .Build();
await host.StartAsync();
Console.WriteLine(await host.Services.GetRequiredService<IGrainFactory>().GetGrain<IWorker>("a").Ask());
await host.StopAsync();

public interface IWorker : IGrainWithStringKey { Task<string> Ask(); }

[StatelessWorker]
public class Worker : Grain, IWorker { public Task<string> Ask() => Task.FromResult("answered"); }

class PrintingDirectory : IGrainDirectory
{
    public Task<GrainAddress> Lookup(GrainId id) { Console.WriteLine($"looked up {id}"); return Task.FromResult<GrainAddress>(null); }
    public Task<GrainAddress> Register(GrainAddress address) { Console.WriteLine("registered"); return Task.FromResult(address); }
    public Task Unregister(GrainAddress address) => Task.CompletedTask;
    public Task UnregisterSilos(List<SiloAddress> silos) => Task.CompletedTask;
}
PROGRAM
said=$(dotnet run)
echo "$said"
[[ $said == $'looked up worker/a\nanswered' ]]
