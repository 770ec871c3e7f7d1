using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Retries;

/// <summary>
/// Checks from the caller's side that a call id has one outcome. Users pay through a <see cref="HostileCluster"/>, and
/// in the end their books must match the replicas' state.
/// </summary>
internal sealed class RetryRun
{
    private const int Steps = 120;

    private readonly ulong _seed;
    private readonly Dictionary<RetryWitness, int> _counts = [];

    private RetryRun(ulong seed)
    {
        _seed = seed;
        Random = new(seed);
        Retention = TimeSpan.FromSeconds(Random.Pick(60, 60, 600));
        Cluster = new(this);
    }

    public VirtualTime Time { get; } = new();

    public Prng Random { get; }

    /// <summary>The shortest retention of call ids in any epoch of this run.</summary>
    public TimeSpan Retention { get; }

    public HostileCluster Cluster { get; }

    public bool IsEnding { get; private set; }

    /// <summary>Runs one seed, and returns how often each case has occurred.</summary>
    /// <exception cref="SimulationFailedException">A user's books are wrong.</exception>
    public static IReadOnlyDictionary<RetryWitness, int> Execute(ulong seed)
    {
        // Without a context, each continuation runs inside the event that completes its task.
        var context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        try
        {
            var run = new RetryRun(seed);
            run.Run();
            return run._counts;
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }

    public void Count(RetryWitness witness) => _counts[witness] = _counts.GetValueOrDefault(witness) + 1;

    public void Require(bool holds, string problem)
    {
        if (holds)
            return;
        var failure = new SimulationFailedException(
            $"{problem} To repeat it: dotnet run --project tests/support/OrleansPbft.Simulator -- retries --seeds {_seed}"
        );
        Time.Fail(failure);
        throw failure;
    }

    private void Run()
    {
        RetryingUser[] users = [.. Enum.GetValues<UserKind>().Select(kind => new RetryingUser(this, kind))];
        foreach (var user in users)
            user.SetRights(mayPay: true, mayCall: true);
        for (var step = 0; step < Steps; step++)
        {
            Step(Random.Pick(users));
            Pass(Random.Between(TimeSpan.Zero, TimeSpan.FromSeconds(20)));
        }

        IsEnding = true;
        Cluster.ChangeEpoch(isFull: false);
        Pass(TimeSpan.FromHours(1));
        foreach (var user in users)
            user.CheckBooks();
    }

    private void Step(RetryingUser user)
    {
        switch (Random.Between(0, 19))
        {
            case < 10:
                user.PayInvoice();
                break;
            case var _ when Cluster.IsFull:
                Cluster.ChangeEpoch(isFull: false);
                break;
            case < 15:
                user.SetCoins(Random.Pick(0, 1, 3, 6));
                break;
            case < 17:
                user.SetRights(mayPay: true, mayCall: true);
                break;
            case 17:
                user.SetRights(mayPay: false, mayCall: Random.Chance(500));
                Count(RetryWitness.RightsWithdrawn);
                break;
            default:
                Cluster.ChangeEpoch(isFull: Random.Chance(500));
                break;
        }
    }

    private void Pass(TimeSpan time)
    {
        var until = Time.Now.Plus(time);
        while (Time.RunNext(until)) { }
    }
}
