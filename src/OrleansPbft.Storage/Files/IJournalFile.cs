namespace OrleansPbft.Storage;

/// <summary>An open file of a journal. Used by one thread at a time.</summary>
internal interface IJournalFile : IDisposable
{
    /// <summary>Its length in bytes.</summary>
    long Length { get; }

    /// <summary>Reads from <paramref name="offset"/> on.</summary>
    /// <returns>
    /// How many bytes were read. These are fewer than <paramref name="buffer"/> has room for only at the end of the
    /// file.
    /// </returns>
    int Read(long offset, Span<byte> buffer);

    /// <summary>
    /// Writes at <paramref name="offset"/>, and makes the file longer if needed. Nothing is durable before
    /// <see cref="Flush"/>.
    /// </summary>
    /// <exception cref="StorageFullException">There is no room.</exception>
    void Write(long offset, ReadOnlySpan<byte> bytes);

    /// <summary>Makes everything written to this file so far durable.</summary>
    /// <exception cref="IOException">
    /// What was written may be lost. A second try may wrongly succeed, so the file must not be written to again.
    /// </exception>
    void Flush();
}
