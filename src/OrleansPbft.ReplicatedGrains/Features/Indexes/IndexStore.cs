using MessagePack;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The rows of one index.</summary>
/// <remarks>
/// A listed grain has two rows. Queries scan the first, whose key is the term and the grain's key. The second has the
/// term under the grain's key, so that removing the first needs neither the old state nor the old code.
/// </remarks>
internal sealed class IndexStore(ServiceState state, GrainIndex index, string prefix)
{
    /// <summary>Stands for the term of a grain whose getter fails. No real term is empty.</summary>
    public const string Failed = "";

    private const string ByTerm = "t/";
    private const string ByKey = "k/";
    private const string Unindexed = "u/";
    private const string StatusKey = "status";

    public GrainIndex Index => index;

    public IndexStatus Status => state.GetExisting<IndexStatus>(prefix + StatusKey, "an index has a status");

    public static IndexStatus InitialStatus(ServiceState state, GrainIndex index) =>
        new(
            index.Name,
            state.Keys($"{index.Grain.Name}/").Any() ? IndexState.Filling : IndexState.Ready,
            Scanned: 0,
            Unindexed: 0
        );

    /// <summary>Predicts the two rows that a grain has now.</summary>
    public static PredictedRow Predict(string rows, string key) =>
        new(rows + ByKey + key, term => rows + ByTerm + StoredRecords.Decode<string>(term) + key);

    public void Save(IndexStatus status) => state.Put(prefix + StatusKey, status);

    /// <summary>Returns the term of a grain, or <see cref="Failed"/>; null if the grain is not listed.</summary>
    public string? FindTerm(string key) =>
        state.FindBytes(prefix + ByKey + key) is { } bytes ? new MessagePackReader(bytes).ReadString() : null;

    /// <param name="term">A term, or <see cref="Failed"/>; null to remove the grain.</param>
    public void Set(string key, string? term)
    {
        GrainMeter.Charge(GrainPrices.StepsPerLookup + key.Length);
        var old = FindTerm(key);
        if (old == term)
            return;

        GrainMeter.Charge(GrainPrices.StepsPerIndexChange);
        if (old is not null)
            state.DeleteExisting(RowOf(key, old), "a grain is listed under its stored term");

        if (term is null)
        {
            state.Delete(prefix + ByKey + key);
        }
        else
        {
            state.PutBytes(RowOf(key, term), [MessagePackCode.True]);
            PutText(prefix + ByKey + key, term);
        }

        if ((old is Failed || term is Failed) && Status is var status)
            Save(status with { Unindexed = status.Unindexed + (term is Failed ? 1 : -1) });
    }

    /// <summary>Enumerates the listed grains in a range of terms, each with its row's key for a cursor.</summary>
    public IEnumerable<(string Key, string Row)> Scan(KeyBounds bounds) =>
        state.Keys(prefix + ByTerm, bounds.From, bounds.To, bounds.IsDescending).Select(row => (KeyIn(row), row));

    public KeyPage ListUnindexed(string? after, int limit) => KeyPages.List(state, prefix + Unindexed, after, limit);

    private string RowOf(string key, string term) => prefix + (term is Failed ? Unindexed : ByTerm) + term + key;

    private string KeyIn(string row)
    {
        var start = 0;
        for (var parts = 0; parts < index.Layout.Parts.Length; parts++)
            start = row.IndexOf(OrderedKey.Terminator, start, StringComparison.Ordinal) + OrderedKey.Terminator.Length;
        return row[start..];
    }

    private void PutText(string key, string text)
    {
        using var buffer = MessagePackBuffer.Rent();
        var writer = new MessagePackWriter(buffer.Bytes);
        writer.Write(text);
        writer.Flush();
        state.PutBytes(key, buffer.Bytes.WrittenSpan);
    }
}
