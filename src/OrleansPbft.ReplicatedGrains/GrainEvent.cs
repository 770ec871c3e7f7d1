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

    /// <summary>Reads the event if it is of this type, or of a derived one that is declared beside it.</summary>
    /// <remarks>A class is known by its <c>[Alias]</c>, or else by its name with its namespace.</remarks>
    /// <exception cref="OperationRejectedException">It is of that class, but the class lacks a member.</exception>
    public bool TryGet<T>([NotNullWhen(true)] out T? value)
    {
        var codecs = Codecs.For(typeof(T).Assembly);
        var type = Array.Find(Candidates<T>.Types, one => IsOf(one, _event));
        value = type is null ? default : (T)_reader.ReadAll(codecs.Of(type), Data, "The event")!;
        return type is not null;
    }

    /// <summary>Position, key, name and data in one line.</summary>
    public override string ToString() => $"{Position} {Key} {Name} {Data}";

    internal static string NameOf(Type type) => TypeNames.AliasOf(type) ?? TypeNames.Describe(type);

    internal static string? NamespaceOf(Type type) =>
        TypeNames.AliasOf(type) is not null ? null
        : type.DeclaringType is { } outer ? outer.FullName
        : type.Namespace;

    internal static bool IsOf(Type type, GrainEventDocument published) =>
        NameOf(type) == published.Name && NamespaceOf(type) == published.Namespace;

    private static class Candidates<T>
    {
        public static readonly Type[] Types = [typeof(T), .. Codecs.For(typeof(T).Assembly).DerivedFrom(typeof(T))];
    }
}
