namespace OrleansPbft.ReplicatedGrains;

/// <summary>Decides what one <see cref="FeedQuery"/> shows of the sources that are <see cref="ValueSource.OwnerOnly"/>.</summary>
/// <remarks>
/// The owners of this moment decide, as the values of this moment are sent. Whenever that decision changes for a row,
/// the feed has a handover or an invalidation for the reader (docs/internals/features.md#projections).
/// </remarks>
internal sealed class OwnedFeed(GrainTransaction transaction)
{
    private static readonly Comparer<string> KeyOrder = Comparer<string>.Create(
        static (left, right) => Encoding.UTF8.GetBytes(left).AsSpan().SequenceCompareTo(Encoding.UTF8.GetBytes(right))
    );

    private readonly OwnerStore _store = transaction.Owners;
    private readonly Dictionary<(GrainPath Grain, GrainData Data, bool IsHistory), Tenure[]> _tenures = [];

    private ClientInfo Reader => transaction.CallerInfo!;

    private string[] Digests => field ??= Array.ConvertAll(OwnerRows.NamesOf(Reader), OwnerRows.DigestOf);

    /// <returns>The data, if the caller may read it only of its own grains; null if it may read it of all.</returns>
    /// <exception cref="UnauthorizedAccessException">The caller may read it of none.</exception>
    public static GrainData? RequireReadable(BuiltInCall call, GrainClass grain, GrainData data, bool acceptsOwned)
    {
        var (client, format) = (call.Transaction.CallerInfo, call.Transaction.Format);
        if (call.Transaction.Caller is null || grain.AllowsRead(data, client, isOwner: false))
            return null;
        if (!acceptsOwned || client is null || !grain.AllowsRead(data, client, isOwner: true))
            throw call.Refuse(grain, data, key: null);
        return grain.FeedsOwners(format)
            ? data
            : throw new UnauthorizedAccessException(
                $"A projection of one's own grains needs FormatVersion 3, and [AllowRead(GrainData.Changes, OwnerOnly = true)] on {grain.Name}. See 'pbft docs projections project-what-you-own'."
            );
    }

    /// <summary>Returns the <see cref="FeedAnswer{T}.Owners"/>.</summary>
    /// <exception cref="PbftIndexNotReadyException">The owners of a class are not all known.</exception>
    public string?[]? Describe(ValueSource[] sources)
    {
        foreach (
            var source in sources.Where(static source => source is { OwnerOnly: not null, Grain.NamesOwners: true })
        )
        {
            var index = _store.FindIndex(source.Grain);
            if (index is null)
                _ = transaction.Ordered; // the client repeats the read as a request, which begins the index
            if (index?.IsComplete != true || _store.AwaitsFill(source.Grain, source.OwnerOnly!.Value, Reader, key: ""))
                throw new PbftIndexNotReadyException(
                    $"The owners of the grains of {source.Grain.Name} are being listed, after an upgrade or an import. Try again later."
                );
        }

        return Array.Exists(sources, static source => source.OwnerOnly is not null)
            ? Array.ConvertAll(sources, source =>
                source.OwnerOnly is null ? null : string.Join('\n', OwnerRows.NamesOf(Reader))
            )
            : null;
    }

    /// <summary>True if a handover in the feed names the reader.</summary>
    public bool IsAffected(StoredEvent handover) => handover.Name.Split(',').Intersect(Digests).Any();

    /// <summary>The parts of a key's history that the reader may see. Of any other source it sees all or nothing.</summary>
    public Tenure[] TenuresOf(ValueSource source, string key)
    {
        if (source.OwnerOnly is not { } data)
            return Tenure.Always;
        var question = (new GrainPath(source.Grain.Name, key), data, source.IsHistory);
        if (_tenures.TryGetValue(question, out var known))
            return known;
        var cost = transaction.State.Cost;
        known =
            source.IsHistory ? _store.FindTenures(source.Grain, data, Reader, key)
            : _store.AllowsRead(source.Grain, data, Reader, key) ? Tenure.Always
            : [];
        GrainMeter.Charge(GrainPrices.StepsPerRecord + ((transaction.State.Cost - cost) / GrainPrices.RowBytesPerStep));
        return _tenures[question] = known;
    }

    /// <summary>True if the reader may see the keys of all rows that a grain has for a source.</summary>
    public bool ShowsAny(ValueSource source, string key) => TenuresOf(source, key) is not [];

    public bool Shows(ValueSource source, ValueLocation location) =>
        source.OwnerOnly is null
        || (
            !source.IsHistory || location.IsClearing
                ? ShowsAny(source, location.Grain.Key)
                : Array.Exists(TenuresOf(source, location.Grain.Key), tenure =>
                    location.Collection is null
                        ? tenure.Until is null
                        : tenure.Includes(HistoryStore.NumberIn(location.Text) ?? 0)
                )
        );

    /// <summary>True if the reader has got a grain since a change. It then has no row that this change could delete.</summary>
    public bool HasGainedSince(GrainClass grain, string key, EventPosition change) =>
        _store.FindIndex(grain) is { } index && Array.Exists(Digests, owner => index.WasAddedSince(owner, key, change));

    /// <summary>Enumerates the keys that the reader owns or has owned, from an inclusive bound on.</summary>
    public IEnumerable<string> ListKeys(GrainClass grain, string from)
    {
        var index = _store.FindIndex(grain);
        string?[] heads = index is null
            ? [.. OwnerRows.NamesOf(Reader).Where(name => KeyOrder.Compare(name, from) >= 0)]
            : Array.ConvertAll(Digests, owner => index.FindNext(owner, from));
        while (heads.OfType<string>().Min(KeyOrder) is { } key)
        {
            yield return key;
            for (var i = 0; i < heads.Length; i++)
            {
                if (heads[i] == key)
                    heads[i] = index?.FindNext(Digests[i], key + '\0');
            }
        }
    }
}
