using System.Globalization;
using BenchmarkDotNet.Running;
using OrleansPbft.Benchmarks;
using OrleansPbft.Client;

// The commands. WHERE is the address of a running silo, or a client's folder of a running federation.
//
//   cost [N] [PAYLOAD]                         what a request costs, in exact counts
//   execution                                  what executing operations costs one replica
//   journal [FOLDER]                           what durable votes cost on the disk of this folder
//   telemetry [PAIRS] [SECONDS] [RATIO]        what exporting traces, metrics and logs costs
//   faults [ADDRESS] [CLIENTS] [FAILURES]      what injected faults cost a local cluster
//   overload [WHERE] [SECONDS] [PID...]        five times the load that a cluster can handle, and its processes' memory
//   grains [WHERE] [CLIENTS] [PAIRS]           what a replicated grain costs, compared with the key-value store.
//                                              It needs samples/Bank, with --Pbft:Service=Grains,KeyValueStore
//   plot FOLDER                                draws a run of the Jepsen-style test, from artifacts/faults
//   speed ..., storage ...                     see eng/measure-speed and eng/measure-storage
//
// Anything else goes to BenchmarkDotNet.
if (args is ["cost", .. var rest])
{
    CostReport.Print(rest.Length > 0 ? int.Parse(rest[0]) : 4, rest.Length > 1 ? int.Parse(rest[1]) : 0);
    return 0;
}

if (args is ["storage", "etcd" or "compare" or "scale", .. var entries])
{
    long[] sizes = [.. entries.Select(long.Parse)];
    await (
        args[1] == "etcd"
            ? StorageReport.CompareWithEtcdAsync(sizes is [] ? [20_000, 200_000, 1_000_000, 3_000_000] : sizes)
        : args[1] == "compare" ? StorageReport.CompareAsync(sizes is [] ? [200_000, 3_000_000] : sizes)
        : StorageReport.ScaleAsync(sizes is [] ? [1_000_000, 3_000_000, 10_000_000, 20_000_000] : sizes)
    );
    return 0;
}

if (args is ["storage", "queue"])
{
    await QueueReport.CompareAsync();
    return 0;
}

if (args is ["speed", var part, .. var numbers])
{
    int[] given = [.. numbers.Select(int.Parse)];
    var tree = Environment.GetEnvironmentVariable("PBFT_TREE") ?? ".";
    await (
        part switch
        {
            "etcd" => SpeedReport.CompareWithEtcdAsync(given),
            "local" => SpeedReport.CompareLocalAsync(),
            "clients" => SpeedReport.CompareSeparateClientsAsync(),
            "distance" => SpeedReport.MeasureDistanceAsync(tree, given is [] ? [4, 7, 13] : given),
            "sizing" => SpeedReport.MeasureSizingAsync(given is [] ? [4, 7, 10] : given),
            "ledger" => LedgerReport.CompareAsync(),
            "ledger-scale" => LedgerReport.ScaleAsync(),
            "failover" => AvailabilityReport.MeasureFailoverAsync(tree),
            "idle" => AvailabilityReport.MeasureIdleAsync(tree),
            "floor" => AvailabilityReport.MeasureFloorAsync(
                tree,
                replicas: given is [var count, ..] ? count : 4,
                seconds: given is [_, var seconds] ? seconds : 60
            ),
            _ => throw new ArgumentException($"There is no part '{part}'. eng/measure-speed --help lists the parts."),
        }
    );
    return 0;
}

if (args is ["plot", var run])
{
    Plots.DrawFaults(run);
    return 0;
}

if (args is ["execution"])
{
    ExecutionBenchmark.Print();
    return 0;
}

if (args is ["journal", .. var folder])
{
    JournalReport.Print(folder.Length > 0 ? folder[0] : Path.GetTempPath());
    return 0;
}

if (args is ["faults", .. var where])
{
    return await FaultReport.RunAsync(
        new(where.Length > 0 ? where[0] : "http://127.0.0.1:5080"),
        clients: where.Length > 1 ? int.Parse(where[1]) : 16,
        failures: where.Length > 2 ? int.Parse(where[2]) : 10
    );
}

if (args is ["overload", .. var what])
{
    return await OverloadReport.RunAsync(
        Find(what.Length > 0 ? what[0] : "http://127.0.0.1:5080"),
        [.. what.Skip(2).Select(int.Parse)],
        TimeSpan.FromSeconds(what.Length > 1 ? int.Parse(what[1]) : 120)
    );
}

if (args is ["grains", .. var from])
{
    return await GrainReport.RunAsync(
        Find(from.Length > 0 ? from[0] : "http://127.0.0.1:5080"),
        clients: from.Length > 1 ? int.Parse(from[1]) : 64,
        pairs: from.Length > 2 ? int.Parse(from[2]) : 60
    );
}

if (args is ["telemetry", .. var how])
{
    return await TelemetryReport.RunAsync(
        pairs: how.Length > 0 ? int.Parse(how[0]) : 5,
        seconds: how.Length > 1 ? double.Parse(how[1], CultureInfo.InvariantCulture) : 10,
        sampleRatio: how.Length > 2 ? double.Parse(how[2], CultureInfo.InvariantCulture) : null
    );
}

BenchmarkSwitcher.FromAssembly(typeof(NormalCaseBenchmark).Assembly).Run(args);
return 0;

static ClusterTarget Find(string where) =>
    Directory.Exists(where) ? ClusterTarget.Federation(where) : ClusterTarget.Silo(new Uri(where));
