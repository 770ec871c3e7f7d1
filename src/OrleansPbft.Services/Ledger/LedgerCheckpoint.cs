using System.Formats.Asn1;
using System.Numerics;

namespace OrleansPbft.Services;

/// <summary>
/// The size and Merkle root of the ledger, as a signed note (c2sp.org/tlog-checkpoint, c2sp.org/signed-note). This is
/// not a PBFT checkpoint.
/// </summary>
/// <remarks>
/// A note is a short text, followed by signatures. Its first line, the origin, names the log. Every key is named after
/// the origin, and has signature type 2: ECDSA with P-256 and SHA-256. A signature consists of the key's id, followed
/// by the ECDSA values r and s in DER. The id is the first 4 bytes of the SHA-256 of the key's SubjectPublicKeyInfo.
/// </remarks>
internal sealed record LedgerCheckpoint(string Origin, long Size, Digest Root)
{
    private const string SignaturePrefix = "— ";
    private const byte KeyType = 2;
    private const int KeyIdBytes = 4;
    private const int ScalarBytes = EnvelopeEncoding.SignatureBytes / 2;
    private const int MaxSignatures = 100;

    private static readonly SignatureVerifier Verifier = new(new(capacity: 1024), maxKeys: 2 * ClusterSize.MaxReplicas);

    private static readonly BigInteger CurveOrder = ToNumber(EcdsaSignature.CurveOrder);

    /// <summary>The signatures with the names of their keys. None of them is verified.</summary>
    public ImmutableArray<(string Name, byte[] Bytes)> Signatures { get; init; } = [];

    /// <summary>The body of the note, which the signatures cover.</summary>
    private string Text => FormattableString.Invariant($"{Origin}\n{Size}\n{NoteEncoding.ToBase64(Root)}\n");

    // A replica signs notes with the same key as its protocol messages, and the note's format allows no domain
    // separator. That is safe, because everything else that the key signs contains a zero byte, which a note never
    // does.
    private Digest Hash => Digest.Of(Encoding.UTF8.GetBytes(Text));

    /// <summary>
    /// The name of a cluster's log. The name survives changes of the configuration. A cluster that is founded anew from
    /// a backup file gets a new name.
    /// </summary>
    public static string OriginOf(ClusterId cluster) => $"orleanspbft/{cluster}";

    /// <summary>Formats a public key for tools that verify signed notes: name+id+base64(type ‖ key).</summary>
    public static string FormatVerifierKey(ClusterId cluster, PublicKey key) =>
        $"{OriginOf(cluster)}+{Convert.ToHexStringLower(IdOf(key))}+{Convert.ToBase64String([KeyType, .. KeyInfoOf(key)])}";

    /// <summary>Parses the lines of a note, which must not include line endings.</summary>
    /// <exception cref="InvalidDataException">The lines are not a well-formed checkpoint.</exception>
    public static LedgerCheckpoint Parse(ReadOnlySpan<string> lines)
    {
        if (lines.Length == 3)
            lines = (string[])[.. lines, ""]; // an unsigned note ends with an empty line, which was trimmed
        if (lines is not [{ Length: > 0 } origin, var size, var root, "", .. { Length: <= MaxSignatures } signatures])
            throw new InvalidDataException(
                $"Its checkpoint must have an origin, a size, a root, an empty line, and up to {MaxSignatures} signatures."
            );
        return new(origin, NoteEncoding.ReadNumber(size, "size"), NoteEncoding.ReadHash(root, "root"))
        {
            Signatures = [.. signatures.ToArray().Select(ParseSignature)],
        };
    }

    /// <summary>Signs the note, and returns the raw ECDSA signature r ‖ s (64 bytes).</summary>
    public byte[] Sign(KeyPair key)
    {
        var signature = new byte[EnvelopeEncoding.SignatureBytes];
        key.Sign(Hash, signature);
        return signature;
    }

    /// <summary>
    /// Returns a copy of the note with one more signature, given as raw r ‖ s. Returns null for an invalid signature,
    /// because a single invalid signature makes verifiers reject the whole note.
    /// </summary>
    public LedgerCheckpoint? TryAdd(PublicKey key, ReadOnlySpan<byte> signature)
    {
        if (Verifier.Verify(Hash, key, signature) != RejectReason.None)
            return null;
        // An ECDSA signature is valid with both s and CurveOrder - s. Some libraries accept only the lower value.
        var (der, s) = (new AsnWriter(AsnEncodingRules.DER), ToNumber(signature[ScalarBytes..]));
        using (der.PushSequence())
        {
            der.WriteInteger(ToNumber(signature[..ScalarBytes]));
            der.WriteInteger(BigInteger.Min(s, CurveOrder - s));
        }

        return this with
        {
            Signatures = Signatures.Add((Origin, [.. IdOf(key), .. der.Encode()])),
        };
    }

    /// <summary>
    /// Finds the replicas of one configuration that have signed this checkpoint. The signatures of other keys are
    /// ignored.
    /// </summary>
    /// <exception cref="InvalidDataException">A signature names a replica's key, but is not valid.</exception>
    public ReplicaSet FindSigners(Membership members)
    {
        var signers = ReplicaSet.Empty;
        var ids = members.Replicas.Select(IdOf).ToArray();
        var hash = Hash;
        foreach (var (_, bytes) in Signatures.Where(signature => signature.Name == Origin))
        {
            // A key id has only 4 bytes, so a faulty member could generate a key with another member's id. Every key
            // with a matching id is therefore tried.
            int[] named = [.. Enumerable.Range(0, ids.Length).Where(i => bytes.AsSpan().StartsWith(ids[i]))];
            int[] valid = [.. named.Where(i => IsValid(hash, members.Replicas[i], bytes.AsMemory(KeyIdBytes)))];
            if (named.Length > 0 && valid.Length == 0)
                throw new InvalidDataException(
                    $"The signature of replica {named[0]} is not valid for its checkpoint. One of the two was changed."
                );
            signers = valid.Aggregate(signers, static (all, i) => all.With(new(i)));
        }

        return signers;
    }

    /// <summary>Formats the signed note: the body, an empty line, and a line for each signature.</summary>
    public override string ToString() =>
        $"{Text}\n{string.Concat(Signatures.Select(static signature => $"{SignaturePrefix}{signature.Name} {Convert.ToBase64String(signature.Bytes)}\n"))}";

    private static (string Name, byte[] Bytes) ParseSignature(string line) =>
        line.StartsWith(SignaturePrefix, StringComparison.Ordinal)
        && line[SignaturePrefix.Length..].Split(' ') is [{ Length: > 0 } name, var signature]
            ? (name, NoteEncoding.ReadBase64(signature, "signature"))
            : throw new InvalidDataException("A line of its signatures is malformed.");

    private static bool IsValid(Digest hash, PublicKey key, ReadOnlyMemory<byte> der) =>
        EcdsaSignature.FromDer(der) is var signature
        && EcdsaSignature.IsWellFormed(signature)
        && Verifier.Verify(hash, key, signature) == RejectReason.None;

    private static BigInteger ToNumber(ReadOnlySpan<byte> bytes) => new(bytes, isUnsigned: true, isBigEndian: true);

    private static byte[] KeyInfoOf(PublicKey key) => NistCurve.P256.KeyInfoOf(key.ToArray());

    private static byte[] IdOf(PublicKey key) => SHA256.HashData(KeyInfoOf(key))[..KeyIdBytes];
}

/// <summary>
/// Parses and formats the text fields of ledger checkpoints and receipts. Only the canonical spelling of a value is
/// accepted.
/// </summary>
/// <remarks>All readers throw an <see cref="InvalidDataException"/> that names the field.</remarks>
internal static class NoteEncoding
{
    private const int MaxLines = 256; // a receipt has at most 64 hashes and 100 signatures

    /// <summary>Splits a text into lines. Shells, mail and Git may have changed the line endings.</summary>
    public static string[] SplitLines(string text)
    {
        if (text.AsSpan().TrimEnd("\r\n").Count('\n') >= MaxLines)
            throw new InvalidDataException($"It has more than {MaxLines} lines.");
        var lines = text.Replace("\r\n", "\n", StringComparison.Ordinal).TrimEnd('\n').Split('\n');
        return Array.FindIndex(lines, static line => line.Contains('\r') || line != line.Trim()) is >= 0 and var changed
            ? throw new InvalidDataException(
                $"Line {changed + 1} begins or ends with white space, or ends with CR alone. Use the file as it was saved."
            )
            : lines;
    }

    public static long ReadNumber(string text, string field) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && number.ToString(CultureInfo.InvariantCulture) == text
            ? number
            : throw new InvalidDataException($"Its {field} is not a number.");

    public static byte[] ReadBase64(string text, string field)
    {
        var bytes = new byte[text.Length / 4 * 3];
        return
            Convert.TryFromBase64String(text, bytes, out var length) && Convert.ToBase64String(bytes, 0, length) == text
            ? bytes[..length]
            : throw new InvalidDataException($"Its {field} is not base64.");
    }

    public static Digest ReadHash(string text, string field) =>
        ReadBase64(text, field) is { Length: Digest.Bytes } bytes
            ? new(bytes)
            : throw new InvalidDataException($"Its {field} is no SHA-256 hash.");

    public static string ToBase64(Digest hash)
    {
        Span<byte> bytes = stackalloc byte[Digest.Bytes];
        hash.CopyTo(bytes);
        return Convert.ToBase64String(bytes);
    }
}
