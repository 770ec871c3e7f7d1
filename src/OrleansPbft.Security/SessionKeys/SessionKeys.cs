namespace OrleansPbft.Security;

/// <summary>
/// Computes and verifies the MACs of one replica or client (docs/internals/requests.md#signatures-and-macs).
/// Thread-safe.
/// </summary>
/// <remarks>
/// Each side has a short-lived Diffie-Hellman key, its <em>session key</em>, which <see cref="KeyExchange"/> announces.
/// That key is unrelated to a client's sessions. A number that grows with each new key, the <em>generation</em>,
/// identifies the key. From two announced keys, <see cref="SessionKeyRing"/> derives one MAC key for each direction.
/// This class guards both with one lock, and computes MACs outside it.
/// </remarks>
internal sealed class SessionKeys : IDisposable
{
    private readonly SessionParty _self;
    private readonly int _replicas;
    private readonly TimeProvider _time;
    private readonly Lock _gate = new();
    private readonly SessionKeyRing _keys;
    private readonly KeyExchange _exchange;
    private bool _isDisposed;

    /// <param name="secret">The first secret, of the given generation, for test vectors; null to generate one.</param>
    internal SessionKeys(
        ClusterId cluster,
        int replicas,
        SessionParty self,
        KeyPair keyPair,
        SessionKeyOptions? options,
        TimeProvider? time,
        ECDiffieHellman? secret = null,
        long generation = 0
    )
    {
        options ??= new();
        if (options.Problems() is [var problem, ..])
            throw new ArgumentException(problem, nameof(options));
        _self = self;
        _replicas = replicas;
        _time = time ?? TimeProvider.System;
        _keys = new(cluster, replicas, self, options, _time, secret is null ? null : new(generation, secret, Now));
        _exchange = new(cluster, self, keyPair, _keys, options, _time.TimestampFrequency);
    }

    /// <summary>The replica or client that owns these keys.</summary>
    internal SessionParty Self => _self;

    /// <summary>How often keys were derived, which is the expensive part.</summary>
    public long Agreements
    {
        get
        {
            lock (_gate)
                return _keys.Agreements;
        }
    }

    internal int Clients => _keys.Clients;

    /// <summary>The generation of the key in use.</summary>
    public long Generation
    {
        get
        {
            lock (_gate)
                return _keys.Current.Generation;
        }
    }

    private long Now => _time.GetTimestamp();

    /// <summary>Creates the session keys of a replica.</summary>
    /// <param name="keyPair">The replica's own keys, which sign the announcements. They are not disposed with this.</param>
    /// <param name="time">The clocks. Lifetimes use the monotonic clock. Generations are taken from the wall clock.</param>
    public static SessionKeys OfReplica(
        ClusterId cluster,
        int replicas,
        ReplicaId self,
        KeyPair keyPair,
        SessionKeyOptions? options = null,
        TimeProvider? time = null
    ) => new(cluster, replicas, SessionParty.Of(self), keyPair, options, time);

    /// <summary>Creates the session keys of a client.</summary>
    /// <inheritdoc cref="OfReplica"/>
    public static SessionKeys OfClient(
        ClusterId cluster,
        int replicas,
        KeyPair keyPair,
        SessionKeyOptions? options = null,
        TimeProvider? time = null
    ) => new(cluster, replicas, SessionParty.Of(keyPair.ClientId), keyPair, options, time);

    /// <summary>Sets where announcements are sent from now on.</summary>
    public void Attach(IEnvelopeSink sink)
    {
        lock (_gate)
            _exchange.Sink = sink;
    }

    /// <summary>Announces the current key to all replicas, and asks for their keys. Call it when a replica starts.</summary>
    public void Announce() => Announce(ReplicaSet.FirstN(_replicas));

    /// <summary>Announces the current key to some replicas, and asks for their keys. Call it after connecting to them.</summary>
    public void Announce(ReplicaSet to)
    {
        using var scope = new Scope(this);
        foreach (var replica in to)
        {
            if (!_isDisposed && SessionParty.Of(replica) != _self)
                _exchange.Announce(_keys.Replicas[replica.Index], asks: true, Now);
        }
    }

    /// <summary>
    /// Checks the announcement of a session key before its signature is verified. Most announcements repeat a known
    /// key, and need no costly verification.
    /// </summary>
    /// <remarks>If <paramref name="isNew"/> is true, verify the signature, and then call <see cref="Accept"/>.</remarks>
    internal RejectReason Screen(in SessionParty from, in KeyAnnouncement announced, out bool isNew)
    {
        isNew = false;
        if (_self.IsClient && from.IsClient && from != _self)
            return RejectReason.WrongSender;
        using var scope = new Scope(this);
        return _isDisposed ? RejectReason.UnknownSessionKey : _exchange.Screen(from, announced, Now, out isNew);
    }

    /// <summary>Accepts a key whose signature was verified.</summary>
    internal RejectReason Accept(in SessionParty from, in KeyAnnouncement announced, ReadOnlySpan<byte> envelope)
    {
        if (!announced.Key.IsValid())
            return RejectReason.BadKey;
        using var scope = new Scope(this);
        return _isDisposed ? RejectReason.UnknownSessionKey : _exchange.Accept(from, announced, envelope, Now);
    }

    /// <summary>
    /// Announces our key to a party and asks for its key, because its message had no valid MAC under our current key.
    /// </summary>
    internal void RequestKey(in SessionParty party)
    {
        using var scope = new Scope(this);
        if (!_isDisposed)
            _exchange.RequestKey(_keys.FindOrAdd(party), Now);
    }

    /// <summary>True if messages to a replica can have MACs. If not, this asks for the replica's key.</summary>
    internal bool Knows(ReplicaId replica)
    {
        using var scope = new Scope(this);
        var peer = _keys.Replicas[replica.Index];
        if (peer.Newest is null && !_isDisposed)
            _exchange.RequestKey(peer, Now);
        return peer.Newest is not null;
    }

    /// <summary>
    /// Returns true if replies can have MACs for the client process whose session key has this generation. That process
    /// must have shown, by a valid MAC, that it knows one of our keys.
    /// </summary>
    internal bool Knows(ClientId client, long generation)
    {
        lock (_gate)
            return _keys.IsOwn(_keys.Find(SessionParty.Of(client))?.Find(generation, Now)?.Confirmed);
    }

    /// <summary>
    /// Computes the MAC of <paramref name="signed"/>, and writes it to <paramref name="tag"/> together with the
    /// generations of both session keys. Returns false if no MAC key is shared with the receiver.
    /// </summary>
    /// <param name="generation">Which of a client's session keys to use. For a replica it is always the newest.</param>
    internal bool TryWriteTag(in SessionParty to, long generation, ReadOnlySpan<byte> signed, Span<byte> tag)
    {
        SessionMacKey key;
        OwnSessionKey own;
        PeerSessionKey? theirs;
        using (new Scope(this))
        {
            if (_isDisposed)
                return false;
            var now = Now;
            _exchange.RotateIfDue(now);
            theirs = to.IsClient ? _keys.Find(to)?.Find(generation, now) : _keys.Find(to)?.Newest;
            if (theirs is null || (to.IsClient && !_keys.IsOwn(theirs.Confirmed)))
                return false;

            // Prefer the key that the receiver has shown to know.
            own = _keys.IsOwn(theirs.Confirmed) ? theirs.Confirmed! : _keys.Current;
            key = _keys.PairOf(own, to, theirs).Sending;
        }

        var writer = new WireWriter(tag);
        writer.WriteByte((byte)TagType.Mac);
        writer.WriteInt64(own.Generation);
        writer.WriteInt64(theirs.Generation);
        return key.TryCompute(to, own.Generation, theirs.Generation, signed, tag[writer.Position..]);
    }

    /// <summary>
    /// Writes generation ‖ count ‖ a MAC for each replica, which a client adds to its signature. The MAC is zero for a
    /// replica whose session key is unknown, and all are zero once this is disposed.
    /// </summary>
    internal void WriteAuthenticator(in Digest hash, Span<byte> destination)
    {
        Span<byte> signed = stackalloc byte[Digest.Bytes];
        hash.CopyTo(signed);
        var keys = new SessionMacKey?[_replicas];
        Span<long> generations = stackalloc long[_replicas];
        long own;
        using (new Scope(this))
        {
            var now = Now;
            if (!_isDisposed)
                _exchange.RotateIfDue(now);
            own = _keys.Current.Generation;
            for (var i = 0; i < _replicas && !_isDisposed; i++)
            {
                var peer = _keys.Replicas[i];
                if (peer.Newest is { } theirs)
                    (keys[i], generations[i]) = (
                        _keys.PairOf(_keys.Current, peer.Party, theirs).Sending,
                        theirs.Generation
                    );
                else
                    _exchange.RequestKey(peer, now);
            }
        }

        var writer = new WireWriter(destination);
        writer.WriteInt64(own);
        writer.WriteByte((byte)_replicas);
        for (var i = 0; i < _replicas; i++)
        {
            var mac = destination.Slice(writer.Position + (i * EnvelopeEncoding.MacBytes), EnvelopeEncoding.MacBytes);
            if (keys[i]?.TryCompute(SessionParty.Of(new ReplicaId(i)), own, generations[i], signed, mac) is not true)
                mac.Clear();
        }
    }

    /// <summary>Checks the MAC of a replica's envelope.</summary>
    internal RejectReason Verify(in EnvelopeFrame frame)
    {
        var from = SessionParty.Of(frame.Replica);
        if (from == _self)
            return RejectReason.WrongSender; // our own message to another replica, sent back to us
        SessionMacKey key;
        PeerSessionKey? theirs;
        OwnSessionKey? own;
        using (new Scope(this))
        {
            if (_isDisposed)
                return RejectReason.UnknownSessionKey;
            var now = Now;
            _exchange.RotateIfDue(now);
            var peer = _keys.Replicas[frame.Replica.Index];
            theirs = peer.Find(frame.SenderGeneration, now);
            own = _keys.FindOwn(frame.ReceiverGeneration);
            if (theirs is null || own is null)
            {
                _exchange.RequestKey(peer, now);
                return RejectReason.UnknownSessionKey;
            }

            key = _keys.PairOf(own, from, theirs).Receiving;
        }

        if (!IsMac(key, theirs.Generation, own.Generation, frame.Signed.Span, frame.Macs.Span))
        {
            RequestKey(from); // a restarted sender may have a different key with the same generation
            return RejectReason.BadMac;
        }

        if (theirs.Confirmed != own)
        {
            lock (_gate)
                theirs.Confirmed = own;
        }

        return RejectReason.None;
    }

    /// <summary>
    /// Returns true if a client's message has a valid MAC for this replica. The message is also signed, so after false
    /// the caller can still verify the signature.
    /// </summary>
    internal bool VerifyAuthenticator(in EnvelopeFrame frame, in Digest hash, ClientId client)
    {
        var mac = frame.Macs.Span.Slice((int)_self.Id * EnvelopeEncoding.MacBytes, EnvelopeEncoding.MacBytes);
        if (!mac.ContainsAnyExcept((byte)0))
            return false; // the client does not know our session key yet
        var from = SessionParty.Of(client);
        SessionMacKey key;
        SessionMacKey? previousKey;
        PeerSessionKey? theirs;
        OwnSessionKey current;
        OwnSessionKey? previous;
        using (new Scope(this))
        {
            if (_isDisposed)
                return false;
            var now = Now;
            _exchange.RotateIfDue(now);
            theirs = _keys.Find(from)?.Find(frame.SenderGeneration, now);
            if (theirs is null)
                return false;
            (current, previous) = (_keys.Current, _keys.Previous);
            key = _keys.PairOf(current, from, theirs).Receiving;
            previousKey = previous is null ? null : _keys.PairOf(previous, from, theirs).Receiving;
        }

        Span<byte> signed = stackalloc byte[Digest.Bytes];
        hash.CopyTo(signed);
        var own =
            IsMac(key, theirs.Generation, current.Generation, signed, mac) ? current
            : previous is not null && IsMac(previousKey, theirs.Generation, previous.Generation, signed, mac) ? previous
            : null;
        if (own is null)
            return false;
        lock (_gate)
        {
            theirs.Confirmed = own;
            _keys.Extend(theirs, Now);
        }

        if (own != current)
            RequestKey(from); // the client does not know our new key yet
        return true;
    }

    public void Dispose()
    {
        lock (_gate)
        {
            if (!_isDisposed)
                _keys.Dispose();
            _isDisposed = true;
        }
    }

    /// <summary>Shows only the generation, never a secret.</summary>
    public override string ToString() =>
        $"session keys of {(_self.IsClient ? _self.Client : _self.Replica)}, generation {Generation}";

    private bool IsMac(
        SessionMacKey? key,
        long senderGeneration,
        long receiverGeneration,
        ReadOnlySpan<byte> signed,
        ReadOnlySpan<byte> mac
    )
    {
        Span<byte> expected = stackalloc byte[EnvelopeEncoding.MacBytes];
        return key is not null
            && key.TryCompute(_self, senderGeneration, receiverGeneration, signed, expected)
            && CryptographicOperations.FixedTimeEquals(expected, mac);
    }

    /// <summary>
    /// Holds the lock until it is disposed, and then sends the queued announcements. Sending under the lock could
    /// deadlock, because sinks have locks of their own.
    /// </summary>
    private readonly ref struct Scope
    {
        private readonly SessionKeys _owner;

        public Scope(SessionKeys owner)
        {
            _owner = owner;
            owner._gate.Enter();
        }

        public void Dispose()
        {
            var (sink, outgoing) = (_owner._exchange.Sink, _owner._exchange.TakeOutgoing());
            _owner._gate.Exit();
            if (sink is null || outgoing is null)
                return;
            foreach (var (to, envelope) in outgoing)
                to.Send(sink, envelope);
        }
    }
}
