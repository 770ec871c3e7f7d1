using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Serialization;
using OrleansPbft.Cryptography;

namespace OrleansPbft.Silo.Silos;

/// <summary>
/// The members of an Orleans cluster, in a file that all its silos can write: for development, with all silos on one
/// machine.
/// </summary>
/// <remarks>
/// Orleans' own clustering for localhost keeps the members in the first silo, and the others end with that one. Here
/// any silo may end.
/// </remarks>
internal sealed class MembershipFile(string path, string clusterId) : IMembershipTable
{
    // Nobody holds the lock for longer than it takes to write a few kilobytes.
    private static readonly TimeSpan LockTimeout = TimeSpan.FromSeconds(10);

    public async Task InitializeMembershipTable(bool tryInitTableVersion) =>
        await ChangeAsync(static table => (table, true));

    public async Task<MembershipTableData> ReadAll() => Describe(await ReadAsync(), static _ => true);

    public async Task<MembershipTableData> ReadRow(SiloAddress key) =>
        Describe(await ReadAsync(), silo => silo.Address == key.ToParsableString());

    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) =>
        WriteAsync(entry, null, tableVersion);

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        WriteAsync(entry, etag, tableVersion);

    public Task UpdateIAmAlive(MembershipEntry entry) =>
        ChangeAsync(table =>
        {
            var address = entry.SiloAddress.ToParsableString();
            return (
                table with
                {
                    Silos =
                    [
                        .. table.Silos.Select(silo =>
                            silo.Address == address ? silo with { Alive = entry.IAmAliveTime } : silo
                        ),
                    ],
                },
                true
            );
        });

    public Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate) =>
        ChangeAsync(table =>
            (
                table with
                {
                    Silos =
                    [
                        .. table.Silos.Where(silo =>
                            silo.Status != SiloStatus.Dead || silo.Alive >= beforeDate.UtcDateTime
                        ),
                    ],
                },
                true
            )
        );

    public Task DeleteMembershipTableEntries(string clusterId) =>
        ChangeAsync(static table => (table with { Silos = [] }, true));

    private Task<bool> WriteAsync(MembershipEntry entry, string? etag, TableVersion version) =>
        ChangeAsync(table =>
        {
            var address = entry.SiloAddress.ToParsableString();
            var known = table.Silos.FirstOrDefault(silo => silo.Address == address);
            // Another silo was faster; Orleans reads again.
            if (version.Version != table.Version + 1 || known?.Etag != etag)
                return (table, false);
            var written = new SiloEntry
            {
                Address = address,
                Name = entry.SiloName,
                Host = entry.HostName,
                Status = entry.Status,
                GatewayPort = entry.ProxyPort,
                Started = entry.StartTime,
                Alive = entry.IAmAliveTime,
                Suspected =
                [
                    .. (entry.SuspectTimes ?? []).Select(static one => new Suspicion(
                        one.Item1.ToParsableString(),
                        one.Item2
                    )),
                ],
                Etag = version.VersionEtag,
            };
            return (
                new(table.ClusterId, version.Version, [.. table.Silos.Where(silo => silo.Address != address), written]),
                true
            );
        });

    private Task<MembershipTable> ReadAsync() => LockedAsync(Read);

    private Task<bool> ChangeAsync(Func<MembershipTable, (MembershipTable Table, bool Result)> change) =>
        LockedAsync(() =>
        {
            var before = Read();
            var (table, result) = change(before);
            if (ReferenceEquals(table, before) && File.Exists(path))
                return result;
            File.WriteAllBytes(
                path + ".new",
                JsonSerializer.SerializeToUtf8Bytes(table, MembershipJson.Default.MembershipTable)
            );
            File.Move(path + ".new", path, overwrite: true); // a crash leaves the one or the other
            return result;
        });

    private MembershipTable Read()
    {
        if (!File.Exists(path))
            return new(clusterId, 0, []);
        MembershipTable? table;
        try
        {
            table = JsonSerializer.Deserialize(File.ReadAllBytes(path), MembershipJson.Default.MembershipTable);
        }
        catch (JsonException damaged)
        {
            throw new InvalidDataException(
                $"{path} is not a list of silos: {damaged.Message} Stop all silos, and delete it.",
                damaged
            );
        }

        if (table is null)
            throw new InvalidDataException($"{path} is empty. Stop all silos, and delete it.");
        return table.ClusterId == clusterId
            ? table
            : throw new InvalidDataException(
                $"{path} lists the silos of cluster {table.ClusterId}, and this silo has the cluster file of {clusterId}. "
                    + "Start all silos from folders that were made together."
            );
    }

    private async Task<T> LockedAsync<T>(Func<T> act)
    {
        var since = Stopwatch.GetTimestamp();
        while (true)
        {
            using (var held = FileLock.TryAcquire(path + ".lock"))
            {
                if (held is not null)
                    return act();
            }

            if (Stopwatch.GetElapsedTime(since) > LockTimeout)
                throw new TimeoutException($"Another process has held {path}.lock for {LockTimeout.TotalSeconds} s.");
            await Task.Delay(2);
        }
    }

    private static MembershipTableData Describe(MembershipTable table, Func<SiloEntry, bool> isWanted) =>
        new(
            [.. table.Silos.Where(isWanted).Select(static silo => Tuple.Create(Describe(silo), silo.Etag))],
            new(table.Version, $"{table.Version}")
        );

    private static MembershipEntry Describe(SiloEntry silo) =>
        new()
        {
            SiloAddress = SiloAddress.FromParsableString(silo.Address),
            SiloName = silo.Name,
            HostName = silo.Host,
            Status = silo.Status,
            ProxyPort = silo.GatewayPort,
            StartTime = silo.Started,
            IAmAliveTime = silo.Alive,
            SuspectTimes =
            [
                .. silo.Suspected.Select(static one => Tuple.Create(SiloAddress.FromParsableString(one.By), one.At)),
            ],
        };
}

/// <summary>What the file has.</summary>
internal sealed record MembershipTable(string ClusterId, int Version, SiloEntry[] Silos);

internal sealed record SiloEntry
{
    public required string Address { get; init; }

    public required string Name { get; init; }

    public required string Host { get; init; }

    public required SiloStatus Status { get; init; }

    public required int GatewayPort { get; init; }

    public required DateTime Started { get; init; }

    public required DateTime Alive { get; init; }

    public required Suspicion[] Suspected { get; init; }

    public required string Etag { get; init; }
}

internal sealed record Suspicion(string By, DateTime At);

[JsonSourceGenerationOptions(
    WriteIndented = true,
    UseStringEnumConverter = true,
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase
)]
[JsonSerializable(typeof(MembershipTable))]
internal sealed partial class MembershipJson : JsonSerializerContext;
