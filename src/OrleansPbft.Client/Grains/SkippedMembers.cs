namespace OrleansPbft.Client;

/// <summary>
/// Tracks the types for which a caller skipped fields while decoding, because the replicas' version of the type
/// declares more fields. Sending such a type back would reset those fields
/// (docs/internals/values.md#calls-are-encoded-by-their-caller). Thread-safe.
/// </summary>
/// <remarks>
/// Types are remembered and not objects, because <c>with</c> and constructors make copies. One instance serves one
/// client, or all clients of one host, because another cluster may run another version.
/// </remarks>
internal sealed class SkippedMembers
{
    private static readonly ConditionalWeakTable<IPbftClient, SkippedMembers> ByClient = [];

    private readonly ConcurrentDictionary<Type, string> _first = new();
    private readonly ConcurrentDictionary<Type, ImmutableHashSet<string>> _nulls = new();
    private volatile bool _hasAny;

    /// <summary>Gets the instance of a client that shares none.</summary>
    public static SkippedMembers Of(IPbftClient client) => ByClient.GetOrCreateValue(client);

    public void Add(Type type, string member, bool isNull)
    {
        _hasAny = true;
        if (isNull)
            _nulls.AddOrUpdate(type, static (_, name) => [name], static (_, known, name) => known.Add(name), member);
        else
            _first.TryAdd(type, member);
    }

    /// <summary>Returns null if nothing was skipped.</summary>
    public Check? BeginCheck() => _hasAny ? new(this) : null;

    /// <summary>Sees the types of one call's arguments.</summary>
    internal sealed class Check(SkippedMembers skipped)
    {
        private readonly SortedSet<string> _names = new(StringComparer.Ordinal);

        /// <inheritdoc cref="GrainCall.Skipped"/>
        public string[]? Nulls => _names.Count == 0 ? null : [.. _names];

        /// <summary>Notes that a type is sent. Returns its first member that was skipped with a value; null if there is none.</summary>
        public string? Add(Type type)
        {
            if (skipped._nulls.TryGetValue(type, out var names))
                _names.UnionWith(names);
            return skipped._first.GetValueOrDefault(type);
        }
    }
}
