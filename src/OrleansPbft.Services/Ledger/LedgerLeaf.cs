using System.Text;
using OrleansPbft.Core;

namespace OrleansPbft.Services;

/// <summary>What the Merkle log has of one operation (docs/reference/ledger-format.md).</summary>
/// <remarks>Encoded: version (u8) ‖ n (i64) ‖ time (i64) ‖ client ‖ SHA-256 of the <see cref="LedgerBody"/>.</remarks>
internal readonly record struct LedgerLeaf(SequenceNumber Sequence, Instant Time, ClientId Client, Digest Body)
{
    public const int Bytes = sizeof(byte) + (2 * sizeof(long)) + ClientId.Bytes + Digest.Bytes;

    /// <summary>In an entry bundle, its length (u16, big-endian) comes first.</summary>
    public const int BundledBytes = sizeof(ushort) + Bytes;

    private const byte Version = 1;

    public Digest Hash => MerkleLog.HashLeaf(Encode());

    /// <summary>What comes before each leaf in an entry bundle.</summary>
    public static ReadOnlySpan<byte> BundlePrefix => [0, Bytes];

    /// <exception cref="InvalidDataException">No leaf comes next.</exception>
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

/// <summary>What was called, and with which result. Without its salt, nobody can confirm a guess of it.</summary>
/// <remarks>Encoded: salt ‖ status (u8) ‖ length (u16) ‖ service ‖ length (u32) ‖ operation ‖ result.</remarks>
internal readonly record struct LedgerBody(string Service, ReadOnlyMemory<byte> Operation, OperationResult Result)
{
    public const int SaltBytes = 16;

    /// <summary>Its length without service, operation and result.</summary>
    public const int MinBytes = SaltBytes + sizeof(byte) + sizeof(ushort) + sizeof(uint);

    private const byte Abridged = 0x80; // in the status

    /// <summary>True if <see cref="Operation"/> is only a SHA-256, and the reason of a refusal may be cut.</summary>
    public bool IsAbridged { get; init; }

    /// <exception cref="InvalidDataException">The bytes are no body.</exception>
    public static LedgerBody Read(ReadOnlyMemory<byte> bytes)
    {
        var reader = new WireReader(bytes);
        return
            reader.TryReadBytes(SaltBytes, out _)
            && reader.TryReadByte(out var status)
            && Enum.IsDefined((OperationStatus)(status & ~Abridged))
            && reader.TryReadUInt16(out var serviceBytes)
            && reader.TryReadBytes(serviceBytes, out var service)
            && reader.TryReadLength(out var operationBytes)
            && reader.TryReadBytes(operationBytes, out var operation)
            ? new(
                Encoding.UTF8.GetString(service.Span),
                operation,
                new((OperationStatus)(status & ~Abridged), bytes[reader.Position..])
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
