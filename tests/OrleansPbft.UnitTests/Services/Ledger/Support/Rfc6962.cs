using System.Security.Cryptography;

namespace OrleansPbft.Services.Tests.Ledger;

/// <summary>The recursive definitions of RFC 6962, section 2.1. They share no code with the product.</summary>
/// <param name="leaves">The log. It may grow.</param>
internal sealed class Rfc6962(IReadOnlyList<byte[]> leaves)
{
    private readonly Dictionary<(int From, int To), byte[]> _known = [];

    public Digest Root(int size) => new(Hash(0, size));

    public Digest[] Path(int index, int size) => Path(index, 0, size);

    /// <summary>The largest power of two below n.</summary>
    private static int Split(int n) => n == 2 ? 1 : 2 * Split((n + 1) / 2);

    private Digest[] Path(int index, int from, int to)
    {
        if (to - from == 1)
            return [];
        var middle = from + Split(to - from);
        return index < middle
            ? [.. Path(index, from, middle), new(Hash(middle, to))]
            : [.. Path(index, middle, to), new(Hash(from, middle))];
    }

    private byte[] Hash(int from, int to)
    {
        if (_known.TryGetValue((from, to), out var hash))
            return hash;
        if (to - from == 1)
            return SHA256.HashData([0, .. leaves[from]]);
        var middle = from + Split(to - from);
        return _known[(from, to)] = SHA256.HashData([1, .. Hash(from, middle), .. Hash(middle, to)]);
    }
}
