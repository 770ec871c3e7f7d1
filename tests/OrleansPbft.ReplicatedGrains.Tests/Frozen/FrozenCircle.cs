using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Circles;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Runs the hosts of a frozen circle with a tester as their cluster. They move only while a test awaits a call.</summary>
internal sealed class FrozenCircle : IDisposable
{
    private readonly Stack<IDisposable> _owned = [];
    private readonly List<CircleEngine> _hosts = [];
    private readonly ManualTime _time = new();
    private readonly string _folders;
    private readonly GrainClasses _classes;

    /// <param name="folders">Contains a folder for each party, which its host changes.</param>
    public FrozenCircle(ReplicatedGrainTester cluster, string folders, params Type[] grains)
    {
        _folders = folders;
        _classes = new(grains, new ServiceCollection().BuildServiceProvider());
        _time.SetWallClock(cluster.Time - _time.GetUtcNow());
        Link = new(cluster);
    }

    /// <summary>All hosts reach the cluster through this.</summary>
    public CircleLink Link { get; }

    public CircleFolder FolderOf(string party) => Own(new CircleFolder(Path.Combine(_folders, party)));

    /// <param name="program">
    /// Null for the charter's digest. The grains' sources are pinned, but another compiler may give them another digest.
    /// </param>
    public CircleEngine Start(string party, bool hasCopy, string? program = null)
    {
        var folder = FolderOf(party);
        var charter = Assert.Single(folder.ReadCharters());
        var copy = Own(hasCopy ? CircleCopy.Open(folder.Copy) : CircleCopy.InMemory());
        var host = Own(
            new CircleEngine(Link, charter, folder.Newest, _classes, program ?? charter.Program, copy, _time)
            {
                CallLimit = SafetyNet.Limit,
            }
        );
        _hosts.Add(host);
        return host;
    }

    /// <summary>Steps the hosts until a call has ended. Its continuations run on other threads.</summary>
    public async Task RunAsync(Task call)
    {
        using var limit = new CancellationTokenSource(SafetyNet.Limit);
        for (var hasWorked = true; hasWorked || !call.IsCompleted; limit.Token.ThrowIfCancellationRequested())
        {
            if (!hasWorked)
                await Task.WhenAny(call, Task.Delay(1, limit.Token));
            hasWorked = false;
            foreach (var host in _hosts)
                hasWorked |= await host.StepAsync(limit.Token);
        }

        await call;
    }

    /// <inheritdoc cref="RunAsync(Task)"/>
    public async Task<T> RunAsync<T>(Task<T> call)
    {
        await RunAsync((Task)call);
        return await call;
    }

    public void Dispose()
    {
        while (_owned.TryPop(out var owned))
            owned.Dispose();
    }

    private T Own<T>(T owned)
        where T : IDisposable
    {
        _owned.Push(owned);
        return owned;
    }
}
