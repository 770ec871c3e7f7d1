using Orleans.Concurrency;

namespace OrleansPbft.ReplicatedGrains.Tests;

public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    ValueTask<long> Deposit(long cents);

    ValueTask Transfer(string to, long cents);

    /// <summary>Transfers money, and catches the exception if the other account refuses.</summary>
    Task<string> TryTransfer(string to, long cents);

    Task Rename(Profile profile, CancellationToken cancellationToken = default);

    [ReadOnly]
    ValueTask<long> Balance();

    [ReadOnly]
    Task<Profile?> Who();

    Task<string> Meet();

    Task Close();
}

public sealed class AccountState
{
    public long Cents { get; set; }

    public Profile? Profile { get; set; }
}

[GenerateSerializer]
public sealed record Profile(
    string Name,
    decimal Limit,
    Colour Colour,
    IReadOnlyList<string> Tags,
    Dictionary<string, int> Scores,
    DateOnly? Born = null
);

public enum Colour
{
    Red,
    Green,
}

public sealed class Account(Fees fees) : ReplicatedGrain<AccountState>, IAccount
{
    public ValueTask<long> Deposit(long cents) => new(State.Cents += cents - fees.Cents);

    public async ValueTask Transfer(string to, long cents)
    {
        await GrainFactory.GetGrain<IAccount>(to).Deposit(cents);
        State.Cents -= cents;
        if (State.Cents < 0)
            throw new InvalidOperationException($"{Key} is {-State.Cents} cents short.");
    }

    public async Task<string> TryTransfer(string to, long cents)
    {
        State.Cents++;
        try
        {
            await GrainFactory.GetGrain<IAccount>(to).Transfer("nobody", cents);
            return "done";
        }
        catch (InvalidOperationException refusal)
        {
            return refusal.Message;
        }
    }

    public Task Rename(Profile profile, CancellationToken cancellationToken)
    {
        State.Profile = profile;
        return Task.CompletedTask;
    }

    public ValueTask<long> Balance() => new(State.Cents);

    public Task<Profile?> Who() => Task.FromResult(State.Profile);

    public Task<string> Meet() => Task.FromResult($"{Caller} at {Now:O}, {Random.Next(1000)}");

    public Task Close() => ClearStateAsync();
}

/// <summary>A service that is injected into a grain's constructor.</summary>
public sealed record Fees(long Cents);
