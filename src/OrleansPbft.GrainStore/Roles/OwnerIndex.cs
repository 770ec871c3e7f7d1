namespace OrleansPbft.GrainStore;

/// <summary>Lists the grains of one class for each owner, so that an owner's scan never stops at a stranger's key.</summary>
/// <remarks>
/// It has each grain of which an owner may read anything. It may also have others that the owner once had, so it grants
/// no right. Owners are given as their <see cref="OwnerRows.DigestOf"/>.
/// </remarks>
/// <param name="id">Differs from that of each earlier index of the class, whose rows may still be hidden.</param>
internal sealed class OwnerIndex(ServiceState state, string grain, long id)
{
    public const string Prefix = "~owner-index/";

    /// <summary>The beginning of the keys of this index's rows.</summary>
    public string Rows { get; } = string.Create(CultureInfo.InvariantCulture, $"{Prefix}{grain}/{id}/");

    /// <summary>False until a scan has added the owners that were stored before the index.</summary>
    public bool IsComplete => state.Contains(Rows);

    public static OwnerIndex? Find(ServiceState state, string grain) =>
        state.Get(Formats.Int64, Prefix + grain) is > 0 and var found ? new(state, grain, found) : null;

    public static OwnerIndex Begin(ServiceState state, string grain)
    {
        state.Put(Formats.Int64, Prefix + grain, state.Revision + 1);
        return Find(state, grain)!;
    }

    public void Complete() => state.PutBytes(Rows, [0]);

    public void Delete()
    {
        state.Delete(Prefix + grain);
        state.DeletePrefix(Rows);
    }

    /// <summary>Lists a grain, and stores in which operation the owner has got it.</summary>
    /// <returns>How many characters were stored.</returns>
    public int Add(string owner, string key, in OperationContext now)
    {
        var row = $"{Rows}{owner}/{key}";
        state.Put(Formats.Position, row, new(now.Sequence, now.Position, 0));
        return row.Length;
    }

    /// <summary>True if an owner has got a grain in the operation of a change, or later.</summary>
    public bool WasAddedSince(string owner, string key, EventPosition change) =>
        state.Get(Formats.Position, $"{Rows}{owner}/{key}") is var added
        && (added.Sequence, added.Operation).CompareTo((change.Sequence, change.Operation)) >= 0;

    public void Remove(string owner, string key) => state.Delete($"{Rows}{owner}/{key}");

    /// <summary>Finds an owner's first key from an inclusive bound on; null if there is none.</summary>
    public string? FindNext(string owner, string from) => state.Keys($"{Rows}{owner}/", from).FirstOrDefault();
}
