namespace OrleansPbft.ReplicatedGrains;

/// <summary>Counts the stored values that the classes retire, unless they are null, false, zero or empty.</summary>
/// <remarks>An <em>owner</em> is the <see cref="MemberSet"/> that retires a key, or <see cref="States"/> or <see cref="Events"/>.</remarks>
internal sealed class RetiredValues
{
    public const string States = "state";
    public const string Events = "event";

    private const int MaxEmptyBytes = 40; // a decimal zero with all its places

    private readonly Dictionary<(string Type, object Owner, string Key), (long Count, string? First)> _counts = [];

    /// <summary>The grain whose data is being read.</summary>
    public GrainPath Grain { get; set; }

    public void Add(object owner, string key, ReadOnlyMemory<byte> value)
    {
        if (value.Length > MaxEmptyBytes || !IsEmpty(StoredForm.ToJson(value)))
            Add(owner, key, count: 1);
    }

    public void Add(object owner, string key, long count)
    {
        var (earlier, first) = Find(Grain.Name, owner, key);
        _counts[(Grain.Name, owner, key)] = (earlier + count, first ?? $"{Grain}");
    }

    public (long Count, string? First) Find(string type, object owner, string key) =>
        _counts.GetValueOrDefault((type, owner, key));

    private static bool IsEmpty(ReadOnlySpan<byte> json) =>
        json.Trim("-0."u8).IsEmpty
        || json.SequenceEqual("null"u8)
        || json.SequenceEqual("false"u8)
        || json is [(byte)'"' or (byte)'[' or (byte)'{', _];
}
