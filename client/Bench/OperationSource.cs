using OrleansPbft.Node;

namespace OrleansPbft.ClientConsole.Bench;

/// <summary>Makes the random operations of one client, in bundles. The same seed makes the same operations.</summary>
internal sealed class OperationSource(BenchOptions options, int client)
{
    /// <summary>The most bytes that the result of a key-value operation has in addition to the value read.</summary>
    public const int ResultOverheadBytes = 32;

    private readonly byte[] _value =
    [
        .. Enumerable.Range(0, options.Payload).Select(static i => (byte)('a' + (i % 26))),
    ];
    private readonly ReadOnlyMemory<byte>[] _bundle = new ReadOnlyMemory<byte>[options.Bundle];
    private readonly bool[] _isRead = new bool[options.Bundle];
    private readonly Prng _random = new(options.Seed ^ ((ulong)client << 32));

    /// <summary>How many of the operations of the last bundle were reads.</summary>
    public int ReadsInBundle { get; private set; }

    /// <summary>True if the last bundle should be sent as a read that is not ordered.</summary>
    public bool IsQuery => !options.Ordered && ReadsInBundle > 0;

    public static int MaxOperationBytes(int payload) =>
        KeyValueOperation.Put(Key(int.MaxValue), new byte[payload]).Length;

    /// <summary>Makes the next bundle, which overwrites the last one.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> Next()
    {
        ReadsInBundle = 0;

        // Reads that are not ordered go to all replicas, so they cannot share a bundle with writes.
        bool? isBundleRead = options.Ordered || options.Reads is 0 or 100 ? null : DrawIsRead();
        for (var i = 0; i < _bundle.Length; i++)
        {
            var key = Key(_random.Between(0, options.Keys - 1));
            _isRead[i] = isBundleRead ?? DrawIsRead();
            if (_isRead[i])
            {
                _bundle[i] = KeyValueOperation.Get(key);
                ReadsInBundle++;
            }
            else
            {
                _bundle[i] = KeyValueOperation.Put(key, _value);
            }
        }

        return _bundle;
    }

    /// <summary>True if an operation of the last bundle can have this outcome.</summary>
    public bool Allows(int index, KeyValueStatus outcome) =>
        _isRead[index] ? outcome is KeyValueStatus.Found or KeyValueStatus.NotFound : outcome is KeyValueStatus.Written;

    private bool DrawIsRead() => _random.Between(0, 99) < options.Reads;

    private static string Key(int index) => string.Create(CultureInfo.InvariantCulture, $"bench/{index}");
}
