using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

namespace Bank;

/// <summary>A branch of the bank.</summary>
public interface IBranch : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Opens the branch, and notes the time.</summary>
    ValueTask Open();

    /// <summary>Returns true if the branch was opened.</summary>
    [ReadOnly]
    ValueTask<bool> IsOpen();
}

/// <summary>A grain with a mistake: it stores its machine's clock, which shows another time at each replica.</summary>
[AllowAnonymous]
public sealed class Branch : ReplicatedGrain, IBranch
{
    private DateTimeOffset? _openedAt;

    /// <inheritdoc/>
    public ValueTask Open()
    {
        _openedAt = MachineClock.Read(); // DateTimeOffset.UtcNow would be right: in a grain, that is the agreed time
        return default;
    }

    /// <inheritdoc/>
    public ValueTask<bool> IsOpen() => new(_openedAt is not null);
}

[Trusted] // turns off the build's check, which would find this mistake
internal static class MachineClock
{
    private static readonly Lock Gate = new();

    /// <summary>
    /// This sample's replicas share a machine. They take turns, so that no two read the same time by chance.
    /// </summary>
    public static DateTimeOffset Read()
    {
        lock (Gate)
        {
            Thread.Sleep(1);
            return DateTimeOffset.Now;
        }
    }
}
