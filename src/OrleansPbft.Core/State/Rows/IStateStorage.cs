namespace OrleansPbft.Core;

/// <summary>Rows as they were at one moment. Any thread may read them.</summary>
/// <remarks>
/// Keys are sorted within a space. The spaces below <see cref="StateHeader.MaxTables"/> are the state's tables, and
/// <see cref="StateStore"/> uses some others.
/// </remarks>
internal interface IRowReader
{
    /// <exception cref="DamagedStateException">It cannot be read.</exception>
    Row? Get(byte space, ReadOnlySpan<byte> key);

    /// <summary>Enumerates rows in order. Where it meets damage it throws, and never just ends.</summary>
    /// <inheritdoc cref="Get"/>
    IEnumerable<Row> Scan(byte space, KeyRange keys, bool isDescending = false);
}

/// <summary>Where the host keeps a replica's rows. One thread at a time uses it, except for <see cref="Damage"/>.</summary>
internal interface IStateStorage
{
    /// <summary>Everything that was written so far.</summary>
    IRowReader Current { get; }

    /// <summary>A number that grows whenever damage is found, whoever was reading.</summary>
    long Damage { get; }

    /// <summary>What the disk has last reported of damage, for the operator; null if it has reported none.</summary>
    string? DamageReport => null;

    /// <summary>What <see cref="Damage"/> was when the last repair began that has ended.</summary>
    long RepairedDamage { get; set; }

    /// <summary>Counts damage that the storage could not see by itself.</summary>
    void ReportDamage();

    /// <summary>Makes these changes, in order. A crash loses all or none, and if it does, all later ones too.</summary>
    /// <remarks>They may wait in memory until the host has made the replica's records durable.</remarks>
    void Write(params IReadOnlyList<WriteBatch> batches);

    /// <summary>Ends that wait now. It is for those who write without a running replica.</summary>
    void WriteOut();

    /// <summary>Frees what only older readers need. They fail from now on, except for these.</summary>
    void Retain(IEnumerable<IRowReader> readers);
}

/// <summary>A part of the state cannot be read from this machine's storage, or is not what was agreed.</summary>
internal sealed class DamagedStateException(string? detail = null, Exception? cause = null)
    : Exception($"A part of the state is missing or damaged on this machine. {detail}".TrimEnd(), cause);
