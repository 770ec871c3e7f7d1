namespace OrleansPbft.ReplicatedGrains;

/// <summary>Applies the <see cref="StateQuota"/> to what a call writes from now on.</summary>
internal readonly struct GrainQuota(RunningCall call)
{
    private readonly long _size = call.State.Size;
    private readonly Savepoint _start = call.State.Save();

    /// <summary>True if the state is not full, or if the writes so far are a deletion.</summary>
    public bool IsExempt =>
        !call.Ordered!.Context.IsStateFull || IsDeletion(call.State.ChangesSince(_start), call.Format);

    /// <exception cref="OperationRejectedException">The state is full, and has grown.</exception>
    public void Require()
    {
        if (!IsExempt)
            StateQuota.Require(call.Ordered!.Context, _size, call.State.Size);
    }

    /// <summary>True if a call frees space, apart from the rows that record it.</summary>
    /// <remarks>A call that only keeps the size does not count, because repeating it would grow a full state without end.</remarks>
    public static bool IsDeletion(RowChange[] changes, GrainFormat format)
    {
        var growth = 0L;
        var erases = ServiceState.DeletedPrefixesIn(changes).Any();
        foreach (var (before, after) in changes)
        {
            var key = Encoding.UTF8.GetString(after.KeySpan);
            var kind = GrainRows.KindOf(key);
            if (kind?.Prefix == EventLog.MarkerPrefix && format.JoinsRows && key[kind.Prefix.Length] != '~')
                continue; // a deletion moves a grain's marker there from its metadata
            growth += DerivedListings.Measure(new(before, after)).Size;
            var rule = kind?.Quota ?? InQuota.Counted;
            erases |= rule == InQuota.Deletion;
            if (rule == InQuota.Counted && after.KeySpan is not [OrderedStore.HiddenMark, ..])
                growth += JoinedRow.Separate(after)[0].Size - JoinedRow.Separate(before)[0].Size;
        }

        return growth < 0 || (growth == 0 && erases);
    }
}
