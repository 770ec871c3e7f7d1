namespace OrleansPbft.Security;

/// <summary>Announces this party's session key in signed SESSION-KEY messages, and accepts those of others. Not thread-safe.</summary>
/// <remarks>
/// <para>The exchange repairs itself. A party that lacks a peer's key, or receives a MAC under an unknown key,
/// announces its own key and asks for the peer's key. Such announcements are rate-limited.</para>
/// <para>A key's generation is taken from the wall clock. Only a higher generation replaces a sender's key, so
/// replaying an old announcement cannot displace the current key. A party that restarts with an earlier clock announces
/// too low a generation. The peer then sends back the party's newest signed announcement, and the party makes a key
/// with a higher generation.</para>
/// </remarks>
internal sealed class KeyExchange(
    ClusterId cluster,
    SessionParty self,
    KeyPair keyPair,
    SessionKeyRing keys,
    SessionKeyOptions options,
    long timestampFrequency
)
{
    // 200 ms between two announcements to one party. A party that has not answered by then is probably down, so
    // announcing more often gains nothing.
    private readonly long _repeatInterval = timestampFrequency / 5;
    private readonly EnvelopeSigner _signer = new(keyPair, signatures: null);
    private readonly TokenBucket _clientKeys = new(
        5 * options.ClientKeysEachSecond,
        options.ClientKeysEachSecond,
        timestampFrequency
    );
    private readonly TokenBucket _forcedRotations = new(4, 0.1, timestampFrequency);
    private List<(SessionParty To, byte[] Envelope)>? _outgoing;

    /// <summary>Where announcements go. Until it is set, none are made.</summary>
    public IEnvelopeSink? Sink { get; set; }

    /// <summary>Removes and returns the announcements that wait to be sent; null if there are none.</summary>
    public List<(SessionParty To, byte[] Envelope)>? TakeOutgoing()
    {
        (var taken, _outgoing) = (_outgoing, null);
        return taken;
    }

    /// <inheritdoc cref="SessionKeys.Screen"/>
    public RejectReason Screen(in SessionParty from, in KeyAnnouncement announced, long now, out bool isNew) =>
        from == self ? ScreenOwn(announced, now, out isNew) : ScreenOther(from, announced, now, out isNew);

    /// <inheritdoc cref="SessionKeys.Accept"/>
    public RejectReason Accept(
        in SessionParty from,
        in KeyAnnouncement announced,
        ReadOnlySpan<byte> envelope,
        long now
    )
    {
        RotateIfDue(now);
        if (from == self)
        {
            if (announced.Generation >= keys.Current.Generation && _forcedRotations.TryTake(now))
                Rotate(announced.Generation, now);
            return RejectReason.None;
        }

        var peer = keys.FindOrAdd(from);
        if (peer.FindEvenIfExpired(announced.Generation) is not null || !peer.Accepts(announced.Generation))
            return RejectReason.OldSessionKey; // another thread was faster
        peer.Bucket.Take(now);
        if (from.IsClient)
            _clientKeys.Take(now);
        keys.Add(peer, new(announced.Generation, announced.Key, envelope.ToArray()), now);
        if (announced.Asks)
            Announce(peer, asks: false, now);
        return RejectReason.None;
    }

    /// <summary>Replaces and announces our session key if its lifetime is over.</summary>
    public void RotateIfDue(long now)
    {
        if (keys.Expire(now))
            Rotate(above: 0, now);
    }

    /// <summary>
    /// Announces our session key and asks for the peer's key, unless an announcement was sent to that peer recently.
    /// </summary>
    public void RequestKey(SessionPeer peer, long now)
    {
        if (!IsRecent(peer.AnnouncedAt, now))
            Announce(peer, asks: true, now);
    }

    /// <summary>Announces our session key. If <paramref name="asks"/> is true, the peer answers with its own key.</summary>
    public void Announce(SessionPeer peer, bool asks, long now)
    {
        if (Sink is null)
            return;
        peer.AnnouncedAt = now;

        // All replicas get the same signed announcement, so it is cached. An announcement to a client is signed
        // separately, because it contains the client's id, by which it is routed.
        var envelope =
            peer.Party.IsClient ? Sign(peer.Party.Client, asks)
            : asks ? keys.Current.AnnouncementWithRequest ??= Sign(default, asks)
            : keys.Current.Announcement ??= Sign(default, asks);
        (_outgoing ??= []).Add((peer.Party, envelope));
    }

    /// <summary>
    /// Checks an announcement in our own name. It was made before a restart, or by another process with the same
    /// identity, and may force us to rotate to a higher generation.
    /// </summary>
    /// <remarks>
    /// If two processes share an identity, a Byzantine replica can show each of them the other's announcements, and
    /// both would rotate for ever. So forced rotations are rate-limited. Meanwhile, a replica that does not accept our
    /// key signs its answers.
    /// </remarks>
    private RejectReason ScreenOwn(in KeyAnnouncement announced, long now, out bool isNew)
    {
        isNew = false;
        if (announced.Generation < keys.Current.Generation)
            return RejectReason.OldSessionKey;
        if (announced.Generation == keys.Current.Generation && announced.Key == keys.Current.PublicKey)
            return RejectReason.None;
        isNew = _forcedRotations.HasToken(now);
        return isNew ? RejectReason.None : RejectReason.TooManySessionKeys;
    }

    private RejectReason ScreenOther(in SessionParty from, in KeyAnnouncement announced, long now, out bool isNew)
    {
        isNew = false;
        var known = keys.Find(from);
        if (known?.Newest is { } newest)
        {
            var same = known.FindEvenIfExpired(announced.Generation);
            // We send a replica MACs only under its newest key. A replica that announces an older key and asks for ours
            // has lost the newest key, and could not verify those MACs.
            var lacksNewest = announced.Asks && !from.IsClient && same != newest;
            if (same?.PublicKey == announced.Key && same.EndsAt > now && !lacksNewest)
            {
                if (announced.Asks && !IsRecent(known.AnnouncedAt, now))
                    Announce(known, asks: false, now);
                return RejectReason.None;
            }

            if (same is not null || !known.Accepts(announced.Generation))
            {
                // The announcement is outdated: it was replayed, the sender's clock has gone back, or two processes
                // share the sender's identity. Send back the newest announcement, so that the sender can choose a
                // higher generation.
                if (!IsRecent(known.EchoedAt, now))
                {
                    known.EchoedAt = now;
                    (_outgoing ??= []).Add((from, newest.Envelope));
                }

                return RejectReason.OldSessionKey;
            }
        }

        isNew = known is null || known.Bucket.HasToken(now);
        if (from.IsClient)
            isNew &= _clientKeys.HasToken(now);
        return isNew ? RejectReason.None : RejectReason.TooManySessionKeys;
    }

    private void Rotate(long above, long now)
    {
        keys.Rotate(above, now);
        foreach (var replica in keys.Replicas)
        {
            if (replica.Party != self)
                Announce(replica, asks: replica.Newest is null, now);
        }
    }

    private bool IsRecent(long at, long now) => at != long.MinValue && now - at < _repeatInterval;

    private byte[] Sign(ClientId to, bool asks)
    {
        const int BodyBytes = EnvelopeEncoding.SessionKeyBodyBytes;
        var header = EnvelopeEncoding.HeaderBytes(self.IsClient ? MessageKind.Request : MessageKind.SessionKey);
        var envelope = new byte[header + BodyBytes + EnvelopeEncoding.SignatureTagBytes];
        var writer = new WireWriter(envelope);
        if (self.IsClient)
        {
            var publicKey = keyPair.PublicKey.ToArray();
            EnvelopeEncoding.WriteHeader(ref writer, cluster, publicKey, BodyBytes, MessageKind.SessionKey);
        }
        else
        {
            EnvelopeEncoding.WriteHeader(ref writer, MessageKind.SessionKey, cluster, self.Replica, BodyBytes);
        }

        new KeyAnnouncement(keys.Current.Generation, keys.Current.PublicKey, to, asks).Write(ref writer);
        _signer.Sign(envelope, ref writer);
        return envelope;
    }
}
