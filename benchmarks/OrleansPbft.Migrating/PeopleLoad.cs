using System.Diagnostics;
using OrleansPbft.Benchmarks;

namespace OrleansPbft.Migrating;

/// <summary>Creates people, calls them, and watches the scan that an upgrade has begun.</summary>
internal sealed class PeopleLoad(PbftClient client)
{
    private const int PeopleInCall = 200;
    private const int AuditedPeople = 200;

    private long _scanned; // at the last reading of the progress

    public Task<Measurement> RunAsync(Workload workload) =>
        workload.Kind switch
        {
            WorkloadKind.RegisterPeople => LoadGenerator.RepeatAsync(
                workload.Callers,
                (workload.Keys + PeopleInCall - 1) / PeopleInCall,
                call =>
                    client
                        .GetGrain<IRegistrar>(call)
                        .Register(call * PeopleInCall, Math.Min((call + 1) * PeopleInCall, workload.Keys))
            ),
            WorkloadKind.ReadProgress => LoadGenerator.RepeatAsync(1, 1, _ => IsScanningAsync()),
            WorkloadKind.AwaitScan => AwaitScanAsync(workload),
            WorkloadKind.Visit => LoadGenerator.RunForAsync(workload.Callers, workload.Duration, _ =>
                VisitAsync(workload)
            ),
            WorkloadKind.Audit => LoadGenerator.RepeatAsync(workload.Callers, AuditedPeople, _ =>
                AuditAsync(Random.Shared.NextInt64(workload.Keys))
            ),
            _ => throw new NotSupportedException($"{workload.Kind} is work for other grains."),
        };

    private Task VisitAsync(Workload workload) =>
        client.GetGrain<IPerson>(Random.Shared.NextInt64(workload.Keys)).WithCallId($"{Guid.NewGuid():N}").Visit();

    /// <returns>The grains that were scanned since the last reading of the progress, as calls. The visits are the others.</returns>
    private async Task<Measurement> AwaitScanAsync(Workload workload)
    {
        var (clock, first) = (Stopwatch.StartNew(), _scanned);
        var scan = WatchAsync();
        var visits =
            workload.Callers == 0
                ? null
                : await LoadGenerator.RunUntilAsync(workload.Callers, scan, _ => VisitAsync(workload));
        var seconds = await scan;
        if (_scanned != workload.Keys || first == _scanned)
            throw new InvalidOperationException($"The scan went from {first} to {_scanned} of {workload.Keys} grains.");
        return new((_scanned - first) / seconds, 0, 0, 0) { Calls = _scanned - first, Others = visits };

        async Task<double> WatchAsync()
        {
            while (await IsScanningAsync())
                await Task.Delay(100);
            return clock.Elapsed.TotalSeconds;
        }
    }

    private async Task<bool> IsScanningAsync()
    {
        var (indexes, migration) = (client.ListIndexesAsync<IPerson>(), client.GetMigrationStatusAsync<IPerson>());
        var status = await migration;
        (var isScanning, _scanned, var failed) = await indexes is [var index]
            ? (index.State != IndexState.Ready, index.Scanned, index.Unindexed)
            : (status.IsScanning, status.Scanned, status.Failed);
        return failed == 0 ? isScanning : throw new InvalidOperationException($"{failed} grains have failed.");
    }

    private async Task AuditAsync(long key)
    {
        if (await client.GetGrain<IPerson>(key).GetSurname() is var surname && surname != Registrar.SurnameOf(key))
            throw new InvalidOperationException($"Person {key} has the surname '{surname}'.");
    }
}
