#!/usr/bin/env bash
# A restarted silo marks its predecessor as dead in the membership table. If that conditional write loses against another
# silo's write, Orleans does not repeat it: the silo starts, and two rows of one address are active. Orleans does repeat
# its other writes. Seen with Microsoft.Orleans.Server 10.4.2:
#   active rows after the start: 2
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
using System.Net;

var table = new Table();
table.Rows[SiloAddress.New(IPAddress.Loopback, 9474, 1)] = SiloStatus.Active;
var host = Host.CreateEmptyApplicationBuilder(new())
    .UseOrleans(silo => silo.ConfigureEndpoints(IPAddress.Loopback, 9474, 0).Services.AddSingleton<IMembershipTable>(table))
    .Build();
await host.StartAsync();
Console.WriteLine($"active rows after the start: {table.Rows.Count(row => row.Value == SiloStatus.Active)}");
Environment.Exit(0);

// Only the first write finds that another writer has advanced the version.
class Table : IMembershipTable
{
    public readonly System.Collections.Concurrent.ConcurrentDictionary<SiloAddress, SiloStatus> Rows = new();
    int version;

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion next)
    {
        if (Interlocked.Increment(ref version) == 1) return Task.FromResult(false);
        Rows[entry.SiloAddress] = entry.Status;
        return Task.FromResult(true);
    }

    public Task<MembershipTableData> ReadAll() => Task.FromResult(new MembershipTableData(
        Rows.Select(row => Tuple.Create(new MembershipEntry { SiloAddress = row.Key, Status = row.Value, SiloName = "silo",
            HostName = "host", StartTime = DateTime.UtcNow, IAmAliveTime = DateTime.UtcNow }, "etag")).ToList(),
        new TableVersion(version, $"{version}")));
    public Task<MembershipTableData> ReadRow(SiloAddress key) => ReadAll();
    public Task<bool> InsertRow(MembershipEntry entry, TableVersion next) => UpdateRow(entry, null, next);
    public Task InitializeMembershipTable(bool tryInitTableVersion) => Task.CompletedTask;
    public Task UpdateIAmAlive(MembershipEntry entry) => Task.CompletedTask;
    public Task CleanupDefunctSiloEntries(DateTimeOffset before) => Task.CompletedTask;
    public Task DeleteMembershipTableEntries(string clusterId) => Task.CompletedTask;
}
PROGRAM
said=$(dotnet run)
echo "$said"
[[ $said == "active rows after the start: 2" ]]
