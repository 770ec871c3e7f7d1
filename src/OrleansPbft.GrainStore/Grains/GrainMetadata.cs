namespace OrleansPbft.GrainStore;

/// <summary>
/// The one row in which features keep small values about a grain, each under a name of its own
/// (docs/internals/persistence.md#few-rows-for-each-call).
/// </summary>
/// <remarks>
/// A call that changes a grain with a history and several indexes thus reads and writes one such row. The values are not
/// in the grain's record, because a record means that the grain exists, and a history outlasts its grain. Each read of
/// a state would also have to skip them there.
/// </remarks>
internal readonly struct GrainMetadata(ServiceState state, GrainPath grain)
{
    public const string Prefix = "~meta/";

    private readonly string _key = KeyOf(grain);

    /// <summary>The row may grow in a deletion, because the history records that deletion.</summary>
    public static RowKind Kind { get; } = new(Prefix, OnImport.Convert, InQuota.Ignored) { IsByType = true };

    public static string KeyOf(GrainPath grain) => $"{Prefix}{grain.Name}/{grain.Key}";

    /// <summary>Finds a value in a stored row; null if the row is null or has no such value.</summary>
    public static ReadOnlyMemory<byte>? Find(ReadOnlyMemory<byte>? row, string name) =>
        new GrainRecord(row, isCharged: false).Find(name);

    public ReadOnlyMemory<byte>? Find(string name) => Find(state.FindBytes(_key), name);

    /// <param name="value">In the stored form; null to remove the value. A row without values is deleted.</param>
    public void Set(string name, byte[]? value)
    {
        var row = new GrainRecord(state.FindBytes(_key), isCharged: false);
        if (value is null)
            row.Remove(name);
        else
            row.Set(name, value);
        row.Save(state, _key);
    }
}
