using System.Globalization;
using OrleansPbft.Services;

namespace OrleansPbft.ClientConsole.Bench;

/// <summary>Makes the random operations of one client. The same seed makes the same operations.</summary>
internal sealed class OperationSource
{
    /// <summary>The most bytes of a result, without its value.</summary>
    public const int ResultOverheadBytes = 32;

    private readonly BenchOptions _options;
    private readonly byte[] _value;
    private readonly ReadOnlyMemory<byte>[] _bundle;
    private readonly bool[] _isRead;
    private ulong _state;

    /// <summary>Makes the source of one client.</summary>
    /// <param name="options">Which operations to make.</param>
    /// <param name="client">Which client.</param>
    public OperationSource(BenchOptions options, int client)
    {
        _options = options;
        _value = new byte[options.Payload];
        _bundle = new ReadOnlyMemory<byte>[options.Bundle];
        _isRead = new bool[options.Bundle];
        _state = options.Seed ^ ((ulong)(client + 1) * 0x9E3779B97F4A7C15);
        for (var i = 0; i < _value.Length; i++)
            _value[i] = (byte)('a' + (i % 26));
    }

    /// <summary>How many of the operations of the last bundle were reads.</summary>
    public int ReadsInBundle { get; private set; }

    /// <summary>True if the last bundle should be sent as a read that is not ordered.</summary>
    public bool IsQuery => !_options.Ordered && ReadsInBundle > 0;

    /// <summary>The length of the longest operation.</summary>
    public static int MaxOperationBytes(int payload) =>
        KeyValueOperation.Put(Key(int.MaxValue), new byte[payload]).Length;

    /// <summary>Makes the next bundle, which overwrites the last one.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> Next()
    {
        ReadsInBundle = 0;

        // Reads that are not ordered go to all replicas, so they cannot share a bundle with writes.
        bool? together = _options.Ordered || _options.Reads is 0 or 100 ? null : IsRead((uint)Draw());
        for (var i = 0; i < _bundle.Length; i++)
        {
            var draw = Draw();
            var key = Key((int)((draw >> 32) % (ulong)_options.Keys));
            _isRead[i] = together ?? IsRead((uint)draw);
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
    public bool Allows(int index, KeyValueOutcome outcome) =>
        _isRead[index]
            ? outcome is KeyValueOutcome.Found or KeyValueOutcome.NotFound
            : outcome is KeyValueOutcome.Written;

    private bool IsRead(uint draw) => draw % 100 < (uint)_options.Reads;

    private static string Key(int index) => string.Create(CultureInfo.InvariantCulture, $"bench/{index}");

    // SplitMix64: https://prng.di.unimi.it/splitmix64.c
    private ulong Draw()
    {
        var mixed = _state += 0x9E3779B97F4A7C15;
        mixed = (mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9;
        mixed = (mixed ^ (mixed >> 27)) * 0x94D049BB133111EB;
        return mixed ^ (mixed >> 31);
    }
}
