namespace OrleansPbft;

/// <summary>Identifies an index of a grain type in queries. Immutable.</summary>
/// <remarks>
/// Declare it as a static property of the grain's interface. Clients can then use the index without the grain's class,
/// and the build of that class fails (PBFT013) if it has no such index.
/// </remarks>
/// <typeparam name="TGrain">The grain's interface.</typeparam>
/// <example>
/// <code>
/// public interface IAsset : IReplicatedGrain, IGrainWithStringKey
/// {
///     static IndexName&lt;IAsset&gt; ByOwner =&gt; new("Owner");
/// }
/// </code>
/// </example>
public sealed record IndexName<TGrain> : IDeclaredName
    where TGrain : IReplicatedGrain
{
    private readonly string _name;

    /// <summary>Identifies the index of a property.</summary>
    /// <param name="name">The name of the class's property that has an <see cref="IndexedAttribute"/>.</param>
    /// <exception cref="ArgumentException"><paramref name="name"/> is null or empty.</exception>
    public IndexName(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        _name = name;
    }

    /// <summary>Returns the name, as the console and the HTTP API take it.</summary>
    public override string ToString() => _name;

    string? IDeclaredName.FindProblem(GrainClass grain) =>
        Array.Exists(grain.Indexes, index => index.Name == _name)
            ? null
            : $"names the index '{_name}', but the [Indexed] properties of {grain.Type.Name} are: {IDeclaredName.Join(grain.Indexes.Select(static index => index.Name))}.";
}
