using Orleans;
using Orleans.Concurrency;

namespace OrleansPbft.Simulator.Grains;

public interface IAccount : IReplicatedGrain, IGrainWithIntegerKey
{
    Task<AccountState> Run(Script script);

    Task<AccountState> RunNested(Script script);

    [OneWay]
    Task RunOneWay(Script script);

    [ReadOnly]
    Task<AccountState> Read();
}

/// <summary>The machine of a replica, through which a grain can differ from its copies, be slow, or hang.</summary>
[Trusted]
public interface IMachine
{
    /// <summary>Begins a transaction, and returns its noise: a number on which replicas may differ.</summary>
    int Begin(Attempt attempt);
}

/// <summary>Why a transaction runs.</summary>
public enum Trigger
{
    Client,
    OneWayCall,
    StreamItem,
    StreamError,
    Reminder,
    OutboxCallback,
}

/// <param name="Hash">Depends on all that the account has done, and on its order.</param>
/// <param name="Queued">The length of the account's queue.</param>
public sealed record AccountState(long Balance, long Hash, int Queued)
{
    /// <summary>Adds a text to a hash, as FNV-1a does.</summary>
    public static long Mix(long hash, string text)
    {
        foreach (var character in text)
            hash = unchecked((hash ^ character) * 0x100000001B3);
        return hash;
    }
}

/// <summary>A transaction that a replica begins.</summary>
/// <param name="Time">The agreed time.</param>
/// <param name="Hash">The account's <see cref="AccountState.Hash"/> before the transaction.</param>
public sealed record Attempt(string Name, CallKind Kind, Trigger Trigger, int Account, DateTimeOffset Time, long Hash);

/// <summary>The event that each transaction publishes. So the log of events is the history of all accounts.</summary>
/// <param name="Outbox">What a callback has received; null for any other transaction.</param>
public sealed record TransactionRecord(
    Attempt Attempt,
    int Noise,
    AccountState After,
    OutboxResult<int>? Outbox = null
);

/// <param name="Name">The name of the callback's script.</param>
public sealed record Question(string Name, Handling Handling) : IOutboxRequest<int>;
