namespace OrleansPbft.Security;

/// <summary>
/// The session keys that one replica or client holds: its own current and previous one, those that others announced,
/// and the MAC keys derived from them. Secrets are zeroed when they are dropped. Not thread-safe.
/// </summary>
/// <remarks>Times are timestamps of the monotonic clock.</remarks>
internal sealed class SessionKeyRing : IDisposable
{
    private const int MaxReplicaKeys = 2;
    private const int MaxClientKeys = 4; // so this many processes may act as one client

    private readonly ClusterId _cluster;
    private readonly SessionParty _self;
    private readonly TimeProvider _time;
    private readonly long _lifetime;
    private readonly long _overlap;
    private readonly SessionPeer[] _replicas;
    private readonly GenerationalMap<ClientId, SessionPeer> _clients;

    /// <summary>Begins with the key <paramref name="first"/>, or with a new one if that is null.</summary>
    public SessionKeyRing(
        ClusterId cluster,
        int replicas,
        SessionParty self,
        SessionKeyOptions options,
        TimeProvider time,
        OwnSessionKey? first
    )
    {
        _cluster = cluster;
        _self = self;
        _time = time;
        _lifetime = (long)(options.Lifetime.TotalSeconds * time.TimestampFrequency);
        _overlap = Math.Min(_lifetime, (long)(options.Overlap.TotalSeconds * time.TimestampFrequency));
        _replicas =
        [
            .. Enumerable
                .Range(0, replicas)
                .Select(i => new SessionPeer(SessionParty.Of(new ReplicaId(i)), MaxReplicaKeys, Bucket(burst: 8))),
        ];
        _clients = new(options.MaxClients, Drop);
        Current = first ?? Generate(above: 0);
    }

    public OwnSessionKey Current { get; private set; }

    /// <summary>The key before the last rotation, while it is still accepted.</summary>
    public OwnSessionKey? Previous { get; private set; }

    /// <summary>What is known of each replica, by its index.</summary>
    public ReadOnlySpan<SessionPeer> Replicas => _replicas;

    public int Clients => _clients.Count;

    /// <summary>How often MAC keys were derived.</summary>
    public long Agreements { get; private set; }

    public SessionPeer? Find(in SessionParty party)
    {
        if (!party.IsClient)
            return party.Id < (UInt128)_replicas.Length ? _replicas[(int)party.Id] : null;
        return _clients.TryGet(party.Client, out var known) ? known : null;
    }

    /// <summary>Finds what is known of a party that has proven who it is, or starts a new record.</summary>
    public SessionPeer FindOrAdd(in SessionParty party)
    {
        if (Find(party) is { } known)
            return known;
        var added = new SessionPeer(party, MaxClientKeys, Bucket(burst: 4));
        _clients.Set(party.Client, added);
        return added;
    }

    /// <summary>
    /// Adds a key that a peer announced. The peer's older keys expire after <see cref="SessionKeyOptions.Overlap"/>, so
    /// that messages already on their way can still be verified.
    /// </summary>
    public void Add(SessionPeer peer, PeerSessionKey key, long now)
    {
        if (peer.Add(key, now + _overlap) is { } removed)
            Forget(peer.Party, removed);
    }

    /// <summary>
    /// Keeps a client's session key valid for another overlap period, because a process of that client still uses the
    /// key.
    /// </summary>
    public void Extend(PeerSessionKey key, long now) => key.EndsAt = Math.Max(key.EndsAt, now + _overlap);

    public bool IsOwn(OwnSessionKey? key) => key is not null && (key == Current || key == Previous);

    public OwnSessionKey? FindOwn(long generation) =>
        generation == Current.Generation ? Current
        : generation == Previous?.Generation ? Previous
        : null;

    /// <summary>
    /// Returns the MAC keys for one of our session keys and one of a party's session keys. They are derived at the
    /// first use.
    /// </summary>
    public PairKeys PairOf(OwnSessionKey own, in SessionParty party, PeerSessionKey theirs)
    {
        if (own.TryFind(party, theirs.Generation, out var known))
            return known!;
        var derived = new PairKeys(_cluster, _self, own, party, theirs);
        Agreements++;
        own.Add(party, theirs.Generation, derived);
        return derived;
    }

    /// <summary>Drops the previous key after its overlap.</summary>
    /// <returns>True if the current key's lifetime is over, so that it should be rotated.</returns>
    public bool Expire(long now)
    {
        if (Previous?.EndsAt <= now)
        {
            Previous.Dispose();
            Previous = null;
        }

        return now - Current.CreatedAt >= _lifetime;
    }

    /// <summary>
    /// Replaces the current key. The new key's generation is higher than both the old generation and
    /// <paramref name="above"/>.
    /// </summary>
    public void Rotate(long above, long now)
    {
        Previous?.Dispose();
        Previous = Current;
        Previous.EndsAt = now + _overlap;
        Current = Generate(Math.Max(above, Previous.Generation));
    }

    public void Dispose()
    {
        Current.Dispose();
        Previous?.Dispose();
        Previous = null;
    }

    /// <summary>
    /// Creates a key whose generation is the wall-clock time in microseconds, but higher than <paramref name="above"/>.
    /// Using the time lets generations grow across restarts without being stored.
    /// </summary>
    private OwnSessionKey Generate(long above)
    {
        var microseconds = Instant.Of(_time.GetUtcNow()).Microseconds;
        var generation = Math.Clamp(microseconds, Math.Min(above + 1, WireLimits.MaxNumber), WireLimits.MaxNumber);
        return new(Math.Max(1, generation), ECDiffieHellman.Create(ECCurve.NamedCurves.nistP256), _time.GetTimestamp());
    }

    /// <summary>A party may announce one new key a second, after a short burst.</summary>
    private TokenBucket Bucket(int burst) => new(burst, 1, _time.TimestampFrequency);

    private void Drop(SessionPeer client)
    {
        foreach (var key in client.Keys)
            Forget(client.Party, key);
    }

    private void Forget(in SessionParty party, PeerSessionKey key)
    {
        Current.Remove(party, key.Generation);
        Previous?.Remove(party, key.Generation);
    }
}
