using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>The embedded database that has a replica's rows: <see cref="RocksEngine"/>, or a simulated one.</summary>
/// <remarks>
/// <para>It is opened when it is first used. Thread-safe, but only one <see cref="Write"/> at a time.</para>
/// <para>Once it has met a damaged file, its next write or flush <em>salvages</em>: it drops what it cannot read, changes
/// the version of <see cref="StateStore.SalvageKey"/>, and counts that as damage. All its snapshots fail from then on.</para>
/// </remarks>
internal interface IStorageEngine : IDisposable
{
    /// <inheritdoc cref="IStateStorage.Damage"/>
    long Damage { get; }

    /// <inheritdoc cref="IStateStorage.DamageReport"/>
    string? DamageReport => null;

    /// <summary>Keeps what was written so far readable, until the result is disposed of.</summary>
    /// <inheritdoc cref="Write"/>
    IEngineSnapshot TakeSnapshot();

    /// <summary>Makes changes atomically. Until <see cref="Flush"/>, a crash may lose them, with all later ones.</summary>
    /// <exception cref="StorageFullException">There is no room. It can be repeated.</exception>
    /// <exception cref="IOException">The disk has failed.</exception>
    void Write(IReadOnlyList<WriteBatch> batches);

    /// <summary>Makes durable what was written.</summary>
    /// <inheritdoc cref="Write"/>
    void Flush();

    /// <summary>Gives another directory a durable copy of all rows, in place of those that it has.</summary>
    /// <inheritdoc cref="Write"/>
    void CopyTo(IJournalStorage other);
}

/// <summary>The rows of an engine at one moment. It fails once it is disposed of, which is no damage.</summary>
internal interface IEngineSnapshot : IRowReader, IDisposable;
