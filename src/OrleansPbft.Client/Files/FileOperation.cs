using System.Buffers.Binary;

namespace OrleansPbft.Client;

/// <summary>The first chunk of a file.</summary>
/// <param name="Grain">The only grain that can accept the file.</param>
/// <param name="Stream">The <see cref="Floe.Header"/>.</param>
/// <param name="Key">The sealed key of the stream; null for a public file, whose key is all zeroes.</param>
internal sealed record FileHeader(string Grain, byte[] Stream, JsonElement? Key);

/// <summary>The result of a write: how many chunks of the file the replicas have, and the digest of those.</summary>
internal sealed record FileProgress(int Chunks, string Digest);

/// <summary>Reads or appends chunks of a file (docs/reference/file-format.md). It is binary, to spare the replicas Base64.</summary>
/// <param name="Sender">The client that sends the operation, or the user for whom it relays.</param>
/// <param name="Body">For a read, the chunk's number. For a write, the digest of the earlier chunks, and then new chunks.</param>
internal readonly record struct FileOperation(bool IsRead, ClientId Sender, string Id, ReadOnlyMemory<byte> Body)
{
    /// <summary>A chunk fits into one row and one result, and two fit into a request, beside other clients' calls.</summary>
    public const int ChunkBytes = 120 << 10;

    public const int ChunksPerWrite = 2;
    public const int PlainBytes = ChunkBytes - Floe.Overhead;
    public const int MaxBytes = HeadBytes + Digest.Bytes + (ChunksPerWrite * ChunkBytes);

    private const int IdBytes = 16;
    private const int HeadBytes = 2 + ClientId.Bytes + IdBytes;

    public int Index => BinaryPrimitives.ReadInt32LittleEndian(Body.Span);

    public Digest Previous => new(Body.Span[..Digest.Bytes]);

    public ReadOnlyMemory<byte> Chunks => Body[Digest.Bytes..];

    /// <summary>Neither JSON nor a token begins with this letter.</summary>
    public static bool Matches(ReadOnlySpan<byte> operation) => operation is [(byte)'F', ..];

    /// <summary>The id covers the uploader, so that nobody else can take it first.</summary>
    public static string IdOf(ClientId uploader, ReadOnlySpan<byte> header) =>
        Digest.Of([.. Convert.FromHexString($"{uploader}"), .. header]).ToHex()[..(2 * IdBytes)];

    /// <summary>Extends the digest of a file's earlier chunks, which is zero for none.</summary>
    public static Digest Extend(Digest previous, ReadOnlySpan<byte> chunk)
    {
        Span<byte> both = stackalloc byte[2 * Digest.Bytes];
        previous.CopyTo(both);
        SHA256.HashData(chunk, both[Digest.Bytes..]);
        return Digest.Of(both);
    }

    public static FileOperation Read(ClientId sender, string id, int index)
    {
        var body = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(body, index);
        return new(IsRead: true, sender, id, body);
    }

    /// <exception cref="OperationRejectedException">The operation is malformed.</exception>
    public static FileOperation Decode(ReadOnlyMemory<byte> operation) =>
        operation.Span
            is [(byte)'F', (byte)'R', ..]
                and { Length: HeadBytes + sizeof(int) }
                or [(byte)'F', (byte)'W', ..]
                and { Length: > HeadBytes + Digest.Bytes and <= MaxBytes }
            ? new(
                operation.Span[1] == 'R',
                new(BinaryPrimitives.ReadUInt128BigEndian(operation.Span[2..])),
                Convert.ToHexStringLower(operation.Span[(HeadBytes - IdBytes)..HeadBytes]),
                operation[HeadBytes..]
            )
            : throw new OperationRejectedException(
                "The operation on a file is malformed. See 'pbft docs file-format'."
            );

    public byte[] Encode() => [.. IsRead ? "FR"u8 : "FW"u8, .. Convert.FromHexString($"{Sender}{Id}"), .. Body.Span];

    /// <summary>Makes one attempt, with a client that talks to the replicas itself.</summary>
    public async Task<ReadOnlyMemory<byte>> SubmitAsync(IPbftClient client, CancellationToken cancellationToken)
    {
        var grains = client.For(GrainCall.Service);
        var answer = await (
            IsRead
                ? grains.QueryAsync([Encode()], cancellationToken)
                : grains.SubmitAsync([Encode()], cancellationToken)
        );
        return GrainClient.ValueOf(answer.Results[0]);
    }

    /// <summary>Sends the operation with any client, and repeats it after a passing failure, which is always safe.</summary>
    public async Task<ReadOnlyMemory<byte>> SendAsync(IPbftClient client, CancellationToken cancellationToken)
    {
        var (operation, signer) = (this, client.Signer);
        try
        {
            return await CallRetry.RunAsync(
                Id,
                () => signer.TransferAsync(operation, cancellationToken),
                signer.Time,
                cancellationToken
            );
        }
        catch (PbftOutcomeUnknownException unknown) when (unknown.InnerException is PbftException last)
        {
            throw last; // the advice about call ids would mislead
        }
    }
}
