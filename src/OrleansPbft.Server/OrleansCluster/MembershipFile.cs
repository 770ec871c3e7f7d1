namespace OrleansPbft.Server;

/// <summary>
/// Orleans' membership table, stored in a file that all silos can write. For development, with all silos on one
/// machine.
/// </summary>
/// <remarks>
/// Orleans' own localhost clustering keeps the membership table in the first silo, so all silos fail when that silo
/// stops. With a file, any silo may stop.
/// </remarks>
internal sealed class MembershipFile(string path, string clusterId) : IMembershipTable
{
    // Nobody holds the lock for longer than it takes to write a few kilobytes.
    private static readonly TimeSpan LockTimeout = TimeSpan.FromSeconds(10);

    public Task InitializeMembershipTable(bool tryInitTableVersion) => ChangeSilosAsync(static silos => silos);

    public async Task<MembershipTableData> ReadAll() => Describe(await ReadAsync(), static _ => true);

    public async Task<MembershipTableData> ReadRow(SiloAddress key) =>
        Describe(await ReadAsync(), silo => silo.Address == key.ToParsableString());

    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) =>
        WriteAsync(entry, null, tableVersion);

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        WriteAsync(entry, etag, tableVersion);

    public Task UpdateIAmAlive(MembershipEntry entry)
    {
        var address = entry.SiloAddress.ToParsableString();
        return ChangeSilosAsync(silos =>
            silos.Select(silo => silo.Address == address ? silo with { Alive = entry.IAmAliveTime } : silo)
        );
    }

    public Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate) =>
        ChangeSilosAsync(silos =>
            silos.Where(silo => silo.Status != SiloStatus.Dead || silo.Alive >= beforeDate.UtcDateTime)
        );

    public Task DeleteMembershipTableEntries(string clusterId) => ChangeSilosAsync(static _ => []);

    private Task<bool> WriteAsync(MembershipEntry entry, string? etag, TableVersion version) =>
        ChangeAsync(table =>
        {
            var address = entry.SiloAddress.ToParsableString();
            var known = table.Silos.FirstOrDefault(silo => silo.Address == address);
            // If another silo has changed the table meanwhile, refuse the write. Orleans then reads the table again.
            if (version.Version != table.Version + 1 || known?.Etag != etag)
                return null;
            var suspicions = entry.SuspectTimes ?? [];
            var written = new SiloEntry(
                address,
                entry.SiloName,
                entry.HostName,
                entry.Status,
                entry.ProxyPort,
                entry.StartTime,
                entry.IAmAliveTime,
                [.. suspicions.Select(static vote => new Suspicion(vote.Item1.ToParsableString(), vote.Item2))],
                version.VersionEtag
            );
            return new(clusterId, version.Version, [.. table.Silos.Where(silo => silo.Address != address), written]);
        });

    private Task<MembershipTable> ReadAsync() => LockedAsync(Read);

    private Task<bool> ChangeSilosAsync(Func<SiloEntry[], IEnumerable<SiloEntry>> change) =>
        ChangeAsync(table => table with { Silos = [.. change(table.Silos)] });

    /// <summary>Replaces the table under the lock. Returns false if <paramref name="change"/> returns null.</summary>
    private Task<bool> ChangeAsync(Func<MembershipTable, MembershipTable?> change) =>
        LockedAsync(() =>
        {
            if (change(Read()) is not { } table)
                return false;
            File.WriteAllBytes(
                path + ".new",
                JsonSerializer.SerializeToUtf8Bytes(table, MembershipJson.Default.MembershipTable)
            );
            FileSharing.Replace(path + ".new", path); // atomic, so a crash leaves the old or the new table
            return true;
        });

    private MembershipTable Read()
    {
        if (!File.Exists(path))
            return new(clusterId, 0, []);
        MembershipTable? table;
        try
        {
            table = JsonSerializer.Deserialize(InputFile.ReadOwnBytes(path), MembershipJson.Default.MembershipTable);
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
                .. silo.Suspected.Select(static vote => Tuple.Create(SiloAddress.FromParsableString(vote.By), vote.At)),
            ],
        };
}

/// <summary>The content of the file.</summary>
internal sealed record MembershipTable(string ClusterId, int Version, SiloEntry[] Silos);

internal sealed record SiloEntry(
    string Address,
    string Name,
    string Host,
    SiloStatus Status,
    int GatewayPort,
    DateTime Started,
    DateTime Alive,
    Suspicion[] Suspected,
    string Etag
);

internal sealed record Suspicion(string By, DateTime At);

[JsonSourceGenerationOptions(
    WriteIndented = true,
    UseStringEnumConverter = true,
    RespectRequiredConstructorParameters = true,
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase
)]
[JsonSerializable(typeof(MembershipTable))]
internal sealed partial class MembershipJson : JsonSerializerContext;
