using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft;

/// <summary>An event that a replicated grain has published, as f + 1 or more replicas confirmed it.</summary>
public sealed class GrainEvent
{
    private readonly GrainEventDocument _event;
    private readonly ValueReader _reader;

    internal GrainEvent(GrainEventDocument published, ValueReader reader) => (_event, _reader) = (published, reader);

    /// <summary>Its position among all events. Keep it to resume after this event.</summary>
    public EventPosition Position => _event.Position;

    /// <summary>The agreed time of its transaction.</summary>
    public DateTimeOffset Time => _event.Time;

    /// <summary>The key of the grain that published it, as text.</summary>
    public string Key => _event.Key;

    /// <summary>The name or <c>[Alias]</c> of its class.</summary>
    public string Name => _event.Name;

    /// <summary>The event as JSON, with the names of its members.</summary>
    public JsonElement Data => _event.Data;

    /// <summary>Reads the event if it has the name of this class.</summary>
    /// <exception cref="OperationRejectedException">The name matches, but the class lacks a member.</exception>
    public bool TryGet<T>([NotNullWhen(true)] out T? value)
    {
        value = default;
        if (Name != NameOf(typeof(T)))
            return false;
        value = (T)_reader.ReadAll(Codecs.For(typeof(T).Assembly).Of(typeof(T)), Data, "The event")!;
        return true;
    }

    /// <summary>Position, key, name and data in one line.</summary>
    public override string ToString() => $"{Position} {Key} {Name} {Data}";

    internal static string NameOf(Type type) => TypeNames.AliasOf(type) ?? TypeNames.Describe(type);
}
