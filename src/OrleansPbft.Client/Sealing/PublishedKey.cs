namespace OrleansPbft.Client;

/// <summary>A domain's public sealing key, signed by its authority (docs/reference/sealed-format.md).</summary>
/// <param name="Version">Counts the domain's publications, from 1.</param>
/// <param name="Key">In hexadecimal, like the authority's public key and the signature.</param>
internal sealed record PublishedKey(string Domain, long Version, string Key, string Authority, string Signature)
{
    public static PublishedKey Create(string domain, long version, PublicKey key, ISigner authority) =>
        new(
            domain,
            version,
            $"{key}",
            $"{authority.PublicKey}",
            Convert.ToHexStringLower(SigningInput.SealingKey(domain, version, key).Sign(authority))
        );

    /// <summary>Returns both keys if the signature is valid. The caller must check whose authority has signed.</summary>
    public (PublicKey Key, PublicKey Authority)? Verify() =>
        Services.Domain.IsName(Domain)
        && PublicKey.TryParse(Key, out var key)
        && key.IsValid()
        && SignedName.TryParse($"{Domain}:{Authority}:{Signature}") is { } signed
        && SigningInput.SealingKey(Domain, Version, key).IsSignedBy(signed.Key, signed.Signature)
            ? (key, signed.Key)
            : null;
}
