using System.Collections.Concurrent;
using System.Runtime.CompilerServices;

namespace OrleansPbft.Client;

/// <summary>
/// Tracks the types for which a caller skipped fields while decoding, because the replicas' version of the type
/// declares more fields. Sending such a type back would reset those fields (ADR 0075). Thread-safe.
/// </summary>
/// <remarks>
/// Types are remembered and not objects, because <c>with</c> and constructors make copies. One instance serves one
/// client, or all clients of one host, because another cluster may run another version.
/// </remarks>
internal sealed class SkippedMembers
{
    private static readonly ConditionalWeakTable<IPbftClient, SkippedMembers> ByClient = [];

    private readonly ConcurrentDictionary<Type, string> _first = new();

    /// <summary>Gets the instance of a client that shares none.</summary>
    public static SkippedMembers Of(IPbftClient client) => ByClient.GetOrCreateValue(client);

    public void Add(Type type, string member) => _first.TryAdd(type, member);

    /// <summary>Returns the first member that was skipped with a value; null if there is none.</summary>
    public string? Find(Type type) => _first.GetValueOrDefault(type);
}
