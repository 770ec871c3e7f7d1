namespace OrleansPbft;

/// <summary>Identifies a durable collection of a grain type, for clients that read its entries. Immutable.</summary>
/// <remarks>
/// Declare it as a static property of the grain's interface. Clients can then read the collection without the grain's
/// class, and the build of that class fails (PBFT013) if it has no such collection, or one with other entries.
/// </remarks>
/// <typeparam name="TGrain">The grain's interface.</typeparam>
/// <typeparam name="TEntry">The type of the elements; for a dictionary, a <see cref="KeyValuePair{TKey, TValue}"/>.</typeparam>
/// <example>
/// <code>
/// public interface IShop : IReplicatedGrain, IGrainWithStringKey
/// {
///     static CollectionName&lt;IShop, KeyValuePair&lt;long, Order&gt;&gt; Orders =&gt; new("orders");
/// }
/// </code>
/// </example>
public sealed record CollectionName<TGrain, TEntry> : IDeclaredName
    where TGrain : IReplicatedGrain
{
    private readonly string _name;

    /// <summary>Identifies a collection that the class's constructor injects.</summary>
    /// <param name="name">The name in the collection's <c>[FromKeyedServices]</c> attribute.</param>
    /// <exception cref="ArgumentException"><paramref name="name"/> is null or empty.</exception>
    public CollectionName(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        _name = name;
    }

    /// <summary>Returns the name, as the console and the HTTP API take it.</summary>
    public override string ToString() => _name;

    string? IDeclaredName.FindProblem(GrainClass grain) =>
        Array.Find(grain.Facets, facet => facet.IsCollection && facet.Name == _name)?.Codec.Type switch
        {
            null =>
                $"names the collection '{_name}', but the durable collections of {grain.Type.Name} are: {IDeclaredName.Join(grain.Facets.Where(static facet => facet.IsCollection).Select(static facet => facet.Name))}.",
            var entry when entry != typeof(TEntry) =>
                $"has entries of the type {TypeNames.Describe(typeof(TEntry))}, but those of the collection '{_name}' are {TypeNames.Describe(entry)}.",
            _ => null,
        };
}
