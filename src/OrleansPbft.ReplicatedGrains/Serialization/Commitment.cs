namespace OrleansPbft;

/// <summary>
/// A salted SHA-256 digest that a grain stores in place of a secret. It reveals nothing without the salt, and its
/// committer can later open it only to the original value (see <c>pbft docs erasure</c>).
/// </summary>
/// <remarks>
/// The digest also covers the grain and the committer, so a copy is useless to anybody else. In JSON it is a string of
/// 64 hexadecimal digits. The default value matches nothing.
/// </remarks>
/// <example>
/// <code>
/// var salt = Commitment.NewSalt();
/// await tender.Bid(Commitment.Create(salt, tender, "ada@bank", "1200"));
/// </code>
/// </example>
[JsonConverter(typeof(CommitmentJson))]
public readonly record struct Commitment : IComparable<Commitment>
{
    private const int SaltBytes = 32;
    private const string Form = "A commitment has 64 hexadecimal digits.";

    private Commitment(Digest digest) => Digest = digest;

    internal Digest Digest { get; }

    /// <summary>Generates one commitment's salt. Keep it as secret as the value. A grain cannot call this.</summary>
    /// <returns>32 bytes from the system's cryptographic generator.</returns>
    public static byte[] NewSalt() => RandomNumberGenerator.GetBytes(SaltBytes);

    /// <summary>Commits to a value. Nothing is sent.</summary>
    /// <param name="salt">The 32 bytes from <see cref="NewSalt"/>.</param>
    /// <param name="grain">
    /// The grain that stores the commitment: <see langword="this"/>, or a reference obtained through the grain's own
    /// interface. A client's reference through a base interface yields a different commitment.
    /// </param>
    /// <param name="committer">Who commits, usually the name that the grain sees as <c>CallerName</c>.</param>
    /// <param name="value">The exact bytes. A string is encoded as UTF-8, without normalization.</param>
    /// <returns>The commitment.</returns>
    /// <exception cref="ArgumentException">
    /// The salt is not 32 bytes long, the grain or a string is null, or a string contains an unpaired surrogate.
    /// </exception>
    public static Commitment Create(
        ReadOnlySpan<byte> salt,
        IReplicatedGrain grain,
        string committer,
        ReadOnlySpan<byte> value
    )
    {
        ArgumentNullException.ThrowIfNull(grain);
        return Compute(salt, GrainInterface.PathOf(grain), committer, value);
    }

    /// <inheritdoc cref="Create(ReadOnlySpan{byte}, IReplicatedGrain, string, ReadOnlySpan{byte})"/>
    public static Commitment Create(ReadOnlySpan<byte> salt, IReplicatedGrain grain, string committer, string value) =>
        Create(salt, grain, committer, ToUtf8(value, nameof(value)));

    /// <summary>Reads the 64 hexadecimal digits that <see cref="ToString"/> writes, in upper or lower case.</summary>
    /// <returns>The commitment.</returns>
    /// <exception cref="FormatException">The text is anything else.</exception>
    public static Commitment Parse(string text) =>
        TryParse(text, out var commitment) ? commitment : throw GrainMeter.Throw(new FormatException(Form))!;

    /// <inheritdoc cref="Parse" path="/summary"/>
    /// <returns>False if the text is anything else.</returns>
    public static bool TryParse([NotNullWhen(true)] string? text, out Commitment commitment)
    {
        var isValid = Digest.TryParse(text ?? "", out var digest);
        commitment = new(digest);
        return isValid;
    }

    /// <summary>Checks a revealed value. Every member sees what is sent to a grain, even if it does not match.</summary>
    /// <returns>True if this commitment was created from exactly these arguments.</returns>
    /// <inheritdoc cref="Create(ReadOnlySpan{byte}, IReplicatedGrain, string, ReadOnlySpan{byte})"/>
    public bool Matches(ReadOnlySpan<byte> salt, IReplicatedGrain grain, string committer, ReadOnlySpan<byte> value) =>
        this == Create(salt, grain, committer, value);

    /// <inheritdoc cref="Matches(ReadOnlySpan{byte}, IReplicatedGrain, string, ReadOnlySpan{byte})"/>
    public bool Matches(ReadOnlySpan<byte> salt, IReplicatedGrain grain, string committer, string value) =>
        Matches(salt, grain, committer, ToUtf8(value, nameof(value)));

    /// <inheritdoc/>
    public int CompareTo(Commitment other) => Digest.CompareTo(other.Digest);

    /// <inheritdoc/>
    public override int GetHashCode()
    {
        // A client can send any digits. So all of them count, or it could put all its commitments into one bucket.
        Span<byte> bytes = stackalloc byte[Digest.Bytes];
        Digest.CopyTo(bytes);
        var hash = new HashCode();
        hash.AddBytes(bytes);
        return hash.ToHashCode();
    }

    /// <summary>Formats the commitment so that <see cref="Parse"/> can read it.</summary>
    /// <returns>64 lowercase hexadecimal digits.</returns>
    public override string ToString()
    {
        Costs.Text(2 * Digest.Bytes);
        return Digest.ToHex();
    }

    /// <remarks>This assembly is not woven, so it charges what a grain would pay for the same code.</remarks>
    internal static Commitment Compute(
        ReadOnlySpan<byte> salt,
        GrainPath grain,
        string committer,
        ReadOnlySpan<byte> value
    )
    {
        if (salt.Length != SaltBytes)
            throw Invalid($"A salt has {SaltBytes} bytes, not {salt.Length}. Get it from Commitment.NewSalt.");
        Costs.Slow();
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        Append(hash, "OrleansPbft commitment v1"u8);
        Append(hash, salt);
        Append(hash, ToUtf8(grain.ToString(), nameof(grain)));
        Append(hash, ToUtf8(committer, nameof(committer)));
        Append(hash, value);
        return new(new Digest(hash.GetHashAndReset()));
    }

    private static void Append(IncrementalHash hash, ReadOnlySpan<byte> field)
    {
        Costs.Scan(field.Length);
        Span<byte> length = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(length, field.Length);
        hash.AppendData(length);
        hash.AppendData(field);
    }

    /// <summary>Refuses what the encoder would replace, because two texts would then have the same commitment.</summary>
    private static byte[] ToUtf8(string text, string parameter)
    {
        ArgumentNullException.ThrowIfNull(text, parameter);
        Costs.Text(text.Length);
        return ServiceState.IsUnicode(text)
            ? Encoding.UTF8.GetBytes(text)
            : throw Invalid($"The {parameter} is not valid Unicode, perhaps because a surrogate pair was cut.");
    }

    private static Exception Invalid(string problem) => GrainMeter.Throw(new ArgumentException(problem))!;

    /// <summary>The converter for an application's own JSON, where a commitment would otherwise be empty.</summary>
    internal sealed class CommitmentJson : JsonConverter<Commitment>
    {
        public override Commitment Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            TryParse(reader.GetString(), out var commitment) ? commitment : throw new JsonException(Form);

        public override void Write(Utf8JsonWriter writer, Commitment value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.ToString());
    }
}
