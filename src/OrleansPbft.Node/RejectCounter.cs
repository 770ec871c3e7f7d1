namespace OrleansPbft.Node;

/// <summary>Counts, by reason, the received messages that were dropped before the replica saw them. Thread-safe.</summary>
internal sealed class RejectCounter
{
    private static readonly string[] RejectNames = Enum.GetNames<RejectReason>();
    private static readonly string[] DropNames = Enum.GetNames<DropReason>();

    private readonly long[] _rejects = new long[RejectNames.Length];
    private readonly long[] _drops = new long[DropNames.Length];

    public void Count(RejectReason reason) => Interlocked.Increment(ref _rejects[(int)reason]);

    public void Count(DropReason reason) => Interlocked.Increment(ref _drops[(int)reason]);

    public ImmutableDictionary<string, long> ByReason() =>
        ByName(RejectNames, _rejects).AddRange(ByName(DropNames, _drops));

    /// <summary>Pairs each count above zero with the name at its index.</summary>
    public static ImmutableDictionary<string, long> ByName(string[] names, long[] counts) =>
        names
            .Select((name, index) => KeyValuePair.Create(name, Interlocked.Read(ref counts[index])))
            .Where(static count => count.Value > 0)
            .ToImmutableDictionary(StringComparer.Ordinal);
}
