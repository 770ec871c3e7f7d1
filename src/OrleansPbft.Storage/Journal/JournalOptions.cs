using System.Security.Cryptography;

namespace OrleansPbft.Storage;

/// <summary>The tuning options of a journal. The options are not part of the file format, so they may change at a restart.</summary>
internal sealed record JournalOptions
{
    public const int MinSegmentBytes = 8 << 10;

    /// <summary>The size of a segment file, in bytes. Segments are preallocated, so an append never changes a file's length.</summary>
    /// <value>16 MiB by default; 8 KiB to 1 GiB. A record that is larger gets a segment of its own.</value>
    public int SegmentBytes { get; init; } = 16 << 20;

    /// <summary>
    /// How many bytes must be appended after a snapshot before the next stable checkpoint is saved as a snapshot.
    /// Saving a snapshot flushes the state database, so that older records can be deleted. This bounds the replay at a
    /// restart, regardless of the size of the state.
    /// </summary>
    /// <value>4 MiB by default; 0 or more.</value>
    public long MinSnapshotLogBytes { get; init; } = 4 << 20;

    /// <summary>
    /// For simulations. If true, the state database is written and snapshots are saved on the thread that flushes.
    /// Otherwise that is done on the thread pool.
    /// </summary>
    /// <value>False by default.</value>
    public bool Inline { get; init; }

    /// <summary>
    /// Draws the random number that is in every record of a file. Peers and clients must not know it, because their
    /// messages are stored in the file. They could otherwise embed bytes that recovery would mistake for a record.
    /// </summary>
    /// <value>A cryptographic generator by default; simulations give a seeded one.</value>
    public Func<ulong> DrawNonce { get; init; } =
        static () => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));

    /// <summary>Describes the process that opens the journal. Another process that finds the journal locked shows this text.</summary>
    /// <value>The process, its machine and the time by default.</value>
    public string Owner { get; init; } =
        string.Create(
            System.Globalization.CultureInfo.InvariantCulture,
            $"process {Environment.ProcessId} on {Environment.MachineName} since {DateTimeOffset.UtcNow:u}"
        );
}
