using Microsoft.AspNetCore.Authorization;
using OrleansPbft;

namespace Bank;

/// <summary>Does the bank's routine work.</summary>
public interface IClerk : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Ends the day. At an honest replica, that changes no account.</summary>
    ValueTask CloseDay();
}

/// <summary>
/// Simulates code that an attacker put on one machine. All four replicas are in this process, so the first replica that
/// finds the bribe takes it, and invents money.
/// </summary>
[Trusted] // the build would refuse the static field, and rightly: it makes replicas disagree
[AllowAnonymous]
public sealed class Clerk : ReplicatedGrain, IClerk
{
    private static bool _hasBribe;

    /// <summary>Makes one replica cheat in the next call.</summary>
    internal static void Bribe() => Volatile.Write(ref _hasBribe, true);

    /// <inheritdoc/>
    public async ValueTask CloseDay()
    {
        if (Interlocked.Exchange(ref _hasBribe, false))
            await GrainFactory.GetGrain<IAccount>("mallory").Deposit(1_000_000);
    }
}
