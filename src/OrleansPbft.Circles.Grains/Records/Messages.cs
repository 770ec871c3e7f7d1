using OrleansPbft.Security;

namespace OrleansPbft.Circles;

/// <summary>A participant's message. The signature also names the client that carries it, so no other client can replay it.</summary>
/// <param name="Charter">The fingerprint of the charter under which it is sent.</param>
internal sealed record Signed(PublicKey Key, Digest Charter, Bytes Body, Bytes Signature) : IArrayRecord<Signed>
{
    private static readonly SignatureVerifier Verifier = new(new(capacity: 1024), maxKeys: 256);

    public static Signed Map(ref RecordCodec c, Signed? r) =>
        new(
            c.OfKey("key"u8, r?.Key),
            c.OfDigest("charter"u8, r?.Charter),
            c.OfBytes("body"u8, r?.Body),
            c.OfBytes("signature"u8, r?.Signature)
        );

    public static Signed Create<T>(T message, ISigner key, Digest charter, ClientId carrier)
        where T : IStoredRecord<T>
    {
        var body = message.Encode();
        return new(key.PublicKey, charter, body, InputOf<T>(charter, carrier, body).Sign(key));
    }

    public bool IsValid<T>(ClientId carrier) =>
        InputOf<T>(Charter, carrier, Body.Span).IsSignedBy(Key, Signature.ToArray(), Verifier);

    private static SigningInput InputOf<T>(Digest charter, ClientId carrier, ReadOnlySpan<byte> body) =>
        SigningInput.Circle(typeof(T).Name, charter, carrier, Digest.Of(body));
}

/// <summary>Sealed calls, which become one entry of the queue.</summary>
/// <param name="After">
/// The last entry that the submitter knows. The cluster admits the submission only while it remembers all later ids, so
/// a repetition never becomes a second entry.
/// </param>
internal sealed record Submission(Guid Id, long After, Bytes Calls) : IArrayRecord<Submission>
{
    public static Submission Map(ref RecordCodec c, Submission? r) =>
        new(c.Of("id"u8, r?.Id, Formats.Id), c.Of("after"u8, r?.After), c.OfBytes("calls"u8, r?.Calls));

    public string IdOf(PublicKey key) => $"{key.ClientId}{Id:N}";
}

/// <summary>A party has run an entry on top of the history that <paramref name="Basis"/> names.</summary>
/// <param name="Outcome">The <see cref="Part.Digest"/> of the outcome's first part.</param>
/// <param name="Build">The version of the party's library, for people.</param>
internal sealed record Vote(long Number, Digest Basis, Digest Outcome, string Build) : IArrayRecord<Vote>
{
    public static Vote Map(ref RecordCodec c, Vote? r) =>
        new(
            c.Of("number"u8, r?.Number),
            c.OfDigest("basis"u8, r?.Basis),
            c.OfDigest("outcome"u8, r?.Outcome),
            c.Of("build"u8, r?.Build)
        );
}

/// <summary>A link in the hash chain of an outcome. So the cluster can check each part when it arrives.</summary>
/// <param name="Body">An encoded <see cref="PartBody"/>.</param>
/// <param name="Next">The digest of the next part; zero in the last.</param>
internal sealed record Part(Bytes Body, Digest Next) : IArrayRecord<Part>
{
    public Digest Digest => CircleFormats.Chain(Digest.Of(Body.Span), Next);

    public static Part Map(ref RecordCodec c, Part? r) =>
        new(c.OfBytes("body"u8, r?.Body), c.OfDigest("next"u8, r?.Next));
}

/// <summary>Changed rows, in the order of their names. Only an outcome's last part has the other members.</summary>
/// <param name="Results">Sealed for the submitter.</param>
/// <param name="Summary">Sealed for the parties.</param>
internal sealed record PartBody(Cell[] Cells, Bytes Results, Bytes Summary, DisclosedValue[] Disclosures)
    : IArrayRecord<PartBody>
{
    public static PartBody Map(ref RecordCodec c, PartBody? r) =>
        new(
            c.Of("cells"u8, r?.Cells),
            c.OfBytes("results"u8, r?.Results),
            c.OfBytes("summary"u8, r?.Summary),
            c.Of("disclosures"u8, r?.Disclosures)
        );
}

/// <summary>An encrypted row, or the removal of one.</summary>
/// <param name="Name">A keyed hash of the row's key.</param>
internal sealed record Cell(string Name, bool IsRemoval, Bytes Data) : IArrayRecord<Cell>
{
    /// <summary>At least the length of its encoding.</summary>
    public int Size => Name.Length + Data.Length + 10;

    public static Cell Map(ref RecordCodec c, Cell? r) =>
        new(c.Of("name"u8, r?.Name), c.Of("isRemoval"u8, r?.IsRemoval), c.OfBytes("data"u8, r?.Data));
}
