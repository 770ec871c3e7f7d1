namespace OrleansPbft;

/// <summary>Downloads files (see <c>pbft docs secrets files</c>).</summary>
public static class FileDownloadExtensions
{
    private const int ReadsInFlight = 4;

    /// <summary>Downloads a file, and verifies it against its reference.</summary>
    /// <param name="client">Any client of the cluster.</param>
    /// <param name="file">The reference.</param>
    /// <param name="destination">Receives the content. If the method throws, discard what it has written.</param>
    /// <param name="key">The sealing key of one of the file's readers. A public file needs none.</param>
    /// <param name="progress">Receives the number of bytes that are done.</param>
    /// <param name="cancellationToken">Ends the download.</param>
    /// <returns>A task that completes when the whole file is verified and written.</returns>
    /// <exception cref="ArgumentNullException">The client, the reference or the destination is null.</exception>
    /// <exception cref="InvalidDataException">The file was cut or changed.</exception>
    /// <exception cref="PbftSealingException">The key is not that of a reader.</exception>
    /// <exception cref="PbftException">The replicas cannot be reached, or the file has expired or was deleted.</exception>
    public static async Task DownloadFileAsync(
        this IPbftClient client,
        FileReference file,
        Stream destination,
        SealingKey? key = null,
        IProgress<long>? progress = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(file);
        ArgumentNullException.ThrowIfNull(destination);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Queue<Task<ReadOnlyMemory<byte>>> reads = [];
        var (chunks, asked, digest) = (2 + (file.Length / FileOperation.PlainBytes), 0, Digest.Zero);
        try
        {
            using var stream = Open(ServiceJson.DecodeAnswer<FileHeader?>((await ReadAsync()).Span), key);
            var buffer = new byte[FileOperation.PlainBytes];
            for (var done = 0L; reads.Count > 0; progress?.Report(done))
            {
                var plain = buffer.AsMemory(0, (int)Math.Min(buffer.Length, file.Length - done));
                stream.Decrypt((await ReadAsync()).Span, plain.Span);
                if (reads.Count == 0 && digest.ToHex() != file.Digest)
                    throw new CryptographicException("The digest differs.");
                await destination.WriteAsync(plain, cancellationToken);
                done += plain.Length;
            }
        }
        catch (Exception damage) when (damage is CryptographicException or JsonException)
        {
            throw new InvalidDataException(
                $"The file {file.Id} does not match its reference: it was cut or changed. Discard what was downloaded.",
                damage
            );
        }
        finally
        {
            await ended.CancelAsync();
            await ((Task)Task.WhenAll(reads)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        async Task<ReadOnlyMemory<byte>> ReadAsync()
        {
            while (asked < chunks && reads.Count < ReadsInFlight)
                reads.Enqueue(FileOperation.Read(client.Id, file.Id, asked++).SendAsync(client, ended.Token));
            var chunk = await reads.Dequeue();
            digest = FileOperation.Extend(digest, chunk.Span);
            return chunk;
        }
    }

    private static Floe Open(FileHeader? header, SealingKey? key)
    {
        var secret = new byte[Floe.KeyBytes];
        if (header?.Key is { } json)
        {
            var envelope = SealedEnvelope.FromJson(json) ?? throw new JsonException("The key is malformed.");
            secret = ServiceJson.Decode<byte[]?>(
                envelope.Open(
                    key
                        ?? throw new PbftSealingException(
                            $"The file is sealed for {string.Join(", ", envelope.Readers)}. Open it with the sealing key of such a domain."
                        )
                )
            ) ?? [];
        }

        return new(secret, header?.Stream ?? [], FileOperation.ChunkBytes);
    }
}
