namespace OrleansPbft.Services;

/// <summary>The leaf of the ledger's Merkle tree for one operation (docs/reference/ledger-format.md).</summary>
/// <remarks>Encoded: version (u8) ‖ sequence number (i64) ‖ time (i64) ‖ client ‖ SHA-256 of the <see cref="LedgerBody"/>.</remarks>
internal readonly record struct LedgerLeaf(SequenceNumber Sequence, Instant Time, ClientId Client, Digest Body)
{
    public const int Bytes = sizeof(byte) + (2 * sizeof(long)) + ClientId.Bytes + Digest.Bytes;

    /// <summary>
    /// The size of a leaf in an entry bundle, which is the name in c2sp.org/tlog-tiles for a block of up to 256 leaves.
    /// There, each leaf has a length prefix (u16, big-endian).
    /// </summary>
    public const int BundledBytes = sizeof(ushort) + Bytes;

    private const byte Version = 1;

    public Digest Hash => MerkleLog.HashLeaf(Encode());

    /// <summary>The length prefix of each leaf in an entry bundle.</summary>
    public static ReadOnlySpan<byte> BundlePrefix => [0, Bytes];

    /// <exception cref="InvalidDataException">The leaf is malformed, or has an unknown version.</exception>
    public static LedgerLeaf Read(ref WireReader reader) =>
        reader.TryReadByte(out var version)
        && version == Version
        && reader.TryReadNumber(1, out var sequence)
        && reader.TryReadInt64(out var time)
        && time is >= 0 and <= WireLimits.MaxTimestamp
        && reader.TryReadIdentifier(out var client)
        && reader.TryReadDigest(out var body)
            ? new(new(sequence), new(time), new(client), body)
            : throw new InvalidDataException(
                version > Version
                    ? FormatVersions.DescribeOther("Its leaf", version, Version)
                    : "Its leaf is malformed."
            );

    public byte[] Encode()
    {
        var bytes = new byte[Bytes];
        var writer = new WireWriter(bytes);
        writer.WriteByte(Version);
        writer.WriteInt64(Sequence.Value);
        writer.WriteInt64(Time.Microseconds);
        writer.WriteIdentifier(Client.Value);
        writer.WriteDigest(Body);
        return bytes;
    }
}

/// <summary>
/// The operation and the result of a ledger entry. The body includes a secret salt, so that nobody can test a guess of
/// the contents against the public hash in the leaf.
/// </summary>
/// <remarks>Encoded: salt ‖ status (u8) ‖ length (u16) ‖ service ‖ length (u32) ‖ operation ‖ result.</remarks>
internal readonly record struct LedgerBody(string Service, ReadOnlyMemory<byte> Operation, OperationResult Result)
{
    public const int SaltBytes = 16;

    /// <summary>The encoded length of a body with an empty service name, operation and result.</summary>
    public const int MinBytes = SaltBytes + sizeof(byte) + sizeof(ushort) + sizeof(uint);

    private const byte Abridged = 0x80; // a flag in the status byte

    /// <summary>
    /// True if the body was shortened to save space. <see cref="Operation"/> is then only the SHA-256 of the operation,
    /// and the error message of a failed operation may be truncated.
    /// </summary>
    public bool IsAbridged { get; init; }

    /// <exception cref="InvalidDataException">The bytes are not a well-formed body.</exception>
    public static LedgerBody Read(ReadOnlyMemory<byte> bytes)
    {
        var reader = new WireReader(bytes);
        return
            reader.TryReadBytes(SaltBytes, out _)
            && reader.TryReadByte(out var status)
            && Enum.IsDefined((ExecutionStatus)(status & ~Abridged))
            && reader.TryReadUInt16(out var serviceBytes)
            && reader.TryReadBytes(serviceBytes, out var service)
            && reader.TryReadLength(out var operationBytes)
            && reader.TryReadBytes(operationBytes, out var operation)
            ? new(
                Encoding.UTF8.GetString(service.Span),
                operation,
                new((ExecutionStatus)(status & ~Abridged), bytes[reader.Position..])
            )
            {
                IsAbridged = status >= Abridged,
            }
            : throw new InvalidDataException("Its call is malformed.");
    }

    public static void Write(
        Span<byte> destination,
        ReadOnlySpan<byte> salt,
        ReadOnlySpan<byte> service,
        ReadOnlySpan<byte> operation,
        OperationResult result,
        bool isAbridged = false
    )
    {
        var writer = new WireWriter(destination);
        writer.WriteBytes(salt[..SaltBytes]);
        writer.WriteByte((byte)((byte)result.Status | (isAbridged ? Abridged : 0)));
        writer.WriteUInt16((ushort)service.Length);
        writer.WriteBytes(service);
        writer.WriteLength(operation.Length);
        writer.WriteBytes(operation);
        writer.WriteBytes(result.Data.Span);
    }
}
