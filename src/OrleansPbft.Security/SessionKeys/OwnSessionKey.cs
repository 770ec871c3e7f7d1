namespace OrleansPbft.Security;

/// <summary>
/// A session key of this replica or client, with the MAC keys that were derived from it. Disposing it zeroes them all.
/// Not thread-safe.
/// </summary>
/// <param name="secret">The Diffie-Hellman key, on P-256. It is disposed with this object.</param>
/// <param name="createdAt">The current time, by the monotonic clock.</param>
internal sealed class OwnSessionKey(long generation, ECDiffieHellman secret, long createdAt) : IDisposable
{
    private readonly ECDiffieHellman _secret = secret;
    private readonly Dictionary<(SessionParty Party, long Generation), PairKeys> _pairs = [];

    public long Generation { get; } = generation;

    public PublicKey PublicKey { get; } = PublicKey.Of(secret.ExportParameters(includePrivateParameters: false).Q);

    public long CreatedAt { get; } = createdAt;

    /// <summary>When the key expires, by the monotonic clock. The time is set when a newer key replaces this key.</summary>
    public long EndsAt { get; set; } = long.MaxValue;

    /// <summary>
    /// The cached message that announces this key to replicas. It is signed when it is first sent.
    /// <see cref="AnnouncementWithRequest"/> is the variant that also asks for the replicas' keys.
    /// </summary>
    public byte[]? Announcement { get; set; }

    public byte[]? AnnouncementWithRequest { get; set; }

    /// <summary>
    /// Finds the MAC keys that were derived from this key and a party's session key. Returns false if they were not
    /// derived yet.
    /// </summary>
    public bool TryFind(in SessionParty party, long generation, out PairKeys? keys) =>
        _pairs.TryGetValue((party, generation), out keys);

    public void Add(in SessionParty party, long generation, PairKeys keys) => _pairs.Add((party, generation), keys);

    /// <summary>Zeroes and drops the MAC keys that were derived from this key and a party's session key.</summary>
    public void Remove(in SessionParty party, long generation)
    {
        if (_pairs.Remove((party, generation), out var keys))
            keys.Zero();
    }

    /// <summary>Computes the Diffie-Hellman secret with another party's key. The caller must zero it.</summary>
    public byte[] Agree(in PublicKey other)
    {
        using var theirs = other.TryImportForAgreement()
            ?? throw new CryptographicException("An accepted session key is not on the curve.");
        using var point = theirs.PublicKey;
        return _secret.DeriveRawSecretAgreement(point);
    }

    public void Dispose()
    {
        foreach (var keys in _pairs.Values)
            keys.Zero();
        _pairs.Clear();
        _secret.Dispose();
    }
}
