using Microsoft.AspNetCore.Authorization;
using Orleans.Streams;
using OrleansPbft;

namespace Register;

/// <summary>Records who holds a part. Its key is the part's serial number.</summary>
public interface IPart : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>The namespace of the streams of <see cref="Moved"/>. The key of an organisation's stream is its <c>@domain</c>.</summary>
    const string Moves = "moves";

    /// <summary>Enters a part that the caller's organisation holds.</summary>
    [Authorize(Roles = "clerk")]
    Task Enter(string model, decimal price, DateOnly madeOn);

    /// <summary>Hands the part to an organisation, such as <c>@rail</c>, or to a colleague, such as <c>bob@acme</c>.</summary>
    [Authorize(Roles = "clerk")]
    Task Transfer(string recipient);
}

/// <summary>A part has changed hands.</summary>
/// <param name="Part">Its serial number.</param>
/// <param name="From">Who has held it.</param>
/// <param name="To">Who holds it now.</param>
public sealed record Moved(string Part, string From, string To);

/// <inheritdoc cref="IPart"/>
[KeepHistory]
[AllowRead(GrainData.State | GrainData.Events | GrainData.History, OwnerOnly = true)]
[AllowRead(GrainData.Keys | GrainData.State | GrainData.History | GrainData.Changes, Roles = "auditor")]
public sealed class Part : ReplicatedGrain, IPart
{
    private const int MaxModelLength = 100;

    private string? _holder;

    /// <summary>What the part is.</summary>
    public string Model { get; private set; } = "";

    /// <summary>What it has cost.</summary>
    public decimal Price { get; private set; }

    /// <summary>The day on which it was made.</summary>
    public DateOnly MadeOn { get; private set; }

    /// <summary>The organisation that holds the part. Each can list its own parts.</summary>
    [Indexed, AllowRead(GrainData.Keys, OwnerOnly = true)]
    public string? Organisation => _holder is null ? null : OrganisationOf(_holder);

    /// <inheritdoc/>
    protected override IEnumerable<string> Owners => Organisation is { } owner ? [owner] : [];

    /// <inheritdoc/>
    public Task Enter(string model, decimal price, DateOnly madeOn)
    {
        if (_holder is not null)
            throw new InvalidOperationException($"{Key} is in the register already.");
        if (model.Length is 0 or > MaxModelLength || price < 0)
            throw new ArgumentException(
                $"A part needs a model of 1 to {MaxModelLength} characters, and a price from 0."
            );
        (_holder, Model, Price, MadeOn) = ($"@{CallerDomain}", model, price, madeOn);
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public async Task Transfer(string recipient)
    {
        if (_holder is null || Organisation != $"@{CallerDomain}")
            throw new UnauthorizedAccessException($"Your organisation does not hold {Key}.");
        if (
            recipient.IndexOf('@', StringComparison.Ordinal) is < 0
            || (recipient[0] != '@' && OrganisationOf(recipient) != Organisation)
        )
            throw new ArgumentException($"Name an organisation, such as @rail, or a colleague at {Organisation}.");
        if (!(recipient is ['@', .. var domain] ? DomainExists(domain) : NameExists(recipient)))
            throw new ArgumentException($"There is no {recipient}.");
        Moved moved = new(Key, _holder, recipient);
        _holder = recipient;

        // The seller can no longer read this grain, but still owns its own stream.
        foreach (var organisation in new[] { OrganisationOf(moved.From), OrganisationOf(moved.To) }.Distinct())
            await this.GetStreamProvider("any").GetStream<Moved>(IPart.Moves, organisation).OnNextAsync(moved);
    }

    private static string OrganisationOf(string holder) => holder[holder.LastIndexOf('@')..];
}
