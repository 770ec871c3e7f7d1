using System.Numerics;
using Orleans;
using Orleans.Concurrency;

namespace OrleansPbft.Simulator.Grains;

/// <summary>Has a member of each kind that a table treats in its own way.</summary>
public interface IDeed : IReplicatedGrain, IGrainWithStringKey
{
    Task Issue(DeedTerms terms);

    [ReadOnly]
    Task<DeedTerms?> Read();
}

/// <summary>Remembers each call, so that a test sees which rows of a table have run, and in which order.</summary>
public interface ITill : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Add(int amount, string note = "none");

    Task AddAll(List<TillEntry> entries, string note = "none");

    Task SetClosed(bool isClosed);

    [ReadOnly]
    Task<List<int>> Amounts();
}

public enum DeedKind
{
    Wind,
    SolarPower,
}

[Flags]
public enum DeedRights
{
    Sell = 1,
    Split = 2,
}

public sealed record TillEntry(int Amount, string? Text = null);

public sealed record DeedPlace([property: Id(0)] string? Town, [property: Id(1)] int? Floor);

public sealed record DeedTerms(
    [property: Id(0)] string Owner,
    [property: Id(1)] decimal Price,
    [property: Id(2)] DateOnly ValidUntil,
    [property: Id(3)] DeedKind Kind = DeedKind.Wind,
    [property: Id(4)] string? Note = "new",
    [property: Id(5)] DeedPlace? Place = null,
    long Units = 1,
    double? Share = null,
    bool IsGreen = false,
    DateTimeOffset? Signed = null,
    DateTime? Seen = null,
    TimeOnly? Opens = null,
    TimeSpan Term = default,
    Guid? Serial = null,
    char? Grade = null,
    BigInteger? Huge = null,
    DeedRights Rights = 0,
    byte[]? Seal = null,
    List<DeedPlace>? Earlier = null,
    Dictionary<string, (int, DeedPlace?)>? Shares = null
);

[AllowRead(GrainData.Keys | GrainData.State)]
public sealed class Deed : ReplicatedGrain, IDeed
{
    private DeedTerms? _terms;

    [Indexed]
    public string? Owner => _terms?.Owner is { Length: < 100 } owner ? owner : null;

    public Task Issue(DeedTerms terms)
    {
        _terms = terms;
        return Task.CompletedTask;
    }

    public Task<DeedTerms?> Read() => Task.FromResult(_terms);
}

[AllowRead(GrainData.Keys | GrainData.State)]
public sealed class Till : ReplicatedGrain, ITill
{
    private readonly List<int> _amounts = [];
    private string _note = "";
    private bool _isClosed;

    public Task Add(int amount, string note = "none")
    {
        if (amount < 0 || _isClosed)
            throw new InvalidOperationException(_isClosed ? "The till is closed." : $"{amount} is negative.");
        _amounts.Add(amount);
        _note = note == _note ? _note : note;
        return Task.CompletedTask;
    }

    public async Task AddAll(List<TillEntry> entries, string note = "none")
    {
        foreach (var entry in entries)
            await Add(entry.Amount, note);
    }

    public Task SetClosed(bool isClosed)
    {
        _isClosed = isClosed;
        return Task.CompletedTask;
    }

    public Task<List<int>> Amounts() => Task.FromResult(_amounts);
}
