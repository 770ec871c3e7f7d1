namespace OrleansPbft.Core;

/// <summary>The stored rows as they were at one moment. Any thread may read them.</summary>
/// <remarks>
/// A <em>key space</em> is a numbered, separately sorted set of keys. The spaces below
/// <see cref="StateHeader.MaxTables"/> are the state's tables, and <see cref="StateStore"/> uses some higher spaces.
/// </remarks>
internal interface IRowReader
{
    /// <exception cref="DamagedStateException">The storage cannot read a row.</exception>
    Row? Get(byte space, ReadOnlySpan<byte> key);

    /// <summary>Looks up several keys, which on disk is quicker than one by one. The result has their order.</summary>
    /// <inheritdoc cref="Get"/>
    Row?[] MultiGet(byte space, byte[][] keys) => Array.ConvertAll(keys, key => Get(space, key));

    /// <summary>Enumerates rows in key order. A scan that meets damage throws, and never ends silently.</summary>
    /// <inheritdoc cref="Get"/>
    IEnumerable<Row> Scan(byte space, KeyRange keys, bool isDescending = false);
}

/// <summary>
/// Stores the rows of a replica's state, on disk or in memory. One thread at a time uses it, except for
/// <see cref="Damage"/>.
/// </summary>
internal interface IStateStorage
{
    /// <summary>Everything that was written so far.</summary>
    IRowReader Current { get; }

    /// <summary>A counter that grows whenever any thread finds damage, which means stored rows that are unreadable or wrong.</summary>
    long Damage { get; }

    /// <summary>The disk's last error message about damage, for the operator; null if there was none.</summary>
    string? DamageReport => null;

    /// <summary>
    /// The value that <see cref="Damage"/> had at the start of the last completed repair. A repair fetches the damaged
    /// rows from other replicas, and is needed if the two values differ.
    /// </summary>
    long RepairedDamage { get; set; }

    /// <summary>
    /// Raises <see cref="Damage"/> for a fault that the storage cannot detect itself, such as a readable row with wrong
    /// contents.
    /// </summary>
    void ReportDamage();

    /// <summary>
    /// Applies the batches in order, as one atomic write. If a crash loses this write, it loses all later writes too.
    /// </summary>
    /// <remarks>The write may be buffered in memory until the replica's journal has been flushed.</remarks>
    void Write(params IReadOnlyList<WriteBatch> batches);

    /// <summary>
    /// Passes the buffered writes to the database now. It is for recovery and tools, which write without a running
    /// replica.
    /// </summary>
    void WriteOut();

    /// <summary>
    /// Frees the old data that only readers obtained earlier from <see cref="Current"/> need. Those readers may fail
    /// from now on, unless they are among <paramref name="readers"/>.
    /// </summary>
    void Retain(IEnumerable<IRowReader> readers);
}

/// <summary>A part of the state cannot be read from this machine's storage, or differs from the agreed state.</summary>
internal sealed class DamagedStateException(string? detail = null, Exception? cause = null)
    : Exception($"A part of the state is missing or damaged on this machine. {detail}".TrimEnd(), cause);
