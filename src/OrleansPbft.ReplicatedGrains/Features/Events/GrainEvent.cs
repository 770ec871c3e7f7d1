namespace OrleansPbft;

/// <summary>An event that a replicated grain has published. At least f + 1 replicas have confirmed the event.</summary>
public sealed class GrainEvent
{
    private readonly GrainEventDocument _event;
    private readonly ValueReader _reader;

    internal GrainEvent(GrainEventDocument published, ValueReader reader) => (_event, _reader) = (published, reader);

    /// <summary>The event's position among all events. Store the position to resume watching after this event.</summary>
    public EventPosition Position => _event.Position;

    /// <summary>The time that the replicas agreed on for the call that published the event.</summary>
    public DateTimeOffset Time => _event.Time;

    /// <summary>The key of the publishing grain, as text.</summary>
    public string Key => _event.Key;

    /// <summary>The name of the event's class without its namespace, such as <c>Paid</c>.</summary>
    /// <remarks>An <c>[Alias]</c> stands for the full name, so <c>[Alias("Bank.Paid")]</c> also gives <c>Paid</c>.</remarks>
    public string Name => _event.Name;

    /// <summary>The event as JSON, with the names that its members had when it was published.</summary>
    public JsonElement Data => _event.Data;

    /// <summary>True if the grain has erased the event. Its name is then <c>$erased</c>, and its data is null.</summary>
    public bool IsErased => Name == StoredEvent.ErasedName;

    /// <summary>
    /// Deserializes the event if its class is <typeparamref name="T"/>, a derived class in the same assembly, or a case of
    /// that union.
    /// </summary>
    /// <remarks>A class is identified by its <c>[Alias]</c>, or else by its namespace and name.</remarks>
    /// <returns>True if <paramref name="value"/> is the event; false if the event is of a different class.</returns>
    /// <exception cref="PbftResultUnreadableException">
    /// The class matches, but the data does not fit it, for example because the class lacks a member.
    /// </exception>
    public bool TryGet<T>([NotNullWhen(true)] out T? value)
    {
        var codecs = Codecs.For(typeof(T).Assembly);
        var (type, close) = Array.Find(Candidates<T>.Types, candidate =>
            TypeNames.IsNamed(candidate.Type, Name, _event.Namespace)
        );
        value = type is null ? default : (T)close(Read(codecs.Of(type))!);
        return type is not null;
    }

    /// <summary>Formats the event for display.</summary>
    /// <returns>The position, key, name and data, separated by spaces.</returns>
    public override string ToString() => $"{Position} {Key} {Name} {Data}";

    /// <summary>Reads the value of an event or a stream item.</summary>
    internal object? Read(Codec codec)
    {
        try
        {
            var reader = _event.Retired is { } names ? _reader with { Unsent = new(names, Name, codec.Type) } : _reader;
            return reader.ReadPayload(codec, Payload.Of(_event), Name);
        }
        catch (Exception failure) // reading may run the application's code, such as GetHashCode
        {
            throw PbftResultUnreadableException.Of($"The call that published at {Position}", failure);
        }
    }

    private static class Candidates<T>
    {
        public static readonly (Type Type, Func<object, object> Close)[] Types =
        [
            .. Codecs.For(typeof(T).Assembly).EventsOf(typeof(T)),
        ];
    }
}
