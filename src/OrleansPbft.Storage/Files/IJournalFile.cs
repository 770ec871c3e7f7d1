namespace OrleansPbft.Storage;

/// <summary>An open file of a journal. Used by one thread at a time.</summary>
internal interface IJournalFile : IDisposable
{
    long Length { get; }

    /// <summary>Reads from <paramref name="offset"/> on.</summary>
    /// <returns>The number of bytes read, which is less than the buffer's length only at the end of the file.</returns>
    int Read(long offset, Span<byte> buffer);

    /// <summary>
    /// Writes at <paramref name="offset"/>, and makes the file longer if needed. Nothing is durable before
    /// <see cref="Flush"/>.
    /// </summary>
    /// <exception cref="StorageFullException">The disk is full.</exception>
    void Write(long offset, ReadOnlySpan<byte> bytes);

    /// <summary>Makes everything written to this file so far durable.</summary>
    /// <exception cref="IOException">
    /// The written data may be lost. A retry may falsely report success, so the file must not be written again.
    /// </exception>
    void Flush();
}
