namespace OrleansPbft.Services;

/// <summary>A key's signature of a statement about a name, as one line that people can pass on.</summary>
internal sealed record SignedName(string Name, PublicKey Key, byte[] Signature)
{
    /// <returns>Null if the text is malformed. Neither the name nor the signature is checked.</returns>
    public static SignedName? TryParse(string? text)
    {
        var signature = new byte[EnvelopeEncoding.SignatureBytes];
        return
            text?.Split(':') is [_, .., var keyText, { Length: 2 * EnvelopeEncoding.SignatureBytes } digits]
            && PublicKey.TryParse(keyText, out var key)
            && Convert.FromHexString(digits, signature, out _, out _) == OperationStatus.Done
            ? new(text[..^(keyText.Length + digits.Length + 2)], key, signature) // a name may have colons
            : null;
    }

    public override string ToString() => $"{Name}:{Key}:{Convert.ToHexStringLower(Signature)}";
}
