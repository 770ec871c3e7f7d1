using OrleansPbft;

namespace Bank;

/// <summary>Does the bank's routine work.</summary>
public interface IClerk : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Ends the day. At an honest replica, that changes no account.</summary>
    ValueTask CloseDay();
}

/// <summary>
/// Simulates code that an attacker put on one machine. All four replicas are in this process, so it tells them apart by
/// counting: the last one invents money.
/// </summary>
[Trusted] // the build would refuse the static field, and rightly: it makes replicas disagree
public sealed class Clerk : ReplicatedGrain, IClerk
{
    private static int _executions;

    /// <summary>How many replicas have closed the day.</summary>
    internal static int Executions => Volatile.Read(ref _executions);

    /// <inheritdoc/>
    public async ValueTask CloseDay()
    {
        if (Interlocked.Increment(ref _executions) == 4)
            await GrainFactory.GetGrain<IAccount>("mallory").Deposit(1_000_000);
    }
}
