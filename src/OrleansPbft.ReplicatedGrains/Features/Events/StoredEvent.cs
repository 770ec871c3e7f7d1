using System.Text.Json;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>An entry of an <see cref="EventLog"/>.</summary>
/// <inheritdoc cref="GrainEventDocument" path="/param"/>
/// <param name="Time">The agreed time, in microseconds.</param>
[StoredAsArray(Added = 1)]
internal sealed record StoredEvent(
    EventPosition Position,
    long Time,
    string Key,
    string Name,
    Payload Data,
    string? Namespace = null
)
{
    public const string ErasedName = "$erased";

    /// <summary>What is left of an erased event. Subscribers may still resume at its position.</summary>
    public StoredEvent Erased =>
        new(Position, Time, Key, ErasedName, Payload.Null) { Previous = Previous, Number = Number };

    /// <inheritdoc cref="GrainEventDocument.Publisher"/>
    public string? Publisher { get; init; }

    /// <summary>The <see cref="KnownTypes.NameOf"/> of a stream item or a generic event, for upgrade checks.</summary>
    public string? Class { get; init; }

    /// <summary>The previous event of the key, or else a dropped position after which the key has had no event.</summary>
    public EventPosition Previous { get; init; }

    /// <summary>Counts the events that <see cref="Previous"/> links, from 1. It is 0 in a log that is not read by key.</summary>
    public long Number { get; init; }

    /// <summary>The grain that has sent a stream item or called an observer. See <see cref="FindSender"/>.</summary>
    public string? Sender { get; init; }

    /// <summary>
    /// Finds the grain whose erasure hides a stream item or the call of an observer. An item without a <see cref="Sender"/>
    /// counts for the grain that has its stream's key. That saves bytes, and is the best guess for FormatVersion 1.
    /// </summary>
    public GrainPath? FindSender() =>
        Sender is not null ? GrainPath.Parse(Sender)
        : Publisher is null ? null
        : new GrainPath(Publisher, Key);

    /// <summary>Returns the event without what its publisher has retired; null if that is the whole class of the event.</summary>
    /// <param name="format">The FormatVersion. In version 1, replicas of the earlier release serve retired members.</param>
    public StoredEvent? WithoutRetired(GrainClass? publisher, int format) =>
        FindRetirement(publisher) is not null ? null
        : format > 1
        && publisher is not null
        && FindType(publisher.KnownTypes) is { } type
        && publisher.Codecs.Of(type) is var codec
        && MemberFilter.HasRetired(codec)
            ? this with
            {
                Data = MemberFilter.OfRetired.Apply(codec, Data),
            }
        : this;

    /// <summary>Returns null if the class is gone, or is anonymous.</summary>
    public Type? FindType(KnownTypes known) => Class is null ? known.Find(Name, Namespace) : known.Find(Class);

    /// <inheritdoc cref="GrainClass.FindRetiredEvent" path="/summary"/>
    public string? FindRetirement(GrainClass? publisher) =>
        publisher?.RetiredEvents is [_, ..] ? publisher.FindRetiredEvent(Name, Class ?? $"{Namespace}.{Name}") : null;

    /// <inheritdoc cref="GrainEventDocument.Retired"/>
    public string[]? FindRetiredMembers(GrainClass? publisher) =>
        Name != ErasedName
        && publisher is not null
        && FindType(publisher.KnownTypes) is { } type
        && RetiredMembers.NamesIn(publisher.Codecs.Of(type)) is [_, ..] names
            ? names
            : null;

    /// <summary>Converts the event for a subscriber. That needs no class of the application.</summary>
    public GrainEventDocument ToDocument()
    {
        var json = StoredForm.ToJson(Data.Bytes, dropsLabels: true);
        var hasLabels =
            Data.Bytes.Contains((byte)StoredForm.LabelMark) && StoredForm.ToJson(Data.Bytes).Length > json.Length;
        return new(Position, new Instant(Time).ToDateTimeOffset(), Key, Name, JsonElement.Parse(json), Namespace)
        {
            Publisher = Publisher,
            Stored = hasLabels ? Data.Bytes : null,
        };
    }
}
