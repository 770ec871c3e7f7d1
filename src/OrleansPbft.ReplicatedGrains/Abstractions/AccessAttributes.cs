namespace OrleansPbft;

/// <summary>
/// Lets only other replicated grains call a method, or all methods of a class or interface. The replicas check this.
/// Any other caller receives an <see cref="UnauthorizedAccessException"/>.
/// </summary>
/// <param name="callers">The interfaces of the grains that may call. An empty list allows all grains.</param>
[AttributeUsage(AttributeTargets.Method | AttributeTargets.Class | AttributeTargets.Interface)]
public sealed class GrainsOnlyAttribute(params Type[] callers) : Attribute
{
    /// <summary>The interfaces of the grains that may call; empty for all.</summary>
    public IReadOnlyList<Type> Callers { get; } = callers;
}

/// <summary>
/// Exempts calls from other replicated grains from <c>[Authorize]</c>. Such a call is allowed even if the client that
/// started the chain of calls lacks the required role, or if there is no client, as in a reminder. Direct calls from
/// clients still need the role.
/// </summary>
/// <remarks>
/// The exempted grains must check their own callers, because anybody who can make them call the method gains this right
/// too. On a class or an interface, the attribute does not lift an <c>[Authorize]</c> on an individual method.
/// </remarks>
/// <param name="callers">The interfaces of the grains that may call. An empty list allows all grains.</param>
[AttributeUsage(AttributeTargets.Method | AttributeTargets.Class | AttributeTargets.Interface)]
public sealed class AllowGrainsAttribute(params Type[] callers) : Attribute
{
    /// <summary>The interfaces of the grains that may call; empty for all.</summary>
    public IReadOnlyList<Type> Callers { get; } = callers;
}

/// <summary>
/// Lets replicated grains receive the stream items that this class publishes, regardless of which client made them
/// subscribe. Without this attribute, an <see cref="AllowReadAttribute"/> must grant <see cref="GrainData.Events"/> to
/// that client.
/// </summary>
/// <remarks>The subscribing grains must check to whom they reveal the items. Implicit subscribers always receive the items.</remarks>
/// <param name="subscribers">The interfaces of the grains that may subscribe. An empty list allows all grains.</param>
[AttributeUsage(AttributeTargets.Class)]
public sealed class AllowSubscribersAttribute(params Type[] subscribers) : Attribute
{
    /// <summary>The interfaces of the grains that may subscribe; empty for all.</summary>
    public IReadOnlyList<Type> Subscribers { get; } = subscribers;
}

/// <summary>What clients can read of a grain type without calling a method.</summary>
[Flags]
public enum GrainData
{
    /// <summary>Nothing.</summary>
    None = 0,

    /// <summary>The keys of the grains that exist.</summary>
    Keys = 1,

    /// <summary>Each grain's fields and states, the entries of its collections, and its scheduled work.</summary>
    State = 2,

    /// <summary>The events that the grains publish.</summary>
    Events = 4,

    /// <summary>
    /// Who changed each grain, when, and through which method (<see cref="KeepHistoryAttribute"/>). The values and
    /// events in a history also need <see cref="State"/> and <see cref="Events"/>. Together with <see cref="State"/>,
    /// it reveals the arguments and results of other clients' direct calls to the grain in the ledger.
    /// </summary>
    History = 8,

    /// <summary>
    /// All states and collections, and a feed of their changes, for projections that copy them into a database. The
    /// replicas keep that feed only for classes that allow this.
    /// </summary>
    Changes = 16,
}

/// <summary>
/// Lets clients read the keys, states, events, history or changes of all grains of a class. Without this attribute, no
/// client can read them. The operator of a replica can always read everything.
/// </summary>
/// <param name="data">The kinds of data that clients may read.</param>
/// <example>
/// <code>
/// [AllowRead(GrainData.Keys | GrainData.State, Roles = "auditor")]
/// [AllowRead(GrainData.Events, OwnerOnly = true)]
/// public sealed class Account : ReplicatedGrain, IAccount { /* ... */ }
/// </code>
/// </example>
/// <remarks>
/// On a property with an <see cref="IndexedAttribute"/>, the data must be <see cref="GrainData.Keys"/>, and the rule
/// allows queries of that index. With <see cref="OwnerOnly"/>, a query must fix the first part to the client's name,
/// or to an <c>@</c> and its domain.
/// </remarks>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Property, AllowMultiple = true)]
public sealed class AllowReadAttribute(GrainData data) : Attribute
{
    /// <summary>The kinds of data that clients may read.</summary>
    public GrainData Data { get; } = data;

    /// <summary>Comma-separated roles, of which the client needs one. Null lets every client read.</summary>
    public string? Roles { get; set; }

    /// <summary>
    /// True to restrict a client to the grains that it owns (see <see cref="ReplicatedGrain.Owners"/>), and to the
    /// streams whose key is its name, or an <c>@</c> and its domain. The attribute then does not allow listing keys or
    /// watching all grains, and a projection gets only the client's own grains.
    /// </summary>
    public bool OwnerOnly { get; set; }

    internal bool Allows(GrainData wanted, ClientInfo? client, bool isOwner) =>
        Data.HasFlag(wanted)
        && (Roles is null || SplitRoles(Roles).Intersect(client?.Roles ?? []).Any())
        && (!OwnerOnly || isOwner);

    internal static string[] SplitRoles(string? roles) =>
        roles?.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries) ?? [];
}
