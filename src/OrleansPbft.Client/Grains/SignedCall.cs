namespace OrleansPbft.Client;

/// <summary>The payload of a <see cref="SignedCall"/>.</summary>
/// <param name="Relay">The id of the only client that may submit the call.</param>
/// <param name="Expiry">In seconds since 1970.</param>
/// <param name="IsRead">True if the call must not change anything, and does not consume its id.</param>
internal sealed record CallClaims(
    [property: JsonPropertyName("aud")] string Cluster,
    string Relay,
    [property: JsonPropertyName("jti")] string Id,
    [property: JsonPropertyName("exp")] long Expiry,
    [property: JsonPropertyName("read")] bool IsRead,
    GrainCall Call
);

/// <summary>
/// A call that a user, the <em>signer</em>, has signed as a compact JWS (RFC 7515), the <em>token</em>. A client, the
/// <em>relay</em>, submits the token as an operation (docs/internals/trust.md#signed-calls).
/// </summary>
/// <remarks>
/// All replicas must accept the same tokens. This parser therefore accepts only one header, and uses no JOSE library,
/// whose leniency changes between versions.
/// </remarks>
internal sealed class SignedCall
{
    public const string TokenType = "pbft-call+jwt";
    public const string MediaType = "application/jose";
    public const int MaxBytes = 128 << 10;
    public const int MaxLifetimeSeconds = 300;

    /// <summary>For so long after its expiry, the replicas still know whether a token has run.</summary>
    public const int ProofHours = 12;

    private const int CoordinateBytes = PublicKey.Bytes / 2;
    private const long MicrosecondsPerSecond = 1_000_000;

    private static readonly JsonSerializerOptions Json = new(ServiceJson.Options)
    {
        MaxDepth = ServiceJson.MaxDepth + 1,
    };
    private static readonly SignatureVerifier Verifier = new(new(capacity: 4096));

    private readonly PublicKey _key;
    private readonly Digest _hash;
    private readonly byte[] _signature;

    private SignedCall(PublicKey key, CallClaims claims, Digest hash, byte[] signature)
    {
        _key = key;
        _hash = hash;
        _signature = signature;
        Signer = key.ClientId;
        Claims = claims;
    }

    /// <summary>Only a claim until <see cref="RequireSignature"/> has returned.</summary>
    public ClientId Signer { get; }

    public CallClaims Claims { get; }

    /// <summary>The call, with its id unless it is a read.</summary>
    public GrainCall Call => field ??= Claims.IsRead ? Claims.Call : Claims.Call with { Id = Claims.Id };

    public Instant ExpiresAt => new(Claims.Expiry * MicrosecondsPerSecond);

    /// <summary>A brace begins with this letter in base64url, and no JSON does.</summary>
    public static bool IsToken(ReadOnlySpan<byte> operation) => operation is [(byte)'e', ..];

    public static string ToJson(CallClaims claims) => JsonSerializer.Serialize(claims, Json);

    /// <summary>Reads a token, without verifying its signature.</summary>
    /// <exception cref="OperationRejectedException">The token is malformed.</exception>
    public static SignedCall Parse(ReadOnlySpan<byte> token)
    {
        if (token.Length > MaxBytes)
            throw Malformed($"It has {token.Length} bytes, and may have {MaxBytes}.");
        if (!IsToken(token) || token.Count((byte)'.') != 2)
            throw Malformed(
                "It must be a JWS in compact form: a header, a payload and a signature, with dots between."
            );
        var endOfHeader = token.IndexOf((byte)'.');
        var endOfPayload = token.LastIndexOf((byte)'.');
        return new(
            ReadKey(token[..endOfHeader]),
            ReadClaims(token[(endOfHeader + 1)..endOfPayload]),
            Digest.Of(token[..endOfPayload]),
            Decode(token[(endOfPayload + 1)..]) is { Length: EnvelopeEncoding.SignatureBytes } signature
                ? signature
                : throw Malformed("Its signature must be r and s with 32 bytes each, and not DER.")
        );
    }

    /// <summary>Returns whose key a token's header has, without any verification. Null if the header is malformed.</summary>
    public static ClientId? PeekSigner(ReadOnlySpan<byte> token)
    {
        try
        {
            return token.IndexOf((byte)'.') is > 0 and var end ? ReadKey(token[..end]).ClientId : null;
        }
        catch (OperationRejectedException)
        {
            return null; // the replicas tell the sender what is wrong
        }
    }

    /// <summary>Returns null unless an operation is a well-formed token.</summary>
    public static SignedCall? TryParse(ReadOnlySpan<byte> operation)
    {
        try
        {
            return IsToken(operation) ? Parse(operation) : null;
        }
        catch (OperationRejectedException)
        {
            return null; // the ledger also records malformed operations
        }
    }

    public bool HasValidSignature() => Verifier.Verify(_hash, _key, _signature) == RejectReason.None;

    /// <exception cref="OperationRejectedException">The key in the header has not signed the token.</exception>
    public void RequireSignature()
    {
        if (!HasValidSignature())
            throw new OperationRejectedException(
                "The signature of the call is wrong. The token was changed, or its header has another key."
            );
    }

    private static PublicKey ReadKey(ReadOnlySpan<byte> header) =>
        TryRead<Header>(header) is { Alg: "ES256", Typ: TokenType, Jwk: { Kty: "EC", Crv: "P-256" } key }
        && Decode(Encoding.UTF8.GetBytes(key.X)) is { Length: CoordinateBytes } x
        && Decode(Encoding.UTF8.GetBytes(key.Y)) is { Length: CoordinateBytes } y
            ? new([.. x, .. y])
            : throw Malformed(
                $"Its header must have exactly the alg ES256, the typ {TokenType}, and a jwk with the kty EC, the crv P-256, x and y."
            );

    private static CallClaims ReadClaims(ReadOnlySpan<byte> payload) =>
        TryRead<CallClaims>(payload) switch
        {
            null when ServiceJson.IsTooDeep(Decode(payload), Json.MaxDepth) => throw Malformed(ServiceJson.TooDeep),
            not { Call: { Id: null, User: null, Skipped: null } } => throw Malformed(
                "Its payload must have exactly aud, relay, jti, exp (a whole number), read, and a call with grain, key, call and args."
            ),
            { Id.Length: 0 or > GrainCall.MaxIdChars } => throw Malformed(
                $"Its jti must have 1 to {GrainCall.MaxIdChars} characters."
            ),
            { Expiry: < 0 or > WireLimits.MaxTimestamp / MicrosecondsPerSecond } => throw Malformed(
                "Its exp must be in seconds since 1970."
            ),
            var claims => claims,
        };

    private static T? TryRead<T>(ReadOnlySpan<byte> part)
        where T : class
    {
        try
        {
            return JsonSerializer.Deserialize<T>(Decode(part), Json);
        }
        catch (JsonException)
        {
            return null; // its message may differ between the replicas' runtimes
        }
    }

    private static byte[] Decode(ReadOnlySpan<byte> text)
    {
        var bytes = new byte[text.Length * 3 / 4];
        return
            Base64Url.DecodeFromUtf8(text, bytes, out _, out _) == OperationStatus.Done
            && text.SequenceEqual(Base64Url.EncodeToUtf8(bytes))
            ? bytes
            : throw Malformed("Its parts and its key's coordinates must be base64url, without padding or white space.");
    }

    private static OperationRejectedException Malformed(string rule) => new($"The signed call is malformed. {rule}");

    private sealed record Header(string Alg, string Typ, WebKey Jwk);

    private sealed record WebKey(string Kty, string Crv, string X, string Y);
}
