namespace OrleansPbft.ReplicatedGrains;

/// <summary>Reads one page of a durable collection for a caller outside the grain.</summary>
internal sealed class CollectionReader(GrainTransaction transaction, GrainClass grain, GrainPath path, EntryQuery query)
{
    /// <summary>With the longest cursor, a page fits into <see cref="GrainPages.MinResultBytes"/>.</summary>
    private const int PageBytes = 100 << 10;

    private const int MaxEntries = 1000;
    private const char StampMark = '.'; // which Base64 lacks

    private readonly GrainFacet _facet = FindCollection(grain, query.Collection);
    private readonly StateView _view = new(transaction, nameof(GrainCall.ReadEntries));

    private GrainRecord Record => field ??= new(transaction.State.FindBytes($"{path}"));

    /// <summary>Null if there are no entries.</summary>
    private CollectionHeader? Header =>
        field ??= Record.Find(_facet.Member) is { } header ? CollectionHeader.Parse(header) : null;

    /// <summary>The key prefix of the entries; null if there are none.</summary>
    private string? Prefix => field ??= Header?.PrefixIn(path, _facet.Name);

    /// <summary>Ends each cursor that is a position, and changes when positions change their meaning. Otherwise empty.</summary>
    private string Stamp =>
        transaction.Format.GuardsCursors && _facet.KeyOfEntry is null && Header is { } header
            ? FormattableString.Invariant($"{StampMark}{header.Id}{StampMark}{header.Moves}")
            : "";

    /// <exception cref="OperationRejectedException">The limit, the range or the cursor is invalid.</exception>
    public EntryPageDocument Read()
    {
        transaction.UseSchema(grain);
        StateView.RequireMigrated(grain, path, Record);
        var (rows, fitting) = Load();
        List<JsonElement> entries = [];
        var (bytes, maxSteps) = (0, CallBudget.Current!.Steps + GrainPrices.MaxPageSteps);
        while (entries.Count < fitting && CallBudget.Current.Steps < maxSteps)
        {
            var json = TryConvert(rows[entries.Count].Stored, out var problem);
            if (json is null && entries is [])
                return new(Entries: null, CursorAfter(1), $"An entry of '{_facet.Name}' cannot be sent. {problem}");
            if (json is null || (bytes += json.Length) > PageBytes)
                break;
            entries.Add(ServiceJson.Decode<JsonElement>(json));
        }

        return new(entries, CursorAfter(entries.Count));

        string? CursorAfter(int count) => count < rows.Count ? KeyBounds.CursorOf(rows[count - 1].Key) + Stamp : null;
    }

    /// <summary>Copies the entries that <see cref="Read"/> needs. No code of the application runs.</summary>
    /// <inheritdoc cref="Read" path="/exception"/>
    public void CopyTo(ServiceState copy)
    {
        foreach (var (key, stored) in Load().Rows)
            copy.PutBytes(Prefix + key, stored.Span);
    }

    private static GrainFacet FindCollection(GrainClass grain, string name)
    {
        var collections = Array.FindAll(grain.Facets, static facet => facet.IsCollection);
        return Array.Find(collections, facet => facet.Name == name)
            ?? throw new OperationRejectedException(
                $"{grain.Name} has no collection '{FailureText.Shorten(name, 100)}'. It has: {string.Join(", ", collections.Select(static facet => facet.Name).DefaultIfEmpty("none"))}."
            );
    }

    /// <summary>Loads the rows that may fit into the page, and one further row if the range has one.</summary>
    private (List<(string Key, ReadOnlyMemory<byte> Stored)> Rows, int Fitting) Load()
    {
        if (query.Limit is < 1 or > MaxEntries)
            throw new OperationRejectedException($"A page has 1 to {MaxEntries} entries, not {query.Limit}.");

        var (from, to, isDescending) = _facet.Resolve(query.Range, transaction.Reader).After(WithoutStamp(query.After));
        List<(string, ReadOnlyMemory<byte>)> rows = [];
        var bytes = 0;
        foreach (var key in Prefix is { } prefix ? transaction.State.Keys(prefix, from, to, isDescending) : [])
        {
            GrainMeter.Charge(GrainPrices.StepsPerLookup + key.Length);
            var stored = transaction.State.FindBytes(Prefix + key)!.Value;
            rows.Add((key, stored));
            bytes += key.Length + stored.Length;
            if (rows.Count > query.Limit || (bytes > PageBytes && rows.Count > 1))
                return (rows, rows.Count - 1);
        }

        return (rows, rows.Count);
    }

    /// <exception cref="OperationRejectedException">The page after this cursor could skip or repeat elements.</exception>
    private string? WithoutStamp(string? cursor)
    {
        if (cursor is null or "" || !transaction.Format.GuardsCursors || _facet.KeyOfEntry is not null)
            return cursor;
        var position = cursor.Split(StampMark, 2)[0];
        return Header is null || cursor == position + Stamp
            ? position
            : throw new OperationRejectedException(
                $"The elements of '{_facet.Name}' have moved since the previous page, or the cursor is not that page's 'next'. Read again from the first page."
            );
    }

    /// <returns>The JSON as the answer will have it; null if the entry is too large, or its class cannot load it.</returns>
    private byte[]? TryConvert(ReadOnlyMemory<byte> stored, out string problem)
    {
        var value = stored.Length > PageBytes ? default : _view.ToFeed(new(grain, _facet), path, stored);
        problem = value.Problem ?? $"The entry is larger than {PageBytes} bytes. Let a grain method return its parts.";
        if (value.Bytes is null || StoredForm.TryToJson(value.Bytes, dropsLabels: true, PageBytes) is not { } plain)
            return null;

        var json = ServiceJson.Encode(ServiceJson.Decode<JsonElement>(plain)); // the answer may escape more characters
        GrainMeter.ChargeEncoded(json.Length);
        return json.Length <= PageBytes ? json : null;
    }
}
