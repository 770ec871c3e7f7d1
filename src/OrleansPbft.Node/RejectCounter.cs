using System.Collections.Immutable;
using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// Counts, by reason, the received messages that were dropped before the replica saw them. Thread-safe.
/// </summary>
internal sealed class RejectCounter
{
    private static readonly string[] RejectNames = Enum.GetNames<RejectReason>();
    private static readonly string[] DropNames = Enum.GetNames<DropReason>();

    private readonly long[] _rejects = new long[RejectNames.Length];
    private readonly long[] _drops = new long[DropNames.Length];

    public void Count(RejectReason reason) => Interlocked.Increment(ref _rejects[(int)reason]);

    public void Count(DropReason reason) => Interlocked.Increment(ref _drops[(int)reason]);

    public ImmutableDictionary<string, long> ByReason()
    {
        var counts = ImmutableDictionary.CreateBuilder<string, long>(StringComparer.Ordinal);
        for (var i = 0; i < _rejects.Length; i++)
            Add(RejectNames[i], Interlocked.Read(ref _rejects[i]));
        for (var i = 0; i < _drops.Length; i++)
            Add(DropNames[i], Interlocked.Read(ref _drops[i]));
        return counts.ToImmutable();

        void Add(string reason, long count)
        {
            if (count > 0)
                counts.Add(reason, count);
        }
    }
}
