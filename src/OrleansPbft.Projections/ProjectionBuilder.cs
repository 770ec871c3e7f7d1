using OrleansPbft.Projections;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft;

/// <summary>Says which values of which grains become rows (docs/guides/projections.md).</summary>
public sealed class ProjectionBuilder
{
    internal ProjectionBuilder() { }

    /// <summary>Change it when a mapping computes other rows. The tables are then filled anew.</summary>
    public int Version { get; set; }

    internal List<Mapping> Mappings { get; } = [];

    /// <summary>Chooses a type of grains. Its class must allow the client to read <see cref="GrainData.Changes"/>.</summary>
    public GrainProjectionBuilder From<TGrain>()
        where TGrain : IReplicatedGrain => new(this, GrainInterface.Of(typeof(TGrain)).Name);
}

/// <summary>Maps the values of one type of grains. Each class of rows belongs to one mapping.</summary>
/// <remarks>
/// A mapping gets the grain's key and a value, and returns a new row, or null for none. The value's type is the grain's
/// own, or one with some of its members under the same names or ids.
/// </remarks>
public sealed class GrainProjectionBuilder
{
    private readonly ProjectionBuilder _projection;
    private readonly string _grain;

    internal GrainProjectionBuilder(ProjectionBuilder projection, string grain) =>
        (_projection, _grain) = (projection, grain);

    /// <summary>Makes a row of the fields of each grain. A field <c>_cents</c> is the member <c>Cents</c>.</summary>
    /// <exception cref="ArgumentException">The class of rows has a mapping already, or the value's type cannot be read.</exception>
    public GrainProjectionBuilder MapFields<TFields, TRow>(Func<string, TFields, TRow?> map)
        where TRow : ProjectedRow => Add(GrainRecord.Fields, map);

    /// <summary>Makes a row of a state of each grain. The name of <c>State</c> is <c>state</c>.</summary>
    /// <inheritdoc cref="MapFields" path="/exception"/>
    public GrainProjectionBuilder MapState<TState, TRow>(string name, Func<string, TState, TRow?> map)
        where TRow : ProjectedRow => Add(name, map);

    /// <summary>Makes a row of each entry of a durable collection. That of a dictionary is a <see cref="KeyValuePair{TKey, TValue}"/>.</summary>
    /// <inheritdoc cref="MapFields" path="/exception"/>
    public GrainProjectionBuilder MapCollection<TEntry, TRow>(string name, Func<string, TEntry, TRow?> map)
        where TRow : ProjectedRow => Add(CollectionHeader.MemberOf(name), map);

    private GrainProjectionBuilder Add<TValue, TRow>(string member, Func<string, TValue, TRow?> map)
        where TRow : ProjectedRow
    {
        ArgumentNullException.ThrowIfNull(map);
        if (_projection.Mappings.Exists(static one => one.Row == typeof(TRow)))
            throw new ArgumentException(
                $"{typeof(TRow).Name} has a mapping already. Give each its own class of rows.",
                nameof(map)
            );
        var codec = Codecs.For(map.Method.Module.Assembly).Of(typeof(TValue));
        if (
            Codecs.Walk(typeof(TValue).Name, codec).FirstOrDefault(static one => one.Codec.Problem is not null) is
            (var path, { } unsupported)
        )
            throw new ArgumentException($"{path} {unsupported.Problem}", nameof(map));
        _projection.Mappings.Add(new Mapping<TValue, TRow>(_grain, member, codec, map));
        return this;
    }
}
