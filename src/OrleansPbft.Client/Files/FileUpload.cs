namespace OrleansPbft;

/// <summary>The upload of one file, for one grain and its readers. If it is interrupted, send the same file with it again.</summary>
/// <example>
/// <code>
/// var upload = await client.CreateUploadAsync(dispute, ["alpha", "beta"]);
/// await dispute.Attach(await upload.SendAsync(client, pdf));
/// </code>
/// </example>
public sealed class FileUpload
{
    private readonly byte[] _key;
    private readonly byte[] _header;

    private FileUpload(byte[] key, byte[] header) => (_key, _header) = (key, header);

    /// <summary>Reads what <see cref="Export"/> has written.</summary>
    /// <returns>The upload.</returns>
    /// <exception cref="FormatException">The text is anything else.</exception>
    public static FileUpload Import(string text)
    {
        try
        {
            var bytes = Convert.FromBase64String(text);
            FileUpload upload = new(bytes[..Floe.KeyBytes], bytes[Floe.KeyBytes..]);
            upload.OpenStream().Dispose();
            return upload;
        }
        catch (Exception bad)
            when (bad is FormatException or ArgumentException or JsonException or CryptographicException)
        {
            throw new FormatException("This is not the text of an exported upload. Create a new upload.", bad);
        }
    }

    /// <summary>Saves the upload, so that another process with the same client key can continue it.</summary>
    /// <returns>A text that contains the file's key. Keep it as secret as the file. Delete it after the upload, or after a reader's key is replaced.</returns>
    public string Export() => Convert.ToBase64String([.. _key, .. _header]);

    /// <summary>Encrypts a file, and sends what the replicas lack of it. Its grain must accept it within a day.</summary>
    /// <param name="client">The client that will also pass the reference to the grain.</param>
    /// <param name="content">The whole file, from its start, also when the upload continues. The caller disposes of it.</param>
    /// <param name="progress">Receives the number of bytes that are done.</param>
    /// <param name="cancellationToken">Interrupts the upload.</param>
    /// <returns>The reference.</returns>
    /// <exception cref="ArgumentException">An argument is null, or the file exceeds <see cref="FileReference.MaxLength"/>.</exception>
    /// <exception cref="InvalidDataException">The file differs from what this upload has sent before.</exception>
    /// <exception cref="PbftException">The replicas cannot be reached, or refuse the file, as when the member's share is full.</exception>
    public async Task<FileReference> SendAsync(
        IPbftClient client,
        Stream content,
        IProgress<long>? progress = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(content);
        RequireFit(content.CanSeek ? content.Length - content.Position : 0);
        using var stream = OpenStream();
        var id = FileOperation.IdOf(client.Id, _header);
        var stored = await WriteAsync((byte[])[.. new byte[Digest.Bytes], .. _header]);
        var (chunks, digest, length) = (1, FileOperation.Extend(default, _header), 0L);
        var plain = new byte[FileOperation.PlainBytes];
        var body = new byte[Digest.Bytes + (FileOperation.ChunksPerWrite * FileOperation.ChunkBytes)];

        // One write at a time loses little, because it fills a draft, and replicas try one draft at a time.
        for (var isLast = false; !isLast; progress?.Report(length))
        {
            cancellationToken.ThrowIfCancellationRequested();
            digest.CopyTo(body);
            var end = Digest.Bytes;
            for (; !isLast && end < body.Length; chunks++)
            {
                var count = await content.ReadAtLeastAsync(plain, plain.Length, false, cancellationToken);
                RequireFit(length += count);
                var chunk = body.AsSpan(end, count + Floe.Overhead);
                stream.Encrypt(plain.AsSpan(0, count), chunk);
                (digest, end, isLast) = (FileOperation.Extend(digest, chunk), end + chunk.Length, count < plain.Length);
            }

            if (stored.Chunks < chunks)
                stored = await WriteAsync(body.AsMemory(0, end));
            if ((isLast || stored.Chunks <= chunks) && stored.Digest != digest.ToHex())
                throw new InvalidDataException(
                    "The file differs from what this upload has sent before, so the upload cannot continue. Begin a new one."
                );
        }

        return new(id, length, digest.ToHex());

        async Task<FileProgress> WriteAsync(ReadOnlyMemory<byte> written) =>
            ServiceJson.DecodeAnswer<FileProgress>(
                (
                    await new FileOperation(IsRead: false, client.Id, id, written).SendAsync(client, cancellationToken)
                ).Span
            );

        void RequireFit(long bytes)
        {
            if (bytes > FileReference.MaxLength)
                throw new ArgumentException(FileReference.TooLarge, nameof(content));
        }
    }

    internal static FileUpload CreatePublic(string grain) => Create(grain, new byte[Floe.KeyBytes], envelope: null);

    internal static async Task<FileUpload> CreateAsync(
        IPbftClient client,
        string grain,
        IEnumerable<string> readers,
        CancellationToken cancellationToken
    )
    {
        var key = RandomNumberGenerator.GetBytes(Floe.KeyBytes);
        var envelope = await Sealer.SealAsync(client, ServiceJson.Encode(key), grain, readers, null, cancellationToken);
        return Create(grain, key, envelope.ToJson());
    }

    private static FileUpload Create(string grain, byte[] key, JsonElement? envelope)
    {
        using var stream = new Floe(key, header: null, FileOperation.ChunkBytes);
        return new(key, ServiceJson.Encode(new FileHeader(grain, stream.Header, envelope)));
    }

    private Floe OpenStream() =>
        new(_key, ServiceJson.Decode<FileHeader?>(_header)?.Stream ?? [], FileOperation.ChunkBytes);
}
