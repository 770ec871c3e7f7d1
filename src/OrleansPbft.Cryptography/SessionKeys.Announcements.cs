using OrleansPbft.Core;

namespace OrleansPbft.Cryptography;

/// <content>Announces our keys, and accepts those of others.</content>
internal sealed partial class SessionKeys
{
    /// <summary>Checks a SESSION-KEY before its signature is verified, because most need no verification.</summary>
    /// <param name="from">The sender that it names.</param>
    /// <param name="announced">Its contents.</param>
    /// <param name="isNew">
    /// True if its signature should be verified, and the key then given to <see cref="Take"/>.
    /// </param>
    internal RejectReason Consider(in SessionParty from, in KeyAnnouncement announced, out bool isNew)
    {
        isNew = false;
        if (_self.IsClient && from.IsClient && from != _self)
            return RejectReason.WrongSender;
        var said = new Said();
        RejectReason reason;
        lock (_gate)
        {
            if (_isDisposed)
                return RejectReason.WrongMode;
            reason =
                from == _self ? ConsiderOwn(announced, out isNew) : ConsiderOther(from, announced, ref said, out isNew);
        }

        Send(said);
        return reason;
    }

    /// <summary>Accepts a key whose signature was verified.</summary>
    internal RejectReason Take(in SessionParty from, in KeyAnnouncement announced, ReadOnlySpan<byte> envelope)
    {
        if (!announced.Key.IsValid())
            return RejectReason.BadKey;
        var said = new Said();
        lock (_gate)
        {
            if (_isDisposed)
                return RejectReason.WrongMode;
            var now = Now;
            Turn(now, ref said);
            if (from == _self)
            {
                if (announced.Epoch >= _current.Epoch && _replacements.HasRoom(now))
                {
                    _replacements.Take();
                    Replace(announced.Epoch, now, ref said);
                }
            }
            else
            {
                var counterpart = FindOrAdd(from);
                // Another thread was faster.
                if (counterpart.Recall(announced.Epoch) is not null || !counterpart.Takes(announced.Epoch))
                    return RejectReason.OldSessionKey;
                counterpart.Bucket.Take();
                if (from.IsClient)
                    _clientKeys.Take();
                if (counterpart.Add(new(announced.Epoch, announced.Key, envelope.ToArray()), now + Overlap) is { } gone)
                    Forget(from, gone);
                if (announced.Asks)
                    Tell(counterpart, asks: false, evenIfJustTold: true, now, ref said);
            }
        }

        Send(said);
        return RejectReason.None;
    }

    /// <summary>Handles an announcement in our own name that came back to us. It is from before a
    /// restart, or from another program with our key.</summary>
    /// <remarks>
    /// If two programs share a key, a lying replica can show each of them the other's announcements. Each would then go
    /// beyond the other for ever. So a key is replaced for this reason only now and then. Until then, a replica that
    /// does not accept the key answers with signatures.
    /// </remarks>
    private RejectReason ConsiderOwn(in KeyAnnouncement announced, out bool isNew)
    {
        isNew = false;
        if (announced.Epoch < _current.Epoch)
            return RejectReason.OldSessionKey;
        if (announced.Epoch == _current.Epoch && announced.Key == _current.PublicKey)
            return RejectReason.None;
        isNew = _replacements.HasRoom(Now);
        return isNew ? RejectReason.None : RejectReason.TooManySessionKeys;
    }

    private RejectReason ConsiderOther(
        in SessionParty from,
        in KeyAnnouncement announced,
        ref Said said,
        out bool isNew
    )
    {
        isNew = false;
        var now = Now;
        var known = Find(from);
        if (known?.Newest is { } newest)
        {
            var same = known.Recall(announced.Epoch);
            if (same?.PublicKey == announced.Key && same.EndsAt > now)
            {
                if (announced.Asks)
                    Tell(known, asks: false, evenIfJustTold: false, now, ref said);
                return RejectReason.None;
            }

            if (same is not null || !known.Takes(announced.Epoch))
            {
                // It was replayed, or the sender's clock has gone back, or two programs announced at the
                // same instant. Show the sender how far its epochs have come.
                if (!IsRecent(known.ShownAt, now))
                {
                    known.ShownAt = now;
                    said.Add(from, newest.Envelope);
                }

                return RejectReason.OldSessionKey;
            }
        }

        var hasRoom = known is null || known.Bucket.HasRoom(now);
        if (from.IsClient)
            hasRoom &= _clientKeys.HasRoom(now);
        isNew = hasRoom;
        return hasRoom ? RejectReason.None : RejectReason.TooManySessionKeys;
    }

    private void Tell(SessionPeer to, bool asks, bool evenIfJustTold, long now, ref Said said)
    {
        if (_sink is null || (!evenIfJustTold && IsRecent(to.ToldAt, now)))
            return;
        to.ToldAt = now;
        said.Add(to.Party, AnnouncementFor(to.Party, asks));
    }

    private bool IsRecent(long at, long now) => at != long.MinValue && now - at < Ticks(TellEvery);

    /// <summary>
    /// The SESSION-KEY that announces the key in use. It is the same for all replicas, and made once. Each client gets
    /// one with its own id, by which it is delivered.
    /// </summary>
    private byte[] AnnouncementFor(in SessionParty to, bool asks)
    {
        if (to.IsClient)
            return Seal(new(_current.Epoch, _current.PublicKey, to.Client, asks));
        return asks
            ? _current.Asking ??= Seal(new(_current.Epoch, _current.PublicKey, default, Asks: true))
            : _current.Telling ??= Seal(new(_current.Epoch, _current.PublicKey, default, Asks: false));
    }

    private byte[] Seal(in KeyAnnouncement announcement)
    {
        var header = _self.IsClient
            ? EnvelopeEncoding.HeaderBytes(MessageKind.Request)
            : EnvelopeEncoding.HeaderBytes(MessageKind.SessionKey);
        var envelope = new byte[header + EnvelopeEncoding.SessionKeyBodyBytes + EnvelopeEncoding.SignatureSealBytes];
        var writer = new WireWriter(envelope);
        if (_self.IsClient)
            EnvelopeEncoding.WriteHeader(
                ref writer,
                _cluster,
                _publicKey,
                EnvelopeEncoding.SessionKeyBodyBytes,
                MessageKind.SessionKey
            );
        else
            EnvelopeEncoding.WriteHeader(
                ref writer,
                MessageKind.SessionKey,
                _cluster,
                _self.Replica,
                EnvelopeEncoding.SessionKeyBodyBytes
            );
        announcement.Write(ref writer);
        _signer.Sign(envelope, ref writer);
        return envelope;
    }

    private void Send(in Said said)
    {
        if (said.All is null || _sink is not { } sink)
            return;
        foreach (var (to, envelope) in said.All)
        {
            if (to.IsClient)
                sink.ToClient(to.Client, envelope);
            else
                sink.ToReplica(to.Replica, envelope, traceParent: null);
        }
    }

    /// <summary>Collects what is sent after the lock is released, because sinks have locks of their own.</summary>
    private struct Said
    {
        public List<(SessionParty To, byte[] Envelope)>? All { get; private set; }

        public void Add(in SessionParty to, byte[] envelope) => (All ??= []).Add((to, envelope));
    }
}
