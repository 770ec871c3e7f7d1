namespace OrleansPbft;

/// <summary>
/// Chooses which fields, states and collections of replicated grains are copied into database rows
/// (see <c>pbft docs projections</c>).
/// </summary>
public sealed class ProjectionBuilder
{
    internal ProjectionBuilder() { }

    /// <summary>
    /// The version of the mappings; 0 by default. A higher version fills the tables again, and so does a change of a
    /// mapping's code. Raise the version when you add or remove a mapping. A process never takes over tables that were
    /// filled by a higher version, or by another set of mappings with the same version.
    /// </summary>
    public int Version { get; set; }

    /// <summary>How far the tables may be behind the grains before the health check fails; 1 minute by default.</summary>
    public TimeSpan MaxLag { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The options of a client that only this projection uses; null by default, for the host's <see cref="PbftClient"/>,
    /// or else its <see cref="IPbftClient"/>.
    /// With its own key, a projection does not delay the application's calls. Its own client also reconnects if the
    /// silo serves a recovered cluster.
    /// </summary>
    public PbftClientOptions? Client { get; set; }

    internal List<Mapping> Mappings { get; } = [];

    /// <summary>The interface of a mapped grain, if they are private.</summary>
    internal Type? PrivateGrain { get; private set; }

    internal string[] Sources => [.. Mappings.Select(static mapping => mapping.Source).Distinct()];

    /// <summary>For how long PostgreSQL lets a process that has fallen silent keep the others out.</summary>
    internal TimeSpan Lease { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>Lists the grain data that is copied, each with its class of rows.</summary>
    internal string Tables =>
        string.Join(
            ' ',
            Mappings.Select(static mapping => $"{mapping.Source}={mapping.RowType.Name}").Order(StringComparer.Ordinal)
        );

    /// <summary>
    /// Selects the grain type to map. The grain class must allow the client to read <see cref="GrainData.Changes"/>.
    /// </summary>
    /// <typeparam name="TGrain">The grain's interface.</typeparam>
    /// <returns>A builder for the mappings of that grain type.</returns>
    /// <exception cref="OperationRejectedException">The type argument is not an interface.</exception>
    /// <exception cref="NotSupportedException">The projection would map both private and public grains.</exception>
    public GrainProjectionBuilder From<TGrain>()
        where TGrain : IReplicatedGrain
    {
        var contract = GrainInterface.Of(typeof(TGrain));
        if (Mappings.Count > 0 && contract.IsPrivate != (PrivateGrain is not null))
            throw new NotSupportedException(
                $"A projection follows either private or public grains. Map {contract.Type.Name} in another projection."
            );
        PrivateGrain = contract.IsPrivate ? contract.Type : null;
        return new(this, contract.Name);
    }

    /// <summary>Describes the functions of all mappings, with the values that they have captured by now.</summary>
    internal string DescribeCode() =>
        string.Concat(
            Mappings
                .OrderBy(static mapping => mapping.RowType.Name, StringComparer.Ordinal)
                .Select(static mapping => mapping.Function is var (map, value) ? new MappingCode(map, value) : null)
        );
}

/// <summary>Maps the values of one type of grains. Each class of rows belongs to one mapping.</summary>
/// <remarks>
/// A mapping function receives the grain's key and a value, and returns a new row, or null to leave the value out. The
/// value's type is either the type that the grain stores, or a type with a subset of its members under the same names.
/// If the function throws, the value is recorded as a <see cref="RefusedRow"/>.
/// </remarks>
public sealed class GrainProjectionBuilder
{
    private readonly ProjectionBuilder _projection;
    private readonly string _grain;

    internal GrainProjectionBuilder(ProjectionBuilder projection, string grain) =>
        (_projection, _grain) = (projection, grain);

    /// <summary>Maps the stored fields of each grain to one row. A field <c>_cents</c> is read into the member <c>Cents</c>.</summary>
    /// <param name="map">Creates the row from the grain's key and fields.</param>
    /// <returns>This builder.</returns>
    /// <exception cref="ArgumentException">The class of rows has a mapping already, or the value's type cannot be read.</exception>
    /// <exception cref="ArgumentNullException"><paramref name="map"/> is null.</exception>
    public GrainProjectionBuilder MapFields<TFields, TRow>(Func<string, TFields, TRow?> map)
        where TRow : ProjectedRow => Add(GrainRecord.Fields, map);

    /// <summary>Maps a named state of each grain to one row.</summary>
    /// <param name="name">The name of the state. For a grain's <c>State</c> property, pass <c>"state"</c>.</param>
    /// <param name="map">Creates the row from the grain's key and state.</param>
    /// <returns>This builder.</returns>
    /// <inheritdoc cref="MapFields" path="/exception"/>
    public GrainProjectionBuilder MapState<TState, TRow>(string name, Func<string, TState, TRow?> map)
        where TRow : ProjectedRow => Add(name, map);

    /// <summary>
    /// Maps each entry of a durable collection to one row. An entry of a dictionary is a
    /// <see cref="KeyValuePair{TKey, TValue}"/>.
    /// </summary>
    /// <param name="name">The name in the collection's <c>[FromKeyedServices]</c> attribute.</param>
    /// <param name="map">Creates the row from the grain's key and the entry.</param>
    /// <returns>This builder.</returns>
    /// <inheritdoc cref="MapFields" path="/exception"/>
    public GrainProjectionBuilder MapCollection<TEntry, TRow>(string name, Func<string, TEntry, TRow?> map)
        where TRow : ProjectedRow => Add(CollectionHeader.MemberOf(name), map);

    /// <summary>
    /// Maps each entry of the grains' histories to any number of rows. The class must also let the client read
    /// <see cref="GrainData.History"/>. Rows go when their entries are erased or expire.
    /// </summary>
    /// <param name="map">
    /// Creates the rows from the grain's key and the entry, which has no events. The projection then sets the columns of
    /// <see cref="HistoryRow"/>.
    /// </param>
    /// <returns>This builder.</returns>
    /// <exception cref="ArgumentException">The class of rows has a mapping already.</exception>
    /// <exception cref="ArgumentNullException"><paramref name="map"/> is null.</exception>
    public GrainProjectionBuilder MapHistory<TRow>(Func<string, HistoryEntry, IEnumerable<TRow>> map)
        where TRow : HistoryRow
    {
        ArgumentNullException.ThrowIfNull(map);
        return Add(new HistoryMapping<TRow>(_grain, map) { Function = (map, null) });
    }

    /// <summary>
    /// Keeps a row for each version of some members, with the period in which it was valid. The versions come from the
    /// grains' histories, as in <see cref="MapHistory"/>.
    /// </summary>
    /// <param name="members">The names that the history uses: <c>holder</c> for a field, and <c>state.holder</c> in a state.</param>
    /// <returns>This builder.</returns>
    /// <exception cref="ArgumentException">The class of rows has a mapping already, or no member is named.</exception>
    /// <exception cref="ArgumentNullException"><paramref name="members"/> is null.</exception>
    public GrainProjectionBuilder MapVersions<TRow>(params string[] members)
        where TRow : VersionRow, new()
    {
        ArgumentNullException.ThrowIfNull(members);
        return members is [] || Array.Exists(members, string.IsNullOrWhiteSpace)
            ? throw new ArgumentException("Name at least one member, such as state.holder.", nameof(members))
            : Add(new VersionMapping<TRow>(_grain, [.. members.Distinct()]));
    }

    private GrainProjectionBuilder Add<TValue, TRow>(string member, Func<string, TValue, TRow?> map)
        where TRow : ProjectedRow
    {
        ArgumentNullException.ThrowIfNull(map);
        var codec = Codecs.For(map.Method.Module.Assembly).Of<TValue>();
        if (
            Codecs.Walk(typeof(TValue).Name, codec).FirstOrDefault(static part => part.Codec.Problem is not null) is
            (var path, { } unsupported)
        )
            throw new ArgumentException($"{path} {unsupported.Problem}", nameof(map));
        return Add(
            new TableMapping<TRow>($"{_grain}/{member}", (key, bytes, reader) =>
                map(key, (TValue)reader.ReadFeed(codec, bytes)!) is { } row ? [row] : []
            )
            {
                Function = (map, codec),
            }
        );
    }

    private GrainProjectionBuilder Add(Mapping map)
    {
        if (_projection.Mappings.Exists(other => other.RowType.Name == map.RowType.Name))
            throw new ArgumentException(
                $"{map.RowType.Name} is already mapped. Give each mapping its own row class, with a unique name.",
                nameof(map)
            );
        _projection.Mappings.Add(map);
        return this;
    }
}
