using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using OrleansPbft.Core;

namespace OrleansPbft.Cryptography;

/// <content>Makes and checks MACs.</content>
internal sealed partial class SessionKeys
{
    /// <summary>True if messages to a replica can have MACs. If not, this asks for the replica's key.</summary>
    internal bool Knows(ReplicaId replica)
    {
        var said = new Said();
        bool knows;
        lock (_gate)
        {
            var counterpart = _replicas[replica.Index];
            knows = counterpart.Newest is not null;
            if (!knows && !_isDisposed)
                Tell(counterpart, asks: true, evenIfJustTold: false, Now, ref said);
        }

        Send(said);
        return knows;
    }

    /// <summary>
    /// True if the client's program with the session key of this epoch can be answered under MACs. It must have shown,
    /// by a MAC, that it knows one of our keys.
    /// </summary>
    internal bool Knows(ClientId client, long epoch)
    {
        lock (_gate)
            return _clients.TryGet(client, out var counterpart) && IsOurs(counterpart.Find(epoch, Now)?.Confirmed);
    }

    /// <summary>
    /// Writes the seal with the MAC of a signed part. False if there is no session with the receiver.
    /// </summary>
    /// <param name="to">The receiver.</param>
    /// <param name="epoch">Which of a client's session keys to use. For a replica it is always the newest.</param>
    /// <param name="signed">The signed part.</param>
    /// <param name="seal">Gets the seal.</param>
    internal bool TrySeal(in SessionParty to, long epoch, ReadOnlySpan<byte> signed, Span<byte> seal)
    {
        var said = new Said();
        SessionMacKey? key = null;
        var ownEpoch = 0L;
        var theirEpoch = 0L;
        lock (_gate)
        {
            var now = Now;
            if (_isDisposed)
                return false;
            Turn(now, ref said);
            if (TryChoose(to, epoch, now, out var own, out var theirs))
            {
                key = PairOf(own, to, theirs).Sending;
                (ownEpoch, theirEpoch) = (own.Epoch, theirs.Epoch);
            }
        }

        Send(said);
        if (key is null)
            return false;
        var writer = new WireWriter(seal);
        writer.WriteByte((byte)SealType.Mac);
        writer.WriteInt64(ownEpoch);
        writer.WriteInt64(theirEpoch);
        return key.TryCompute(to, ownEpoch, theirEpoch, signed, seal[writer.Position..]);
    }

    /// <summary>Writes epoch ‖ count ‖ a MAC for each replica, which a client adds to its signature.
    /// The MAC is zero for a replica without a session.</summary>
    internal void WriteAuthenticator(ReadOnlySpan<byte> signed, Span<byte> destination)
    {
        var keys = new SessionMacKey?[_replicas.Length];
        Span<long> epochs = stackalloc long[_replicas.Length];
        var said = new Said();
        long ownEpoch;
        lock (_gate)
        {
            var now = Now;
            if (!_isDisposed)
                Turn(now, ref said);
            ownEpoch = _current.Epoch;
            for (var i = 0; i < _replicas.Length; i++)
            {
                if (_isDisposed)
                    continue; // the client was disposed; what it still sends has its signature
                if (_replicas[i].Newest is { } theirs)
                {
                    keys[i] = PairOf(_current, _replicas[i].Party, theirs).Sending;
                    epochs[i] = theirs.Epoch;
                }
                else
                {
                    Tell(_replicas[i], asks: true, evenIfJustTold: false, now, ref said);
                }
            }
        }

        Send(said);
        var writer = new WireWriter(destination);
        writer.WriteInt64(ownEpoch);
        writer.WriteByte((byte)_replicas.Length);
        for (var i = 0; i < _replicas.Length; i++)
        {
            var mac = destination.Slice(writer.Position + (i * EnvelopeEncoding.MacBytes), EnvelopeEncoding.MacBytes);
            if (keys[i]?.TryCompute(_replicas[i].Party, ownEpoch, epochs[i], signed, mac) is not true)
                mac.Clear();
        }
    }

    /// <summary>Checks the MAC of a replica's envelope.</summary>
    internal RejectReason Verify(in EnvelopeFrame frame)
    {
        var from = SessionParty.Of(frame.Replica);
        if (from == _self)
            return RejectReason.WrongSender; // our own message to another replica, sent back to us
        var said = new Said();
        SessionMacKey? key = null;
        PeerSessionKey? theirs;
        OwnSessionKey? own;
        long now;
        lock (_gate)
        {
            if (_isDisposed)
                return RejectReason.UnknownSessionKey;
            now = Now;
            Turn(now, ref said);
            var counterpart = _replicas[frame.Replica.Index];
            theirs = counterpart.Find(frame.SenderEpoch, now);
            own = OwnOf(frame.ReceiverEpoch);
            if (theirs is null || own is null)
                Tell(counterpart, asks: true, evenIfJustTold: false, now, ref said);
            else
                key = PairOf(own, from, theirs).Receiving;
        }

        Send(said);
        if (theirs is null || own is null)
            return RejectReason.UnknownSessionKey;
        if (!IsMac(key, theirs.Epoch, own.Epoch, frame.Signed.Span, frame.Macs.Span))
        {
            Remind(from); // after a restart it may have another key with the same epoch
            return RejectReason.BadMac;
        }

        if (theirs.Confirmed != own)
            Confirm(theirs, own, now, isOfClient: false);
        return RejectReason.None;
    }

    /// <summary>True if a client's MAC for this replica is good. If not, the signature decides.</summary>
    internal bool VerifyAuthenticator(in EnvelopeFrame frame, ClientId client)
    {
        var mac = frame.Macs.Span.Slice((int)_self.Id * EnvelopeEncoding.MacBytes, EnvelopeEncoding.MacBytes);
        if (!mac.ContainsAnyExcept((byte)0))
            return false; // the client has no session with us yet
        var from = SessionParty.Of(client);
        SessionMacKey? key = null;
        SessionMacKey? keyBefore = null;
        PeerSessionKey? theirs;
        OwnSessionKey current;
        OwnSessionKey? previous;
        var said = new Said();
        lock (_gate)
        {
            if (_isDisposed)
                return false;
            var now = Now;
            Turn(now, ref said);
            theirs = Find(from)?.Find(frame.SenderEpoch, now);
            (current, previous) = (_current, _previous);
            if (theirs is not null)
            {
                key = PairOf(current, from, theirs).Receiving;
                if (previous is not null)
                    keyBefore = PairOf(previous, from, theirs).Receiving;
            }
        }

        Send(said);
        if (theirs is null)
            return false;
        var signed = frame.Signed.Span;
        var own =
            IsMac(key, theirs.Epoch, current.Epoch, signed, mac) ? current
            : previous is not null && IsMac(keyBefore, theirs.Epoch, previous.Epoch, signed, mac) ? previous
            : null;
        if (own is null)
            return false;
        Confirm(theirs, own, Now, isOfClient: true);
        if (own != current)
            Remind(from); // it does not know our new key yet
        return true;
    }

    /// <summary>Tells somebody our key and asks for theirs, because a message had no good MAC for us.</summary>
    internal void Remind(in SessionParty party)
    {
        var said = new Said();
        lock (_gate)
        {
            if (_isDisposed)
                return;
            var now = Now;
            var counterpart = FindOrAdd(party);
            Tell(counterpart, asks: true, evenIfJustTold: false, now, ref said);
        }

        Send(said);
    }

    private bool IsMac(
        SessionMacKey? key,
        long senderEpoch,
        long receiverEpoch,
        ReadOnlySpan<byte> signed,
        ReadOnlySpan<byte> mac
    )
    {
        Span<byte> expected = stackalloc byte[EnvelopeEncoding.MacBytes];
        return key is not null
            && key.TryCompute(_self, senderEpoch, receiverEpoch, signed, expected)
            && CryptographicOperations.FixedTimeEquals(expected, mac);
    }

    private void Confirm(PeerSessionKey theirs, OwnSessionKey own, long now, bool isOfClient)
    {
        lock (_gate)
        {
            theirs.Confirmed = own;
            // Another program of the client has a newer key, but this one is still in use.
            if (isOfClient && theirs.EndsAt < now + Overlap)
                theirs.EndsAt = now + Overlap;
        }
    }

    /// <summary>
    /// Chooses the two keys for a MAC. The receiver's is the client's key of that epoch, or the replica's newest. Ours
    /// is the one that the receiver has shown to know, else the current one.
    /// </summary>
    private bool TryChoose(
        in SessionParty to,
        long epoch,
        long now,
        [NotNullWhen(true)] out OwnSessionKey? own,
        [NotNullWhen(true)] out PeerSessionKey? theirs
    )
    {
        own = null;
        theirs = null;
        if (Find(to) is not { } counterpart)
            return false;
        theirs = to.IsClient ? counterpart.Find(epoch, now) : counterpart.Newest;
        if (theirs is null || (to.IsClient && !IsOurs(theirs.Confirmed)))
            return false;
        own = IsOurs(theirs.Confirmed) ? theirs.Confirmed! : _current;
        return true;
    }
}
