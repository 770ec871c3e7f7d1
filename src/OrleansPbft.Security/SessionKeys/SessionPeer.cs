namespace OrleansPbft.Security;

/// <summary>The session keys that another replica or client has announced. Not thread-safe.</summary>
/// <param name="bucket">Limits how often a new key is accepted.</param>
internal sealed class SessionPeer(SessionParty party, int maxKeys, TokenBucket bucket)
{
    private readonly List<PeerSessionKey> _keys = []; // the newest last

    public SessionParty Party => party;

    public TokenBucket Bucket => bucket;

    /// <summary>When this side last announced its own key to the party, by the monotonic clock.</summary>
    public long AnnouncedAt { get; set; } = long.MinValue;

    /// <summary>
    /// When this side last sent the party's newest announcement back to it. That tells a party which has announced an
    /// outdated key to choose a higher generation.
    /// </summary>
    public long EchoedAt { get; set; } = long.MinValue;

    /// <summary>The party's newest session key; null if none is known.</summary>
    public PeerSessionKey? Newest => _keys.Count == 0 ? null : _keys[^1];

    /// <summary>Returns the party's session key of this generation; null if the key is unknown or has expired.</summary>
    public PeerSessionKey? Find(long generation, long now)
    {
        foreach (var key in _keys)
        {
            if (key.Generation == generation)
                return key.EndsAt > now ? key : null;
        }

        return null;
    }

    public PeerSessionKey? FindEvenIfExpired(long generation) => _keys.Find(key => key.Generation == generation);

    /// <summary>
    /// True if an unknown key would be accepted. A replica is a single program, so its new key must be newer than all
    /// others. Several programs may use one client's key without knowing each other's generations, so a client's new
    /// key needs only to be among the newest.
    /// </summary>
    public bool Accepts(long generation) =>
        _keys.Count == 0
        || generation > _keys[^1].Generation
        || (party.IsClient && (_keys.Count < maxKeys || generation > _keys[0].Generation));

    /// <summary>Adds a key. All keys but the newest expire at <paramref name="olderEndAt"/> at the latest.</summary>
    /// <returns>The key that was removed to make room; null if none was.</returns>
    public PeerSessionKey? Add(PeerSessionKey key, long olderEndAt)
    {
        var place = _keys.FindIndex(known => known.Generation > key.Generation);
        _keys.Insert(place < 0 ? _keys.Count : place, key);
        foreach (var older in _keys.Take(_keys.Count - 1))
            older.EndsAt = Math.Min(older.EndsAt, olderEndAt);
        if (_keys.Count <= maxKeys)
            return null;
        var gone = _keys[0];
        _keys.RemoveAt(0);
        return gone;
    }

    public IReadOnlyList<PeerSessionKey> Keys => _keys;
}
