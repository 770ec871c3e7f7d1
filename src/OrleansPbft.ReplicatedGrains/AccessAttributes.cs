namespace OrleansPbft;

/// <summary>
/// Lets only other replicated grains call a method, or all methods of a class or interface. Every replica checks this.
/// Any other caller gets an <see cref="UnauthorizedAccessException"/>.
/// </summary>
/// <param name="callers">The interfaces of the grains that may call. Without any, all grains may.</param>
[AttributeUsage(AttributeTargets.Method | AttributeTargets.Class | AttributeTargets.Interface)]
public sealed class GrainsOnlyAttribute(params Type[] callers) : Attribute
{
    /// <summary>The interfaces of the grains that may call; empty for all.</summary>
    public IReadOnlyList<Type> Callers { get; } = callers;
}

/// <summary>
/// Lets other replicated grains call a method although its <c>[Authorize]</c> would refuse the client, or although there
/// is none, as in a reminder. Clients themselves still need their roles.
/// </summary>
/// <remarks>Those grains must check who calls them, because whoever can make them call gets this right too. On a class or an interface, it lifts only the <c>[Authorize]</c> of such a type.</remarks>
/// <param name="callers">The interfaces of the grains that may call. Without any, all grains may.</param>
[AttributeUsage(AttributeTargets.Method | AttributeTargets.Class | AttributeTargets.Interface)]
public sealed class AllowGrainsAttribute(params Type[] callers) : Attribute
{
    /// <summary>The interfaces of the grains that may call; empty for all.</summary>
    public IReadOnlyList<Type> Callers { get; } = callers;
}

/// <summary>
/// Lets replicated grains get the stream items that this class publishes, whoever has made them subscribe. Otherwise
/// the caller that made a subscription needs <see cref="AllowReadAttribute"/> for <see cref="GrainData.Events"/>.
/// </summary>
/// <remarks>Those grains must check to whom they show the items. Implicit subscribers always get the items.</remarks>
/// <param name="subscribers">The interfaces of the grains that may subscribe. Without any, all grains may.</param>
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

    /// <summary>The fields and states of each grain, as JSON.</summary>
    State = 2,

    /// <summary>The events that the grains publish.</summary>
    Events = 4,

    /// <summary>
    /// The ledger's entries that changed each grain, and the arguments and results of the calls that others made to it.
    /// </summary>
    History = 8,

    /// <summary>
    /// All states and collections, and a feed of their changes, for projections. The replicas keep that feed only for
    /// classes that allow this.
    /// </summary>
    Changes = 16,
}

/// <summary>
/// Lets clients read the keys, states, events or history of all grains of a class. Without it, no client can. The
/// operator of a replica can always read everything.
/// </summary>
/// <param name="data">What they may read.</param>
[AttributeUsage(AttributeTargets.Class, AllowMultiple = true)]
public sealed class AllowReadAttribute(GrainData data) : Attribute
{
    /// <summary>What they may read.</summary>
    public GrainData Data { get; } = data;

    /// <summary>Roles, separated by commas, of which the client needs one. Null lets every client read.</summary>
    public string? Roles { get; set; }

    /// <summary>
    /// True to let a client read only of the grain whose key is its name. It then cannot list keys, or watch all grains.
    /// </summary>
    public bool OwnerOnly { get; set; }
}
