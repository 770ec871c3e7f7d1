namespace OrleansPbft.Core;

/// <content>Suspicion (rules VC-1, VC-7, VC-8, VC-10). It is a lease: repeated while its cause lasts, and void soon after.</content>
internal sealed partial class Replica
{
    /// <summary>How often a suspicion is said within its lease, so that a lost message does not end it.</summary>
    private const int SaidPerLease = 4;

    /// <summary>How many times, at most, the wait doubles before the others follow the same replica again.</summary>
    private const int LeftBehindMax = 7;

    /// <summary>A replica that was silent for this many status intervals is down, or cut off.</summary>
    private const int HeardIntervals = 8;

    private readonly Suspect?[] _suspects; // the newest of each replica
    private readonly Instant[] _suspectedUntil; // when each runs out
    private readonly LeftBehind[] _leftBehind; // for each replica, whether it waits for us in a later view
    private SuspicionCause _suspicion; // why this replica suspects the current view, or None
    private Instant _suspicionDue = Instant.Never; // when it is said again
    private bool _isDisproved; // the primary of the current view was caught lying
    private bool _isTooSlow; // the current view works, but more slowly than is required
    private int _slowViews; // how many working views were left for being too slow, less one for each calm period since
    private Instant _calmSince;
    private Instant _fullSince = Instant.Never; // since when everything up to the high watermark is executed

    /// <summary>How many views in a row are left to reach a replica that was left behind. No correct one is further ahead
    /// (<see cref="ReturnWhenBeyond"/>).</summary>
    private int FollowedMax => _cluster.MaxFaulty + 2;

    /// <summary>How long a suspicion counts after it was received.</summary>
    private TimeSpan Lease => _options.RequestTimeout;

    /// <summary>When to look again at the time-outs of the view and the leases of suspicions. Whatever is over by now was handled in this step.</summary>
    private Instant SuspicionDue => Earliest(Earliest(_suspicionDue, ToCome(_newViewDue)), Earliest(ToCome(OrderingDue), ToCome(SilenceDue)));

    private Instant ToCome(Instant due) => due > _now ? due : Instant.Never;

    /// <summary>Returns the time allowed: the configured one, doubled for each working primary that was lately found too slow, up
    /// to the longest patience.</summary>
    /// <remarks>Otherwise a cluster that is asked more than it can do would depose one honest primary after another.</remarks>
    private TimeSpan Allowance(TimeSpan configured)
    {
        var allowed = configured;
        for (var i = 0; i < _slowViews && allowed < _options.ViewChangeTimeoutMax; i++) allowed *= 2;
        return allowed;
    }

    private void CalmDown()
    {
        if (_slowViews == 0 || _now < _calmSince.Plus(_options.ViewChangeTimeoutMax)) return;
        _slowViews--;
        _calmSince = _now;
    }

    /// <summary>Suspects the view while there is a cause. This replica goes on working in it until f + 1 suspect it at the same time (VC-1).</summary>
    private void WatchView(Outbox outbox)
    {
        if (!AwaitsProgress || IsWindowFull) _newViewDue = Instant.Never;
        var cause = FindCause();
        if (cause != SuspicionCause.None && (_suspicion == SuspicionCause.None || _now >= _suspicionDue))
        {
            AnswerSettled(outbox); // afterwards there may be nothing to blame the primary for
            cause = FindCause();
        }

        if (cause == SuspicionCause.None)
        {
            if (_suspicion != SuspicionCause.None) EndSuspicion();
            return;
        }

        if (_suspicion == SuspicionCause.None)
        {
            _isTooSlow |= cause is SuspicionCause.RequestOverdue or SuspicionCause.OrderingTooSlow && _orderedAt > _now.Plus(-Allowance(_options.RequestTimeout));
            outbox.Add(Effect.Report(ProtocolEventKind.Suspected, _view, LastExecuted, about: _cluster.PrimaryOf(_view), amount: (long)cause));
        }
        else if (_now < _suspicionDue)
        {
            return;
        }

        _suspicion = cause;
        if (cause == SuspicionCause.PrimarySilent) _silenced = (_cluster.PrimaryOf(_view), _heardAt);
        foreach (ref var one in _leftBehind.AsSpan()) one = one with { FollowedFrom = one.FollowedFrom ?? (IsTooLong(one) ? _view : null) };
        _suspicionDue = _now.Plus(Lease / SaidPerLease);
        var own = new Suspect(_view, _self) { At = WallTime };
        _suspects[_self.Index] = own;
        _suspectedUntil[_self.Index] = _now.Plus(Lease);
        outbox.Add(Effect.Broadcast(own));
        LeaveIfSuspected(outbox);
    }

    /// <summary>True while the view has not begun, or something in it is not executed yet.</summary>
    private bool AwaitsProgress => !_isActive || _carriesOver || _pending.Count > 0;

    /// <summary>Why the current view does not work, if that is its primary's fault. Otherwise None.</summary>
    private SuspicionCause FindCause()
    {
        if (IsSilent || _cluster.Replicas == 1) return SuspicionCause.None;
        if (_isDisproved) return SuspicionCause.Equivocation;
        if (Absence is not SuspicionCause.None and var absence) return absence;
        if (IsHeldUp) return SuspicionCause.None;
        if (_newViewDue <= _now && AwaitsProgress) return SuspicionCause.NewViewOverdue;
        if (!_isActive) return SuspicionCause.None;
        if (_pending.Blamed > 0) return SuspicionCause.RequestOverdue;
        if (OrderingDue <= _now) return SuspicionCause.OrderingTooSlow;
        if (SilenceDue <= _now) return SuspicionCause.PrimarySilent;
        foreach (ref readonly var one in _leftBehind.AsSpan())
        {
            if (IsTooLong(one)) return SuspicionCause.ReplicaLeftBehind;
        }

        return SuspicionCause.None;
    }

    /// <summary>True while a delay is not the primary's fault: this replica is fetching the state (VC-6), or the window has no
    /// room for another proposal.</summary>
    private bool IsHeldUp => IsTransferring || IsWindowFull;

    /// <summary>True while everything up to the high watermark is executed, but only for a limited time. Only a checkpoint makes room then, and the
    /// replicas need no primary for that.</summary>
    /// <remarks>The time is limited because one replica may need a state that liars give it as slowly as they like. A later view begins where f + 1
    /// replicas are, whoever else is there.</remarks>
    private bool IsWindowFull => _fullSince <= _now && _now < _fullSince.Plus(_options.ViewChangeTimeoutMax);

    private void EndSuspicion()
    {
        _suspicion = SuspicionCause.None;
        _suspicionDue = Instant.Never;
        _suspects[_self.Index] = null;
    }

    /// <summary>Forgets what was held against the last view, because it ends or another begins.</summary>
    private void ForgetCauses()
    {
        EndSuspicion();
        _isDisproved = false;
        _heardAt = _goneUntil = _now;
        for (var i = 0; i < _leftBehind.Length; i++)
        {
            ref var one = ref _leftBehind[i];
            if (one.FollowedFrom is { } from && one.StandsIn > _view && _view.Number < from.Number + FollowedMax) continue; // not there yet: continue at once
            if (one.FollowedFrom is not null) one = one with { Times = Math.Min(LeftBehindMax, one.Times + 1), CountedAt = _now };
            one = one with { Since = Instant.Never, FollowedFrom = null };
        }
    }

    /// <summary>Handles a SUSPECT, from its sender or relayed.</summary>
    /// <remarks>One that is already known counts again. A replica that heard it late may have left the view for it, and relays it to take the others
    /// along. A liar gains nothing by repeating the SUSPECT of a correct replica, because it could have joined in when that was new. A newer one need
    /// not have a later time, because clocks are set back.</remarks>
    private void OnSuspect(Suspect suspect, Outbox outbox)
    {
        if (!IsPeer(suspect.Sender, outbox)) return;
        ref var known = ref _suspects[suspect.Sender.Index];
        var reason =
            suspect.View < _view ? IgnoreReason.OtherView :
            suspect.View < known?.View && suspect.View != _view ? IgnoreReason.Duplicate :
            !IsRecent(suspect.At) && !IsReasonOfAnother(suspect) ? IgnoreReason.TimestampOutOfBounds : IgnoreReason.None;
        if (reason != IgnoreReason.None)
        {
            Ignore(reason, suspect.Sender, outbox);
            return;
        }

        known = suspect;
        _suspectedUntil[suspect.Sender.Index] = _now.Plus(Lease);
        NoteView(suspect.Sender, suspect.View);
        LeaveIfSuspected(outbox);
    }

    /// <summary>Returns true when others have left our view, perhaps for this SUSPECT: it was recent by their clocks. What made one correct
    /// replica leave counts for all.</summary>
    /// <remarks>Whoever follows has heard of one more replica that left than those who went before, and allows that much more time.</remarks>
    private bool IsReasonOfAnother(Suspect suspect) =>
        suspect.View == _view && IsRecent(suspect.At, times: 1 + _viewChanges.Count(one => one?.View > _view && one.Sender != suspect.Sender && one.Sender != _self));

    /// <summary>Returns true when something was said recently. An old SUSPECT, kept for a moment that suits a liar, is worth nothing. An old
    /// CHECKPOINT counts only together with those of q replicas.</summary>
    private bool IsRecent(Instant at, int times = 1) =>
        Int128.Abs((Int128)at.Microseconds - WallTime.Microseconds) <= times * ((Int128)_options.TimestampSkewMax.TotalMicroseconds + (Int128)Lease.TotalMicroseconds);

    /// <summary>Leaves the view if f + 1 replicas suspect it at the same time, because one of them is correct. Makes sure that all
    /// others leave it too (VC-1).</summary>
    /// <remarks>A replica that has left the view suspects it too. It says so only with its VIEW-CHANGE, as its SUSPECT may be lost for good. A
    /// learner goes only where others are, because it has no VIEW-CHANGE that could bring them along.</remarks>
    private void LeaveIfSuspected(Outbox outbox)
    {
        if (IsLearner) return;
        var (suspecting, saidSo) = (ReplicaSet.Empty, ReplicaSet.Empty);
        foreach (var replica in _cluster.All)
        {
            if (_suspects[replica.Index]?.View == _view && _suspectedUntil[replica.Index] > _now) saidSo = saidSo.With(replica);
            if (saidSo.Contains(replica) || _viewChanges[replica.Index]?.View > _view) suspecting = suspecting.With(replica);
        }

        if (suspecting.Count < _cluster.WeakQuorum) return;
        foreach (var sender in saidSo.Without(_self)) // whoever leaves takes the others along, even if it says nothing itself
        {
            foreach (var peer in _cluster.All.Without(_self).Without(sender)) outbox.Add(Effect.Relay(peer, _suspects[sender.Index]!));
        }

        foreach (var sender in suspecting.Except(saidSo).Without(_self))
        {
            foreach (var peer in _cluster.All.Without(_self).Without(sender)) outbox.Add(Effect.Relay(peer, _viewChanges[sender.Index]!));
        }

        ChangeView(_view.Next, outbox);
    }

    /// <summary>Notes whether a peer has left our view for good while all others work on in it.</summary>
    /// <remarks>Its reasons can be lost, by the network or in a crash, or a liar may have told them to it alone. It cannot come back. If it
    /// lost its disk, it cannot even speak before the others are in its view. So the others go there, after a time that doubles each time the
    /// same replica makes them.</remarks>
    private void NoteLeftBehind(Status status)
    {
        ref var known = ref _leftBehind[status.Sender.Index];
        if (known.Times > 0 && _now >= known.CountedAt.Plus(_options.ViewChangeTimeoutMax * (1 << LeftBehindMax))) known = known with { Times = known.Times - 1, CountedAt = _now };
        known = known with { StandsIn = status.View, Since = status.View > _view ? Earliest(known.Since, _now) : Instant.Never, HeardAt = _now };
    }

    private bool IsTooLong(in LeftBehind one) =>
        one.Since.Plus(_options.ViewChangeTimeoutMax * (1 << one.Times)) <= _now && _now < one.HeardAt.Plus(_options.StatusInterval * HeardIntervals);

    /// <summary>True when a slow order would be the primary's fault, and this replica may say so.</summary>
    private bool MayBlameOrder => _isActive && !_carriesOver && !IsSilent && !IsHeldUp && _cluster.Replicas > 1;

    /// <summary>When the primary will have been too slow with waiting requests while it ordered others (VC-10): the earlier of two times.</summary>
    private Instant OrderingDue => MayBlameOrder ? Earliest(TurnDue, IdleDue) : Instant.Never;

    /// <summary>When the client that waits longest for its turn will have waited too long for it.</summary>
    private Instant TurnDue => _orderedAt <= _pending.UnservedSince ? Instant.Never : _pending.UnservedSince.Plus(Allowance(_options.OrderingDelayMax));

    /// <summary>When the primary can be blamed for the oldest request, if it stays idle until then: the request has waited too long, and the primary was idle for three quarters
    /// of that time.</summary>
    private Instant IdleDue
    {
        get
        {
            if (!IsPrimaryIdle || _pending.Oldest is not { } oldest || _orderedAt <= oldest.Since) return Instant.Never;
            var due = oldest.Since.Plus(Allowance(_options.OrderingDelayMax));
            var isIdleFor = new Instant(_now.Microseconds + (3 * (_now.Microseconds - oldest.Since.Microseconds)) - (4 * (_idle - oldest.IdleBefore)));
            return due > isIdleFor ? due : isIdleFor;
        }
    }

    /// <summary>What is known of a replica that may be in a later view than ours.</summary>
    /// <param name="Since">Since when it has said so in our current view; <see cref="Instant.Never"/> if it does not.</param>
    /// <param name="HeardAt">When it last said where it stands. Nobody changes views for a replica that is down.</param>
    /// <param name="Times">How often the others followed it.</param>
    /// <param name="FollowedFrom">The first view that we suspected because of it, even if that cause was gone when the view ended. Null if we did not.</param>
    /// <param name="StandsIn">The view that it last said it is in.</param>
    /// <param name="CountedAt">When Times last changed.</param>
    private readonly record struct LeftBehind(Instant Since, Instant HeardAt, int Times, View? FollowedFrom = null, View StandsIn = default, Instant CountedAt = default);
}
