namespace OrleansPbft.Security;

/// <summary>Signs with a P-256 key, which need not be in this process.</summary>
internal interface ISigner
{
    PublicKey PublicKey { get; }

    /// <summary>Signs a hash. The signature has 64 bytes, r ‖ s.</summary>
    void Sign(in Digest hash, Span<byte> signature);
}
