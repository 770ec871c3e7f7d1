using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Core;

namespace OrleansPbft;

/// <summary>One entry of a service's state: a key, a version and a value.</summary>
[Experimental("PBFT901")]
public sealed class StateEntry
{
    /// <summary>The most bytes of an entry's key and value together.</summary>
    public const int MaxBytes = 256 << 10;

    /// <summary>
    /// The most bytes of a key. The limit is lower than that of an entry, because replicas divide the state into key
    /// ranges, and keep the boundary keys of all ranges in memory.
    /// </summary>
    public const int MaxKeyBytes = 16 << 10;

    /// <summary>Makes an entry. The arrays must never change, because they are not copied.</summary>
    /// <param name="key">The key. A default array counts as empty.</param>
    /// <param name="version">Any number that the service wants to store with the entry.</param>
    /// <param name="value">The value. A default array counts as empty.</param>
    /// <exception cref="ArgumentException">
    /// The key takes more than <see cref="MaxKeyBytes"/> bytes, or both take more than <see cref="MaxBytes"/>.
    /// </exception>
    public StateEntry(ImmutableArray<byte> key, long version, ImmutableArray<byte> value)
    {
        Key = key.IsDefault ? [] : key;
        Version = version;
        Value = value.IsDefault ? [] : value;
        RequireFit(Key.AsSpan(), Value.AsSpan());
    }

    /// <summary>The entry's key, of at most <see cref="MaxKeyBytes"/> bytes.</summary>
    public ImmutableArray<byte> Key { get; }

    /// <summary>A number of the service's choice, such as the revision of the last write.</summary>
    public long Version { get; }

    /// <summary>The entry's value, which may be empty.</summary>
    public ImmutableArray<byte> Value { get; }

    internal static StateEntry Of(Row entry) => new([.. entry.KeySpan], entry.Version, [.. entry.Value.Span]);

    internal static void RequireFit(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (key.Length > MaxKeyBytes)
            throw new ArgumentException(
                $"A key of {key.Length} bytes is too large; {MaxKeyBytes} is the most.",
                nameof(key)
            );
        if ((long)key.Length + value.Length > MaxBytes)
        {
            throw new ArgumentException(
                $"An entry of {(long)key.Length + value.Length} bytes is too large; {MaxBytes} is the most.",
                nameof(value)
            );
        }
    }
}
