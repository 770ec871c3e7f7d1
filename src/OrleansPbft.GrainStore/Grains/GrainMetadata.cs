namespace OrleansPbft.GrainStore;

/// <summary>
/// The map in which features keep small values about a grain, each under a name of its own
/// (docs/internals/persistence.md#few-rows-for-each-call).
/// </summary>
/// <remarks>
/// The values are not in the grain's record, because a record means that the grain exists, and a history outlasts its
/// grain. But both may share a <see cref="JoinedRow"/>.
/// </remarks>
internal readonly struct GrainMetadata(ServiceState state, GrainPath grain)
{
    public const string Prefix = JoinedRow.MetadataPrefix;

    /// <summary>Metadata with this value keeps its own row, so that a page of events need not load each sender's record.</summary>
    public const string Erasure = "erasure";

    private readonly string _key = grain.ToString();

    /// <summary>The row may grow in a deletion, because the history records that deletion.</summary>
    public static RowKind Kind { get; } = new(Prefix, OnImport.Convert, InQuota.Ignored) { IsByType = true };

    /// <summary>The whole map; null if there is none.</summary>
    public ReadOnlyMemory<byte>? Stored => state.FindMetadata(_key);

    public static string KeyOf(GrainPath grain) => Prefix + grain;

    /// <summary>What precedes a grain's key in the rows that may have its metadata.</summary>
    public static string[] PrefixesOf(string type, GrainFormat format) =>
        format.JoinsRows ? [$"{Prefix}{type}/", $"{type}/"] : [$"{Prefix}{type}/"];

    /// <summary>Finds a value in stored metadata; null if that is null or has no such value.</summary>
    public static ReadOnlyMemory<byte>? Find(ReadOnlyMemory<byte>? stored, string name) =>
        stored is { } map && TryLocate(map.Span, name) is { } value ? map[value] : default(ReadOnlyMemory<byte>?);

    public ReadOnlyMemory<byte>? Find(string name) =>
        Find(name == Erasure ? state.FindBytes(Prefix + _key) : Stored, name);

    /// <param name="value">In the stored form; null to remove the value. Metadata without values is deleted.</param>
    public void Set(string name, byte[]? value)
    {
        var stored = Stored;
        if (value is not null && stored is { Span: var map } && TryLocate(map, name) is { } old)
        {
            state.PutMetadata(_key, [.. map[..old.Start], .. value, .. map[old.End..]], mayStayJoined: name != Erasure);
            return;
        }

        var values = new GrainRecord(stored, isCharged: false);
        if (value is null)
            values.Remove(name);
        else
            values.Set(name, value);
        if (values.HasChanged)
            state.PutMetadata(_key, values.Members is [] ? [] : values.Encode(), mayStayJoined: name != Erasure);
    }

    /// <inheritdoc cref="ServiceState.JoinMetadata"/>
    public void Join() => state.JoinMetadata(_key, static stored => Find(stored, Erasure) is null);

    /// <summary>Finds a value without making the objects of a <see cref="GrainRecord"/>, because a call asks many times.</summary>
    private static Range? TryLocate(ReadOnlySpan<byte> map, string name)
    {
        var reader = new ReadOnlySpanReadBuffer(map);
        try
        {
            for (var left = reader.ReadMapHeader(); left > 0; left--)
            {
                var isFound = Ascii.Equals(StoredForm.ReadUtf8(ref reader), name);
                var start = (int)reader.BytesConsumed;
                reader.Skip();
                if (isFound)
                    return start..(int)reader.BytesConsumed;
            }

            return null;
        }
        catch (Exception failure) when (StoredForm.IsDamage(failure) || failure is CodecException)
        {
            throw GrainRecord.Damaged();
        }
    }
}
