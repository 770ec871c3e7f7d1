namespace OrleansPbft.GrainStore;

/// <summary>
/// Describes a non-empty durable collection in the <see cref="GrainRecord"/>. The collection's entries are stored under
/// separate keys. The header is stored as <c>[id, count, head]</c>, followed by <c>moves</c> unless that is 0.
/// </summary>
/// <param name="Id">
/// The value of the replicated state's write counter at which the collection got its first entry. The id is part of the
/// entries' key prefix, so the collection can be refilled while the entries from before a <c>Clear</c> are still being
/// deleted.
/// </param>
/// <param name="Head">For a queue, the index of its oldest element.</param>
/// <param name="Moves">For a list, how often elements have changed their places, from <see cref="GrainFormat.GuardsCursors"/> on.</param>
internal readonly record struct CollectionHeader(long Id, int Count, long Head, long Moves = 0)
{
    public const string Entries = "~entry/";

    /// <summary>
    /// Up to this many entries are deleted individually. For a larger collection, the key prefix is only marked as
    /// deleted, and the entries are removed later. Until then every read must check that mark, which is slower.
    /// </summary>
    private const int MaxDeletedAtOnce = 32;

    /// <exception cref="OperationRejectedException">The bytes are not a header.</exception>
    public static CollectionHeader Parse(ReadOnlyMemory<byte> bytes)
    {
        var reader = new ReadOnlySpanReadBuffer(bytes.Span);
        try
        {
            var members = reader.ReadArrayHeader();
            return members is 3 or 4
                ? new(reader.ReadInt64(), reader.ReadInt32(), reader.ReadInt64(), members == 4 ? reader.ReadInt64() : 0)
                : throw StoredForm.Damaged();
        }
        catch (Exception failure) when (StoredForm.IsDamage(failure))
        {
            throw new OperationRejectedException("The header of a collection is not [id, count, head].");
        }
    }

    /// <summary>
    /// Returns a collection's member name in the grain's record. The trailing slash distinguishes a collection from a
    /// state.
    /// </summary>
    public static string MemberOf(string collection) => collection + "/";

    /// <summary>The key prefix of the collection's entries in the replicated state.</summary>
    public string PrefixIn(GrainPath grain, string collection) =>
        string.Create(CultureInfo.InvariantCulture, $"{Entries}{grain.Prefix}{collection}/{Id}/");

    public byte[] Encode()
    {
        using var buffer = MessagePackBuffer.Rent();
        buffer.Bytes.WriteArrayHeader(Moves == 0 ? 3 : 4);
        buffer.Bytes.WriteInt64(Id);
        buffer.Bytes.WriteInt32(Count);
        buffer.Bytes.WriteInt64(Head);
        if (Moves != 0)
            buffer.Bytes.WriteInt64(Moves);
        return buffer.Bytes.WrittenSpan.ToArray();
    }

    /// <summary>
    /// Deletes the collection's entries, and charges the call's work budget for at most <see cref="MaxDeletedAtOnce"/>
    /// of them.
    /// </summary>
    public void DeleteEntries(ServiceState state, GrainPath grain, string collection)
    {
        CallBudget.Current?.Charge(GrainPrices.StepsPerLookup * Math.Min(Count, MaxDeletedAtOnce));
        var prefix = PrefixIn(grain, collection);
        if (Count > MaxDeletedAtOnce)
            state.DeletePrefix(prefix);
        else
            Array.ForEach([.. state.Keys(prefix)], key => state.Delete(prefix + key));
    }
}
