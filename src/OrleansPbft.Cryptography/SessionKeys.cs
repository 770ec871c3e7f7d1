using System.Security.Cryptography;
using OrleansPbft.Core;

namespace OrleansPbft.Cryptography;

/// <summary>The session keys of one replica or client, which make and check MACs (ADR 0013). Thread-safe.</summary>
/// <remarks>
/// <para>Each side has a Diffie-Hellman key that lasts as long as a session, and announces it in a signed SESSION-KEY.
/// From two announced keys, both sides derive one MAC key for each direction. A key is replaced after its lifetime, and
/// the one before is still accepted for a while. Secrets are never shown, and are zeroed when they are dropped.</para>
/// <para>Two parties find each other without help. A party that lacks the other's key, or gets a MAC under an unknown
/// one, announces its own key and asks for the other's, but not too often. Only a key with a higher epoch replaces a
/// sender's older one. A party whose clock went back announces a lower epoch. It is shown the highest one that it has
/// signed, and goes on from there.</para>
/// </remarks>
internal sealed partial class SessionKeys : IDisposable
{
    private const int MaxReplicaKeys = 2;
    private const int MaxClientKeys = 4; // this many programs may share one client's key

    // Our key is announced to a party no more often than this, because everything that is sent to one that is down is
    // lost.
    private static readonly TimeSpan TellEvery = TimeSpan.FromMilliseconds(200);

    private readonly ClusterId _cluster;
    private readonly SessionParty _self;
    private readonly byte[] _publicKey = new byte[PublicKey.Bytes];
    private readonly EnvelopeSigner _signer;
    private readonly SessionKeyOptions _options;
    private readonly TimeProvider _time;
    private readonly Lock _gate = new();
    private readonly SessionPeer[] _replicas; // gate, as everything below
    private readonly GenerationalMap<ClientId, SessionPeer> _clients;
    private readonly TokenBucket _clientKeys;
    private readonly TokenBucket _replacements; // limits how often somebody can make us replace our own key
    private OwnSessionKey _current;
    private OwnSessionKey? _previous;
    private long _agreements;
    private bool _isDisposed;
    private volatile IEnvelopeSink? _sink;

    private SessionKeys(
        ClusterId cluster,
        int replicas,
        SessionParty self,
        KeyPair keyPair,
        SessionKeyOptions? options,
        TimeProvider? time,
        ECDiffieHellman? secret,
        long epoch
    )
    {
        _cluster = cluster;
        _self = self;
        keyPair.PublicKey.CopyTo(_publicKey);
        _signer = new(keyPair, signatures: null);
        _options = options ?? new();
        if (_options.Problems() is [var problem, ..])
            throw new ArgumentException(problem, nameof(options));
        _time = time ?? TimeProvider.System;
        _replicas =
        [
            .. Enumerable
                .Range(0, replicas)
                .Select(i => new SessionPeer(SessionParty.Of(new ReplicaId(i)), MaxReplicaKeys, Bucket(8, 1))),
        ];
        _clients = new(_options.MaxClients, Drop);
        _clientKeys = Bucket(5 * _options.ClientKeysEachSecond, _options.ClientKeysEachSecond);
        _replacements = Bucket(4, 0.1);
        _current = secret is null ? Make(above: 0) : new(epoch, secret, Now);
    }

    /// <summary>The owner of the sessions.</summary>
    internal SessionParty Self => _self;

    /// <summary>How often keys were derived, which is the expensive part. For metrics.</summary>
    public long Agreements => Interlocked.Read(ref _agreements);

    /// <summary>How many clients are known.</summary>
    internal int Clients => _clients.Count;

    /// <summary>The epoch of the key in use.</summary>
    public long Epoch
    {
        get
        {
            lock (_gate)
                return _current.Epoch;
        }
    }

    private long Now => _time.GetTimestamp();

    private long Overlap => Ticks(_options.Overlap < _options.Lifetime ? _options.Overlap : _options.Lifetime);

    /// <summary>Makes the session keys of a replica.</summary>
    /// <param name="cluster">The cluster. The keys are bound to it.</param>
    /// <param name="replicas">n.</param>
    /// <param name="self">The replica.</param>
    /// <param name="keyPair">
    /// The replica's own keys, which sign the announcements. They are not disposed with this.
    /// </param>
    /// <param name="options">How long keys live.</param>
    /// <param name="time">The clocks. Lifetimes use the monotonic one. Epochs start from the date.</param>
    public static SessionKeys OfReplica(
        ClusterId cluster,
        int replicas,
        ReplicaId self,
        KeyPair keyPair,
        SessionKeyOptions? options = null,
        TimeProvider? time = null
    ) => new(cluster, replicas, SessionParty.Of(self), keyPair, options, time, secret: null, epoch: 0);

    /// <summary>Makes the session keys of a client.</summary>
    /// <inheritdoc cref="OfReplica"/>
    public static SessionKeys OfClient(
        ClusterId cluster,
        int replicas,
        KeyPair keyPair,
        SessionKeyOptions? options = null,
        TimeProvider? time = null
    )
    {
        ArgumentNullException.ThrowIfNull(keyPair);
        return new(
            cluster,
            replicas,
            SessionParty.Of(keyPair.PublicKey.ClientId),
            keyPair,
            options,
            time,
            secret: null,
            epoch: 0
        );
    }

    /// <summary>Makes session keys from a given first secret, for test vectors.</summary>
    internal static SessionKeys OfSecret(
        ClusterId cluster,
        int replicas,
        SessionParty self,
        KeyPair keyPair,
        ECDiffieHellman secret,
        long epoch,
        TimeProvider? time = null
    ) => new(cluster, replicas, self, keyPair, options: null, time, secret, epoch);

    /// <summary>Sets where announcements are sent from now on.</summary>
    public void Attach(IEnvelopeSink sink) => _sink = sink;

    /// <summary>Announces the key in use to all replicas, and asks for theirs. For the start of a replica.</summary>
    public void Announce() => Announce(ReplicaSet.FirstN(_replicas.Length));

    /// <summary>Announces the key in use to some replicas, and asks for theirs. For a new connection to them.</summary>
    public void Announce(ReplicaSet to)
    {
        var said = new Said();
        lock (_gate)
        {
            if (_isDisposed)
                return;
            foreach (var replica in to)
            {
                if (SessionParty.Of(replica) != _self)
                    Tell(_replicas[replica.Index], asks: true, evenIfJustTold: true, Now, ref said);
            }
        }

        Send(said);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_gate)
        {
            if (_isDisposed)
                return;
            _isDisposed = true;
            _current.Dispose();
            _previous?.Dispose();
            _previous = null;
        }
    }

    /// <summary>Shows only the epoch, never a secret.</summary>
    public override string ToString() =>
        $"session keys of {(_self.IsClient ? _self.Client : _self.Replica)}, epoch {Epoch}";

    private TokenBucket Bucket(int burst, double eachSecond) => new(burst, eachSecond, _time.TimestampFrequency);

    private long Ticks(TimeSpan span) => (long)(span.TotalSeconds * _time.TimestampFrequency);

    private SessionPeer? Find(in SessionParty party)
    {
        if (!party.IsClient)
            return party.Id < (UInt128)_replicas.Length ? _replicas[(int)party.Id] : null;
        return _clients.TryGet(party.Client, out var known) ? known : null;
    }

    /// <summary>Finds what is known of a party that has proven who it is, or starts a new record.</summary>
    private SessionPeer FindOrAdd(in SessionParty party)
    {
        if (Find(party) is { } known)
            return known;
        var added = new SessionPeer(party, MaxClientKeys, Bucket(4, 1));
        _clients.Set(party.Client, added);
        return added;
    }

    private void Drop(SessionPeer client)
    {
        foreach (var key in client.Keys)
            Forget(client.Party, key);
    }

    private void Forget(in SessionParty party, PeerSessionKey key)
    {
        _current.Forget(party, key.Epoch);
        _previous?.Forget(party, key.Epoch);
    }

    private PairKeys PairOf(OwnSessionKey own, in SessionParty party, PeerSessionKey theirs)
    {
        if (own.TryFind(party, theirs.Epoch, out var known))
            return known!;
        var derived = new PairKeys(_cluster, _self, own, party, theirs);
        Interlocked.Increment(ref _agreements);
        own.Keep(party, theirs.Epoch, derived);
        return derived;
    }

    /// <summary>Drops or replaces keys whose time is over.</summary>
    private void Turn(long now, ref Said said)
    {
        if (_previous is { } previous && previous.EndsAt <= now)
        {
            previous.Dispose();
            _previous = null;
        }

        if (now - _current.MadeAt >= Ticks(_options.Lifetime))
            Replace(above: 0, now, ref said);
    }

    private void Replace(long above, long now, ref Said said)
    {
        _previous?.Dispose();
        _previous = _current;
        _previous.EndsAt = now + Overlap;
        _current = Make(Math.Max(above, _previous.Epoch));
        foreach (var replica in _replicas)
        {
            if (replica.Party != _self)
                Tell(replica, asks: replica.Newest is null, evenIfJustTold: true, now, ref said);
        }
    }

    /// <summary>
    /// Makes a new key. Its epoch is the time in microseconds, but always higher than <paramref name="above"/>.
    /// </summary>
    private OwnSessionKey Make(long above)
    {
        var microseconds = (_time.GetUtcNow() - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;
        var epoch = Math.Clamp(microseconds, Math.Min(above + 1, WireLimits.MaxNumber), WireLimits.MaxNumber);
        return new(Math.Max(1, epoch), ECDiffieHellman.Create(ECCurve.NamedCurves.nistP256), Now);
    }

    private bool IsOurs(OwnSessionKey? key) => key is not null && (key == _current || key == _previous);

    private OwnSessionKey? OwnOf(long epoch) =>
        epoch == _current.Epoch ? _current
        : epoch == _previous?.Epoch ? _previous
        : null;
}
