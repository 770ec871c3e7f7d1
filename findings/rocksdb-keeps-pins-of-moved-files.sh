#!/usr/bin/env bash
# partition_pinning=kFlushedAndSimilar pins the index partitions of small files in level 0. But a file that a compaction
# only moves to another level, as with ascending keys, keeps its pins. So pinned memory grows with the data, beyond the
# capacity of the block cache, until the database is opened again. Seen with RocksDB 11.12.0:
#   files in level 0: 0, pinned above capacity: True, after reopening: False
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
cat >App.csproj <<'PROJECT'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup><OutputType>Exe</OutputType><TargetFramework>net10.0</TargetFramework><ImplicitUsings>enable</ImplicitUsings><NuGetAudit>false</NuGetAudit></PropertyGroup>
  <ItemGroup><PackageReference Include="RocksDB" Version="11.12.0.7641" /></ItemGroup>
</Project>
PROJECT
cat >Program.cs <<'PROGRAM'
using System.Runtime.InteropServices;
using RocksDbSharp;

var options = new DbOptions();
Native.Instance.rocksdb_get_options_from_string(options.Handle, Marshal.StringToCoTaskMemUTF8("""
    create_if_missing=true; compression=kNoCompression; level0_file_num_compaction_trigger=1;
    block_based_table_factory={block_cache={capacity=16384; num_shard_bits=0}; index_type=kTwoLevelIndexSearch;
    metadata_cache_options={partition_pinning=kFlushedAndSimilar}}
    """), options.Handle);
using (var db = RocksDb.Open(options, "db"))
{
    for (var key = 1; key <= 4000; key++)
    {
        db.Put($"{key:d16}", new string('x', 4096));
        if (key % 400 == 0)
            db.Flush(new FlushOptions().SetWaitForFlush(true));
    }

    SpinWait.SpinUntil(() => db.GetProperty("rocksdb.num-files-at-level0") == "0", 30_000);
    Console.Write($"files in level 0: {db.GetProperty("rocksdb.num-files-at-level0")}, pinned above capacity: {IsAbove(db)}");
}

using (var db = RocksDb.Open(options, "db"))
    Console.WriteLine($", after reopening: {IsAbove(db)}");

static bool IsAbove(RocksDb db) => long.Parse(db.GetProperty("rocksdb.block-cache-pinned-usage")) > 16384;
PROGRAM
said=$(dotnet run)
echo "$said"
[ "$said" = "files in level 0: 0, pinned above capacity: True, after reopening: False" ]
