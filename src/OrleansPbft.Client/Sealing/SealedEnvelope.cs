using System.Text.Unicode;

namespace OrleansPbft.Client;

/// <summary>A JSON value that is encrypted for some domains, and signed (docs/reference/sealed-format.md). Immutable.</summary>
/// <remarks>
/// The header is the associated data of each encryption. So whoever signs another's ciphertext under a new header makes
/// a value that nobody can open. AES-GCM alone would let a sender make a ciphertext that two keys open to different
/// values, so the header commits to the key.
/// </remarks>
internal sealed class SealedEnvelope
{
    public const string ReadersMember = "sealedFor";
    public const string BytesMember = "envelope";
    public const int MaxReaders = 64;
    public const int FingerprintBytes = 16;

    private const int KeyBytes = 32;
    private const int TagBytes = 16;
    private const int WrapBytes = KeyBytes + HpkePublicKey.Overhead;
    private const int SignatureBytes = EnvelopeEncoding.SignatureBytes;
    private const int FingerprintAt = 7 + PublicKey.Bytes;
    private const int CommitmentAt = FingerprintAt + FingerprintBytes;
    private const int NamesAt = CommitmentAt + KeyBytes;

    private static readonly SignatureVerifier Verifier = new(new(capacity: 1024));

    private readonly byte[] _bytes;
    private readonly int _headerBytes;
    private readonly ClientId[] _keys;

    private SealedEnvelope(byte[] bytes, int headerBytes, ClientId[] keys) =>
        (_bytes, _headerBytes, _keys) = (bytes, headerBytes, keys);

    public ReadOnlySpan<byte> Bytes => _bytes;

    /// <summary>The name that the signer claims; null for none.</summary>
    public required string? Sender { get; init; }

    public required string Grain { get; init; }

    /// <summary>The domains, in ordinal order.</summary>
    public required ImmutableArray<string> Readers { get; init; }

    public PublicKey Signer => new(Bytes[Prefix.Length..FingerprintAt]);

    /// <summary>Stands for the value when the arguments of two calls with one id are compared.</summary>
    public ReadOnlySpan<byte> Fingerprint => Bytes[FingerprintAt..CommitmentAt];

    /// <summary>The length of the padded plaintext.</summary>
    public int Size => _bytes.Length - ContentAt - TagBytes - SignatureBytes;

    private int ContentAt => _headerBytes + (_keys.Length * WrapBytes);

    /// <summary>The version, and HPKE's ids of the KEM, the KDF and the AEAD.</summary>
    private static ReadOnlySpan<byte> Prefix => [1, 0, 0x10, 0, 1, 0, 2];

    private static ReadOnlySpan<byte> Info => "OrleansPbft/1 sealed value"u8;

    /// <summary>Each content key encrypts one message.</summary>
    private static ReadOnlySpan<byte> Nonce => [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

    /// <param name="readers">In ordinal order of their domains.</param>
    public static SealedEnvelope Seal(
        ReadOnlySpan<byte> json,
        ISigner signer,
        string? sender,
        string grain,
        IReadOnlyList<(string Domain, HpkePublicKey Key)> readers,
        ReadOnlySpan<byte> fingerprint
    )
    {
        var secret = RandomNumberGenerator.GetBytes(KeyBytes);
        var size = Padding.Of(json.Length);
        var (cipher, commitment) = Expand(secret);
        byte[] header =
        [
            .. Prefix,
            .. signer.PublicKey.ToArray(),
            .. fingerprint,
            .. commitment,
            .. Encode(sender ?? ""),
            .. Encode(grain),
            (byte)readers.Count,
            .. readers.SelectMany(static reader =>
                Encode(reader.Domain).Concat(Convert.FromHexString(reader.Key.Key.Fingerprint))
            ),
        ];
        var bytes = new byte[header.Length + (readers.Count * WrapBytes) + size + TagBytes + SignatureBytes];
        var writer = new WireWriter(bytes);
        writer.WriteBytes(header);
        foreach (var reader in readers)
            writer.WriteBytes(reader.Key.Seal(secret, Info, header));
        var content = bytes.AsSpan(writer.Position, size);
        content.Fill((byte)' '); // JSON may end with spaces
        json.CopyTo(content);
        using (cipher)
            cipher.Encrypt(Nonce, content, content, bytes.AsSpan(writer.Position + size, TagBytes), header);
        CryptographicOperations.ZeroMemory(secret);
        StatementOf(bytes).Sign(signer).CopyTo(bytes.AsSpan(^SignatureBytes));
        return TryParse(bytes) ?? throw new ArgumentException("The readers or the names are malformed.");

        static byte[] Encode(string text) =>
            Encoding.UTF8.GetBytes(text) is var utf8 ? [(byte)utf8.Length, (byte)(utf8.Length >> 8), .. utf8] : [];
    }

    /// <summary>Checks only the form. The result keeps the array.</summary>
    public static SealedEnvelope? TryParse(byte[] bytes)
    {
        var reader = new WireReader(bytes);
        if (
            !bytes.AsSpan().StartsWith(Prefix)
            || !reader.TryReadBytes(NamesAt, out _)
            || ReadText(ref reader) is not { } sender
            || ReadText(ref reader) is not { } grain
            || !reader.TryReadByte(out var count)
            || count is 0 or > MaxReaders
        )
            return null;
        var (domains, keys) = (new string[count], new ClientId[count]);
        for (var i = 0; i < count; i++)
        {
            if (
                ReadText(ref reader) is not { } domain
                || !Domain.IsName(domain)
                || (i > 0 && string.CompareOrdinal(domains[i - 1], domain) >= 0)
                || !reader.TryReadIdentifier(out var key)
            )
                return null;
            (domains[i], keys[i]) = (domain, new(key));
        }

        var envelope = new SealedEnvelope(bytes, reader.Position, keys)
        {
            Sender = sender is "" ? null : sender,
            Grain = grain,
            Readers = [.. domains],
        };
        return envelope.Size == Padding.Of(envelope.Size) ? envelope : null;

        static string? ReadText(ref WireReader reader) =>
            reader.TryReadUInt16(out var length) && reader.TryReadBytes(length, out var text) && Utf8.IsValid(text.Span)
                ? Encoding.UTF8.GetString(text.Span)
                : null;
    }

    /// <summary>Reads what <see cref="ToJson"/> writes; null for anything else.</summary>
    public static SealedEnvelope? FromJson(JsonElement json) =>
        json.ValueKind == JsonValueKind.Object
        && json.TryGetProperty(BytesMember, out var text)
        && text.ValueKind == JsonValueKind.String
        && text.TryGetBytesFromBase64(out var bytes)
        && TryParse(bytes) is { } envelope
        && JsonElement.DeepEquals(json, envelope.ToJson())
            ? envelope
            : null;

    /// <summary>Repeats the readers as text, for those who look at a state, a history or an export.</summary>
    public JsonElement ToJson() =>
        JsonElement.Parse(
            $$"""{"{{ReadersMember}}":["{{string.Join("\",\"", Readers)}}"],"{{BytesMember}}":"{{Convert.ToBase64String(_bytes)}}"}"""
        );

    public bool HasValidSignature() => StatementOf(_bytes).IsSignedBy(Signer, _bytes[^SignatureBytes..], Verifier);

    /// <summary>Returns the JSON, with spaces at its end.</summary>
    /// <exception cref="PbftSealingException">The key is wrong, or the value is damaged.</exception>
    public byte[] Open(SealingKey key)
    {
        if (!HasValidSignature())
            throw new PbftSealingException(
                "The sealed value is damaged, because its signature is invalid. Read it from the cluster again."
            );
        var own = key.Find(_keys)
            ?? throw new PbftSealingException(
                $"The sealing key {key.Id} cannot open this value, which is sealed for {string.Join(" and ", Readers.Zip(_keys, static (domain, id) => $"{domain} (key {id})"))}. "
                    + "Use the current key file of such a domain."
            );
        var header = Bytes[.._headerBytes];
        var wrap = Bytes.Slice(_headerBytes + (Array.IndexOf(_keys, own.PublicKey.ClientId) * WrapBytes), WrapBytes);
        var (cipher, commitment) = Expand(own.TryOpen(wrap, Info, header) ?? throw Missealed());
        using (cipher)
        {
            if (!CryptographicOperations.FixedTimeEquals(commitment, Bytes[CommitmentAt..NamesAt]))
                throw Missealed();
            var json = new byte[Size];
            try
            {
                cipher.Decrypt(
                    Nonce,
                    Bytes.Slice(ContentAt, Size),
                    Bytes.Slice(ContentAt + Size, TagBytes),
                    json,
                    header
                );
            }
            catch (AuthenticationTagMismatchException)
            {
                throw Missealed();
            }

            return json;
        }
    }

    /// <summary>Like <see cref="Open"/>, and refuses what two parsers of JSON could read differently.</summary>
    public JsonElement OpenJson(SealingKey key)
    {
        var json = Open(key);
        try
        {
            var value = JsonElement.Parse(
                json,
                new() { AllowDuplicateProperties = false, MaxDepth = ServiceJson.MaxDepth }
            );
            using var text = MessagePackBuffer.Rent();
            StoredForm.FromJson(json, text); // throws for a lone surrogate
            return Utf8.IsValid(json) && value.ValueKind != JsonValueKind.Null ? value : throw Missealed();
        }
        catch (Exception failure)
            when (failure is JsonException or InvalidOperationException or OperationRejectedException)
        {
            throw Missealed(); // a parser's message may quote the secret
        }
    }

    public bool IsFor(SealingKey key) => key.Find(_keys) is not null;

    public override string ToString() => $"sealed for {string.Join(", ", Readers)}";

    private PbftSealingException Missealed() =>
        new(
            $"The sealed value is damaged, and its sender {Sender ?? Signer.Fingerprint} has signed it so. Ask for it to be sealed again."
        );

    private static SigningInput StatementOf(byte[] bytes) =>
        SigningInput.Seal(Digest.Of(bytes.AsSpan(..^SignatureBytes)));

    private static (AesGcm Cipher, byte[] Commitment) Expand(byte[] secret)
    {
        var derived = HKDF.DeriveKey(HashAlgorithmName.SHA256, secret, 2 * KeyBytes, salt: [], Info.ToArray());
        return (new(derived.AsSpan(..KeyBytes), TagBytes), derived[KeyBytes..]);
    }
}
