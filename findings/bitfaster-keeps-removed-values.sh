#!/usr/bin/env bash
# FastConcurrentLru.TryRemove hides an entry, but keeps its value reachable until newer entries displace it. A value that
# was replaced before the removal is released. ReplyRouter relies on that. Seen with BitFaster.Caching 2.6.1:
#   count 0, removed value alive True, replaced value alive False
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
cat >App.csproj <<'PROJECT'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup><OutputType>Exe</OutputType><TargetFramework>net10.0</TargetFramework><NuGetAudit>false</NuGetAudit></PropertyGroup>
  <ItemGroup><PackageReference Include="BitFaster.Caching" Version="[2.6.1]" /></ItemGroup>
</Project>
PROJECT
cat >Program.cs <<'PROGRAM'
using System;
using BitFaster.Caching.Lru;

var cache = new FastConcurrentLru<int, object>(1000);
var (removed, replaced) = (AddAndRemove(1, replacesFirst: false), AddAndRemove(2, replacesFirst: true));
GC.Collect();
Console.WriteLine($"count {cache.Count}, removed value alive {removed.IsAlive}, replaced value alive {replaced.IsAlive}");

WeakReference AddAndRemove(int key, bool replacesFirst)
{
    var value = new object();
    cache.AddOrUpdate(key, value);
    if (replacesFirst)
        cache.TryUpdate(key, "");
    cache.TryRemove(key);
    return new(value);
}
PROGRAM
said=$(dotnet run)
echo "$said"
[[ $said == "count 0, removed value alive True, replaced value alive False" ]]
