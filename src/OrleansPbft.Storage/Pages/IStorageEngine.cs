using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>The embedded database that has a replica's pages: <see cref="RocksEngine"/>, or a simulated one.</summary>
/// <remarks>It is opened when it is first used. Thread-safe, but only one <see cref="Write"/> at a time.</remarks>
internal interface IStorageEngine : IDisposable
{
    /// <inheritdoc cref="IPageStorage.Damage"/>
    long Damage => 0;

    /// <inheritdoc cref="IPageStorage.Read"/>
    byte[]? Read(PageId id);

    /// <summary>Lists the next ids in ascending order; none at the end, or if they cannot be read.</summary>
    IReadOnlyList<PageId> List(PageId after, int limit);

    /// <summary>
    /// Writes pages, and deletes those that are null. A crash may lose any of it until <see cref="Flush"/>.
    /// </summary>
    /// <exception cref="StorageFullException">There is no room. It can be repeated.</exception>
    /// <exception cref="IOException">The disk has failed.</exception>
    void Write(IReadOnlyDictionary<PageId, byte[]?> pages);

    /// <summary>Makes durable what was written.</summary>
    /// <inheritdoc cref="Write"/>
    void Flush();

    /// <summary>Gives another directory a durable copy of all pages, in place of those that it has.</summary>
    /// <inheritdoc cref="Write"/>
    void CopyTo(IJournalStorage other);
}
