namespace OrleansPbft.Storage;

/// <summary>
/// The embedded database that stores the rows of a replica's state: <see cref="RocksEngine"/>, or a simulated engine in
/// tests.
/// </summary>
/// <remarks>
/// <para>The database opens on first use. The engine is thread-safe, but allows only one <see cref="Write"/> at a
/// time.</para>
/// <para>After the engine has found a damaged file, the next write or flush <em>salvages</em> the database. A salvage
/// drops the unreadable rows, changes the version of <see cref="StateStore.SalvageKey"/>, and increments
/// <see cref="Damage"/>. Reads from earlier snapshots fail from then on.</para>
/// </remarks>
internal interface IStorageEngine : IDisposable
{
    /// <inheritdoc cref="IStateStorage.Damage"/>
    long Damage { get; }

    /// <inheritdoc cref="IStateStorage.DamageReport"/>
    string? DamageReport => null;

    /// <summary>Takes a consistent view of the current rows, which stays readable until it is disposed of.</summary>
    /// <inheritdoc cref="Write"/>
    IEngineSnapshot TakeSnapshot();

    /// <summary>
    /// Applies the batches atomically. Until <see cref="Flush"/>, a crash may lose this write together with all later
    /// writes.
    /// </summary>
    /// <exception cref="StorageFullException">The disk is full. The call can be retried.</exception>
    /// <exception cref="IOException">The disk has failed.</exception>
    void Write(IReadOnlyList<WriteBatch> batches);

    /// <summary>Makes all earlier writes durable.</summary>
    /// <inheritdoc cref="Write"/>
    void Flush();

    /// <summary>Creates a durable copy of the database in another directory, and replaces any database there.</summary>
    /// <inheritdoc cref="Write"/>
    void CopyTo(IJournalStorage other);
}

/// <summary>
/// A point-in-time view of an engine's rows. Reads fail after disposal, but such a failure does not count as damage.
/// </summary>
internal interface IEngineSnapshot : IRowReader, IDisposable;
