using System.Diagnostics;
using OrleansPbft.Client;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// What a flooding attacker costs the others: the throughput of honest clients with and without it, in alternating
/// windows.
/// </summary>
/// <remarks>
/// A real attacker would use its own machine. Here it is a separate process (<see cref="AttackProcess"/>) that yields
/// to the honest clients and has prepared its messages. It takes nothing from the silos if they run on other processors
/// than this report and the attacker, for example with taskset.
/// </remarks>
internal sealed class FloodReport(ClusterTarget target, string where, int clients, int[] pids)
{
    private const int Rounds = 3;

    private static readonly TimeSpan Window = TimeSpan.FromSeconds(5);

    // An attack runs this long before anything is counted. By then its code is compiled, and its initial burst is used
    // up.
    private static readonly TimeSpan Lead = TimeSpan.FromSeconds(2);

    private long _answered;
    private long _entered; // clients that connected, wrote once and left

    /// <summary>Runs the named attacks, or all if none is named.</summary>
    /// <param name="target">The cluster.</param>
    /// <param name="where">How the command line named it.</param>
    /// <param name="clients">The number of honest clients.</param>
    /// <param name="pids">The processes of the silos.</param>
    /// <param name="attacks">The names of the attacks.</param>
    public static async Task<int> RunAsync(
        ClusterTarget target,
        string where,
        int clients,
        int[] pids,
        string[] attacks
    ) => await new FloodReport(target, where, clients, pids).RunAsync(attacks);

    private async Task<int> RunAsync(string[] names)
    {
        var cluster = await target.DescribeAsync(CancellationToken.None);
        using var keys = target.CreateKeys();
        await using var connection = target.Connect(cluster, keys);
        using var ending = new CancellationTokenSource();
        Task[] load =
        [
            EnterAsync(cluster, keys, ending.Token),
            .. Enumerable.Range(0, clients).Select(i => LoadAsync(connection, keys, i, ending.Token)),
        ];
        var memory = new MemoryWatch(pids);
        try
        {
            Console.WriteLine(
                $"{clients} honest clients, each with one write in flight; windows of {Window.TotalSeconds:0} s"
            );
            await Task.Delay(2 * Window); // the first seconds go to compilation
            foreach (
                var name in names.Length > 0 ? names
                : target.Folder is null ? AttackProcess.OnSilos
                : [.. AttackProcess.OnSilos, .. AttackProcess.OfPeers]
            )
            {
                await MeasureAsync(name, memory);
            }
        }
        finally
        {
            await ending.CancelAsync();
            await Task.WhenAll(load);
        }

        memory.Print();
        return 0;
    }

    private async Task MeasureAsync(string name, MemoryWatch memory)
    {
        List<double> ratios = [],
            newcomers = [];
        for (var round = 0; round < Rounds; round++)
        {
            await using var attacker = await AttackProcess.StartAsync(where, name);
            var free = await CountAsync();
            attacker.Begin();
            await Task.Delay(Lead);
            var beside = await CountAsync();
            memory.Look();
            await attacker.DisposeAsync();
            await Task.Delay(Window / 2);
            ratios.Add(beside.Requests / free.Requests);
            newcomers.Add(beside.Newcomers / free.Newcomers);
            Console.WriteLine(
                $"  {name, -16} {beside.Requests, 7:F0} requests/s beside it, {free.Requests, 7:F0} without: {ratios[^1]:F2}; "
                    + $"{beside.Newcomers:F1} new clients/s, {free.Newcomers:F1} without: {newcomers[^1]:F2}"
            );
        }

        ratios.Sort();
        newcomers.Sort();
        Console.WriteLine(
            $"{name}: {ratios[Rounds / 2]:F2} of the requests and {newcomers[Rounds / 2]:F2} of the new clients that there are without (medians of {Rounds})"
        );
    }

    /// <summary>Clients that come one after another. Each connects, writes once and leaves.</summary>
    private async Task EnterAsync(ClusterInfo cluster, KeyPair keys, CancellationToken ending)
    {
        while (!ending.IsCancellationRequested)
        {
            using var own = target.Folder is null ? KeyPair.Create() : null;
            await using var connection = target.Connect(cluster, own ?? keys);
            await using var client = connection.CreateClient(own ?? keys, new() { RequestTimeout = Window });
            try
            {
                await new KeyValueClient(client).PutAsync(
                    "honest/new",
                    new byte[16],
                    cancellationToken: CancellationToken.None
                );
                Interlocked.Increment(ref _entered);
            }
            catch (PbftException failure)
            {
                Console.WriteLine($"  a new client: {failure.Message}");
            }
        }
    }

    private async Task LoadAsync(ClusterConnection connection, KeyPair keys, int number, CancellationToken ending)
    {
        using var own = target.Folder is null ? KeyPair.Create() : null;
        await using var client = connection.CreateClient(
            own ?? keys,
            new() { RequestTimeout = TimeSpan.FromMinutes(2) }
        );
        var store = new KeyValueClient(client);
        while (!ending.IsCancellationRequested)
        {
            try
            {
                await store.PutAsync($"honest/{number}", new byte[16], cancellationToken: CancellationToken.None);
                Interlocked.Increment(ref _answered);
            }
            catch (PbftException failure)
            {
                Console.WriteLine($"  client {number}: {failure.Message}");
            }
        }
    }

    private async Task<(double Requests, double Newcomers)> CountAsync()
    {
        var (answered, entered) = (Interlocked.Read(ref _answered), Interlocked.Read(ref _entered));
        var clock = Stopwatch.StartNew();
        await Task.Delay(Window);
        var seconds = clock.Elapsed.TotalSeconds;
        return (
            (Interlocked.Read(ref _answered) - answered) / seconds,
            (Interlocked.Read(ref _entered) - entered) / seconds
        );
    }
}
