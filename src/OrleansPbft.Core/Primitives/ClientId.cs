namespace OrleansPbft;

/// <summary>Identifies a client by the first 16 bytes of SHA-256 of its public key, read big-endian.</summary>
[JsonConverter(typeof(ClientIdJson))]
public readonly record struct ClientId : IComparable<ClientId>
{
    /// <summary>Creates an id from its number.</summary>
    public ClientId(UInt128 value) => Value = value;

    /// <summary>The 16 bytes as a number.</summary>
    public UInt128 Value { get; }

    internal const int Bytes = 16;

    /// <summary>Computes the id from <paramref name="publicKey"/>, the raw P-256 coordinates X ‖ Y (64 bytes).</summary>
    internal static ClientId Of(ReadOnlySpan<byte> publicKey)
    {
        Span<byte> hash = stackalloc byte[Digest.Bytes];
        System.Security.Cryptography.SHA256.HashData(publicKey, hash);
        return new(BinaryPrimitives.ReadUInt128BigEndian(hash));
    }

    /// <summary>Reads the 32 hexadecimal digits that <see cref="ToString"/> writes, in upper or lower case.</summary>
    /// <param name="text">The digits, without a prefix or white space.</param>
    /// <param name="id">The id. It is meaningful only if the method returns true.</param>
    /// <returns>True if the text is exactly 32 hexadecimal digits.</returns>
    public static bool TryParse(ReadOnlySpan<char> text, out ClientId id)
    {
        var isNumber = UInt128.TryParse(
            text,
            NumberStyles.AllowHexSpecifier,
            CultureInfo.InvariantCulture,
            out var value
        );
        id = new(value);
        return isNumber && text.Length == 2 * Bytes && char.IsAsciiHexDigit(text[^1]);
    }

    /// <inheritdoc/>
    public int CompareTo(ClientId other) => Value.CompareTo(other.Value);

    /// <summary>Formats the id so that <see cref="TryParse"/> can read it.</summary>
    /// <returns>32 lowercase hexadecimal digits.</returns>
    public override string ToString() => Value.ToString("x32", null);
}
