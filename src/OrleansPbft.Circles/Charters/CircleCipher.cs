using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Runtime.Intrinsics;

namespace OrleansPbft.Circles;

/// <summary>What the parties keep of their rows beside the rows themselves. Each outcome has one.</summary>
/// <param name="Number">The entry that has written it; 0 before the first.</param>
/// <param name="Sum">The exclusive or of the keyed hashes of all rows. Without the key, no other set of rows can be found that has it.</param>
/// <param name="Revision">See <see cref="OrderedStore.Revision"/>.</param>
/// <param name="Time">The agreed time of the private grains, which never goes back.</param>
/// <param name="Discarded">The <see cref="Head.Failures"/> when scheduled work was last discarded.</param>
internal sealed record Summary(long Number, Digest Sum, long Revision, long Time, long Discarded)
    : IArrayRecord<Summary>
{
    public static Summary Empty { get; } = new(0, Digest.Zero, 0, 0, 0);

    public static Summary Map(ref RecordCodec c, Summary? r) =>
        new(
            c.Of("number"u8, r?.Number),
            c.OfDigest("sum"u8, r?.Sum),
            c.Of("revision"u8, r?.Revision),
            c.Of("time"u8, r?.Time),
            c.Of("discarded"u8, r?.Discarded)
        );
}

/// <summary>All that is derived from the secret of one charter (docs/internals/circles.md#keys). Thread-safe.</summary>
internal sealed class CircleCipher(byte[] secret)
{
    public const int KeyBytes = 32;

    private const int NameBytes = 24;
    private const int SmallRowStep = 64;

    private readonly IncrementalHash _names = HmacOf(Derive(secret, "names"));
    private readonly IncrementalHash _sums = HmacOf(Derive(secret, "sums"));
    private readonly byte[] _seeds = Derive(secret, "seeds");
    private readonly Siv _rows = new(Derive(secret, "rows"));
    private readonly Siv _summaries = new(Derive(secret, "summaries"));
    private readonly ConcurrentDictionary<string, byte[]> _callKeys = [];

    public byte[] Secret => secret;

    public string Commitment => Convert.ToHexStringLower(Derive(secret, "commitment"));

    /// <summary>The key of a participant's <see cref="CallCipher"/>.</summary>
    public byte[] KeyOf(string participant) =>
        _callKeys.GetOrAdd(participant, name => Derive(secret, $"participant {name}"));

    /// <summary>The cluster's seed is public, so grains get this one.</summary>
    public Digest SeedOf(Digest basis) => new(HMACSHA256.HashData(_seeds, basis.ToArray()));

    /// <summary>Adds a row to a <see cref="Summary.Sum"/>, or takes it out again.</summary>
    public Digest Toggle(Digest sum, Row row)
    {
        if (row.IsRemoval)
            return sum;
        Span<byte> bytes = stackalloc byte[Digest.Bytes];
        sum.CopyTo(bytes);
        var before = Vector256.Create<byte>(bytes);
        Hash(_sums, row.Encoded, bytes);
        (before ^ Vector256.Create<byte>(bytes)).CopyTo(bytes);
        return new(bytes);
    }

    public Digest Toggle(Digest sum, RowChange change) => Toggle(Toggle(sum, change.Before), change.After);

    /// <remarks>The row's version is inside, so a value that comes back has another ciphertext.</remarks>
    public Cell Seal(Row row)
    {
        var name = Base64Url.EncodeToUtf8(Hash(_names, row.KeySpan, stackalloc byte[Digest.Bytes])[..NameBytes]);
        var length = row.Encoded.Length;
        var padded = new byte[
            length > Padding.MinBytes ? Padding.Of(length) : (length + SmallRowStep - 1) & -SmallRowStep
        ];
        row.Encoded.CopyTo(padded);
        return new(
            Encoding.ASCII.GetString(name),
            row.IsRemoval,
            _rows.Seal(name.AsSpan(..Siv.NonceBytes), name, padded)
        );
    }

    /// <exception cref="InvalidDataException">The cell was changed, or is stored under another name.</exception>
    public Row Open(Cell cell)
    {
        var name = Encoding.UTF8.GetBytes(cell.Name);
        ReadOnlySpan<byte> padded =
            name.Length < Siv.NonceBytes ? null : _rows.TryOpen(name.AsSpan(..Siv.NonceBytes), name, cell.Data.Span);
        return Row.TryRead(ref padded, out var row)
            ? row
            : throw Damaged("has a row that its parties have not written");
    }

    public byte[] Seal(Summary summary, Digest basis)
    {
        var (encoded, padded) = (summary.Encode(), new byte[128]);
        BinaryPrimitives.WriteInt32LittleEndian(padded, encoded.Length);
        encoded.CopyTo(padded, sizeof(int));
        var nonce = basis.ToArray().AsSpan(..Siv.NonceBytes);
        return [.. nonce, .. _summaries.Seal(nonce, [], padded)];
    }

    /// <exception cref="InvalidDataException">The summary was changed, or is of another charter.</exception>
    public Summary OpenSummary(Head head, CharterHeader header) =>
        head.Summary.IsEmpty && header.Version == 1 ? Summary.Empty
        : head.Summary.Span is { Length: > Siv.NonceBytes } message
        && _summaries.TryOpen(message[..Siv.NonceBytes], [], message[Siv.NonceBytes..]) is { } padded
            ? CircleFormats.Decode<Summary>(
                padded.AsMemory(sizeof(int), BinaryPrimitives.ReadInt32LittleEndian(padded))
            )
        : throw Damaged("has a digest of the rows that its parties have not written");

    public static InvalidDataException Damaged(string what) =>
        new(
            $"The cluster's copy of the circle {what}. An import may have been edited, or more than f replicas lie. This host keeps its own copy."
        );

    /// <summary>Keying an HMAC takes several times as long as hashing a row.</summary>
    private static IncrementalHash HmacOf(byte[] key) => IncrementalHash.CreateHMAC(HashAlgorithmName.SHA256, key);

    private static Span<byte> Hash(IncrementalHash hmac, ReadOnlySpan<byte> bytes, Span<byte> result)
    {
        lock (hmac)
        {
            hmac.AppendData(bytes);
            return result[..hmac.GetHashAndReset(result)];
        }
    }

    private static byte[] Derive(byte[] secret, string purpose) =>
        HKDF.DeriveKey(
            HashAlgorithmName.SHA256,
            secret,
            KeyBytes,
            info: Encoding.UTF8.GetBytes($"OrleansPbft/1 circle {purpose}")
        );
}
