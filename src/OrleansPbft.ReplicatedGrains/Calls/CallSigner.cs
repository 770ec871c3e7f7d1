using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Creates <see cref="SignedCall"/> tokens, with a key that need not be exportable. Thread-safe.</summary>
internal sealed class CallSigner : ISigner
{
    private static readonly JsonWebTokenHandler Handler = new() { SetDefaultTimesOnTokenCreation = false };

    // The library's cache finds a key by its value, and would keep an instance that its owner has disposed of.
    private static readonly CryptoProviderFactory Providers = new() { CacheSignatureProviders = false };

    private readonly Lock _gate = new();
    private readonly ECDsa _key;
    private readonly PublicKey _publicKey;
    private readonly SigningCredentials _credentials;
    private readonly Dictionary<string, object> _header;

    /// <exception cref="ArgumentException">The key is null, or of another curve.</exception>
    public CallSigner(ECDsa key)
    {
        ArgumentNullException.ThrowIfNull(key);
        var point = key.ExportParameters(includePrivateParameters: false).Q;
        byte[] coordinates = [.. point.X!, .. point.Y!];
        _publicKey = coordinates.Length == PublicKey.Bytes ? new(coordinates) : default;
        if (!_publicKey.IsValid())
            throw new ArgumentException(
                "The key is not on the curve P-256. Create a key with ECDsa.Create(ECCurve.NamedCurves.nistP256).",
                nameof(key)
            );
        _key = key;
        _credentials = new(new ECDsaSecurityKey(key), SecurityAlgorithms.EcdsaSha256)
        {
            CryptoProviderFactory = Providers,
        };
        _header = new()
        {
            ["typ"] = SignedCall.TokenType,
            ["jwk"] = new Dictionary<string, object>
            {
                ["kty"] = "EC",
                ["crv"] = "P-256",
                ["x"] = Base64Url.EncodeToString(point.X),
                ["y"] = Base64Url.EncodeToString(point.Y),
            },
        };
    }

    public ClientId Id => _publicKey.ClientId;

    PublicKey ISigner.PublicKey => _publicKey;

    public string Sign(CallClaims claims)
    {
        lock (_gate)
            return Handler.CreateToken(SignedCall.ToJson(claims), _credentials, _header);
    }

    public KeyConsent CreateConsent(string name) => KeyConsent.Of(_publicKey, name, statement => statement.Sign(this));

    void ISigner.Sign(in Digest hash, Span<byte> signature)
    {
        Span<byte> bytes = stackalloc byte[Digest.Bytes];
        hash.CopyTo(bytes);
        lock (_gate)
            _key.SignHash(bytes, signature);
    }
}
