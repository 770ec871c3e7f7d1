using System.Diagnostics;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.Attacks;

/// <summary>What the honest callers have seen since their last report.</summary>
/// <param name="Rate">Successful calls a second.</param>
/// <param name="Failed">Calls that have timed out, or failed for another reason.</param>
internal sealed record CallerReport(double Rate, int Failed, TimeSpan Slowest);

/// <summary>A busy application with one key and default options. Each caller writes, reads and calls a grain, in turns.</summary>
internal sealed class HonestCallers(PbftClient client)
{
    public const string KeyName = "honest.pem";

    private readonly Lock _gate = new();
    private readonly Stopwatch _sinceReport = Stopwatch.StartNew();
    private int _succeeded;
    private int _failed;
    private TimeSpan _slowest;

    public static async Task<int> RunAsync(string folder, int count)
    {
        await using var client = await PbftClient.ConnectAsync(
            new() { Folder = Path.Combine(folder, "client"), KeyFile = Path.Combine(folder, KeyName) }
        );
        var callers = new HonestCallers(client);
        ChildProcess.Serve(_ => callers.TakeReport());
        await await Task.WhenAny(Enumerable.Range(0, count).Select(callers.CallForeverAsync));
        return 1;
    }

    private async Task CallForeverAsync(int caller)
    {
        var store = client.For(KeyValueAttacks.Service);
        var grains = client.For(GrainCall.Service);
        var grainCall = GrainAttacks.Call<WorkloadGrain>($"honest-{caller}", nameof(IWorkloadGrain.Increment)).Encode();
        while (true)
        {
            await CountAsync(
                store.SubmitAsync([KeyValueOperation.Put(KeyValueAttacks.RandomKey(), KeyValueAttacks.Value)])
            );
            await CountAsync(store.QueryAsync([KeyValueOperation.Get(KeyValueAttacks.RandomKey())]));
            await CountAsync(grains.SubmitAsync([grainCall]));
        }
    }

    private async Task CountAsync(Task<BundleAnswer> call)
    {
        var began = Stopwatch.GetTimestamp();
        var hasSucceeded = false;
        try
        {
            PbftOperationException.ThrowUnlessDone((await call).Results[0]);
            hasSucceeded = true;
        }
        catch (PbftException failure)
        {
            Console.WriteLine(failure.Message);
        }

        lock (_gate)
        {
            _succeeded += hasSucceeded ? 1 : 0;
            _failed += hasSucceeded ? 0 : 1;
            _slowest = TimeSpans.Max(_slowest, Stopwatch.GetElapsedTime(began));
        }
    }

    private CallerReport TakeReport()
    {
        lock (_gate)
        {
            var report = new CallerReport(_succeeded / _sinceReport.Elapsed.TotalSeconds, _failed, _slowest);
            _succeeded = _failed = 0;
            _slowest = TimeSpan.Zero;
            _sinceReport.Restart();
            return report;
        }
    }
}
