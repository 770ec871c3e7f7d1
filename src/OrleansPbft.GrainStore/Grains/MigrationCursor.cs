namespace OrleansPbft.GrainStore;

/// <summary>Where the next page of a grain's migration begins. It is stored in the <see cref="GrainRecord"/>.</summary>
/// <param name="Source">Names the retired value: a state or a collection, or a member after its state and a slash.</param>
/// <param name="Index">For a list or a dictionary in a state, how many elements earlier pages have covered.</param>
/// <param name="Key">For a durable collection, the inclusive lower bound of the keys that are left.</param>
internal sealed record MigrationCursor(string Source, int Index = 0, string Key = "") : IStoredRecord<MigrationCursor>
{
    public static MigrationCursor Map(ref RecordCodec c, MigrationCursor? r) =>
        new(
            c.Of("source"u8, r?.Source),
            c.Of("index"u8, r?.Index, Presence.Optional),
            c.Of("key"u8, r?.Key, Presence.Optional) ?? ""
        );

    /// <summary>A page ends once it has this size, so that a call can write all of it.</summary>
    public const int PageBytes = 32 << 10;

    /// <summary>Reads a page of a durable collection, as an array.</summary>
    public (ReadOnlyMemory<byte> Page, MigrationCursor? Next) ReadEntries(ServiceState state, string prefix, int size)
    {
        List<ReadOnlyMemory<byte>> entries = [];
        var bytes = 0;
        foreach (var (key, entry) in state.RangeBytes(prefix, Key))
        {
            if (entries.Count == size || bytes >= PageBytes)
                return (Join(entries, isMap: false), this with { Key = key[prefix.Length..] });
            CallBudget.Current?.Charge(GrainPrices.StepsPerLookup);
            entries.Add(entry);
            bytes += entry.Length;
        }

        return (Join(entries, isMap: false), null);
    }

    /// <summary>Cuts a page out of a stored array or map. Any other value, such as null, is one page.</summary>
    /// <param name="size">0 for all elements that are left.</param>
    public (ReadOnlyMemory<byte> Page, MigrationCursor? Next) ReadElements(ReadOnlyMemory<byte> whole, int size)
    {
        var reader = new ReadOnlySpanReadBuffer(whole.Span);
        var isMap = reader.NextMessagePackType == MessagePackType.Map;
        if (!isMap && reader.NextMessagePackType != MessagePackType.Array)
            return (whole, null);

        List<ReadOnlyMemory<byte>> elements = [];
        var (count, bytes) = (isMap ? reader.ReadMapHeader() : reader.ReadArrayHeader(), 0);
        for (var index = 0; index < count; index++)
        {
            if (size > 0 && (elements.Count == size || bytes >= PageBytes))
                return (Join(elements, isMap), this with { Index = index });
            var start = (int)reader.BytesConsumed;
            if (isMap)
                reader.Skip();
            reader.Skip();
            if (index < Index)
                continue;
            elements.Add(whole[start..(int)reader.BytesConsumed]);
            bytes += elements[^1].Length;
        }

        return (Join(elements, isMap), null);
    }

    private static byte[] Join(List<ReadOnlyMemory<byte>> elements, bool isMap)
    {
        using var buffer = MessagePackBuffer.Rent();
        if (isMap)
            buffer.Bytes.WriteMapHeader(elements.Count);
        else
            buffer.Bytes.WriteArrayHeader(elements.Count);
        foreach (var element in elements)
            buffer.Bytes.WriteRaw(element.Span);
        return buffer.Bytes.WrittenSpan.ToArray();
    }
}
