namespace OrleansPbft.Core;

/// <content>Suspicion (rules VC-1, VC-7, VC-8, VC-10). It is a lease: repeated while its cause lasts, and void soon after.</content>
internal sealed partial class Replica
{
    /// <summary>How often a suspicion is said within its lease, so that a lost message does not end it.</summary>
    private const int SaidPerLease = 4;

    private readonly (View View, Instant Until)[] _suspicions; // the newest lease of each replica
    private SuspicionCause _suspicion; // why this replica suspects the current view, or None
    private Instant _suspicionDue = Instant.Never; // when it is said again
    private bool _isDisproved; // the primary of the current view was caught lying
    private bool _isTooSlow; // the current view works, but more slowly than is required
    private int _slowViews; // how many working views were left for being too slow, less one for each calm period since
    private Instant _calmSince;
    private Instant _fullSince = Instant.Never; // since when everything up to the high watermark is executed

    /// <summary>How long a suspicion counts after it was received.</summary>
    private TimeSpan Lease => _options.RequestTimeout;

    /// <summary>When to look again at the time-outs of the view and the leases of suspicions. Whatever is over by now was handled in this step.</summary>
    private Instant SuspicionDue => Earliest(Earliest(_suspicionDue, ToCome(_newViewDue)), Earliest(ToCome(IdleDue), ToCome(SilenceDue)));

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

    /// <summary>Suspects the view while there is a cause. This replica goes on working in it (VC-1).</summary>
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
        _suspicions[_self.Index] = (_view, _now.Plus(Lease));
        if (IsLearner || HasGivenUp || !IsSuspected) SaySuspicion(outbox); // otherwise it says so in giving the view up
        GiveUpOrLeave(outbox);
    }

    private void SaySuspicion(Outbox outbox)
    {
        _suspicionDue = _suspicion == SuspicionCause.None ? Instant.Never : _now.Plus(Lease / SaidPerLease);
        outbox.Add(Effect.Broadcast(new Suspect(HasGivenUp ? new(WantedView.Number - 1) : _view, _self) { At = WallTime, IsFinal = HasGivenUp }));
    }

    /// <summary>True while the view has not begun, or something in it is not executed yet.</summary>
    private bool AwaitsProgress => !_isActive || _carriesOver || _pending.Count > 0;

    /// <summary>Why the current view does not work, if that is its primary's fault. Otherwise None.</summary>
    private SuspicionCause FindCause()
    {
        if (IsBeyondItsVotes && _isActive) return SuspicionCause.MayHaveLeft; // only the view keeps this learner from taking part
        if (IsSilent || _cluster.Replicas == 1) return SuspicionCause.None;
        if (_isDisproved) return SuspicionCause.Equivocation;
        if (Absence is not SuspicionCause.None and var absence) return absence;
        if (IsHeldUp) return SuspicionCause.None;
        if (_newViewDue <= _now && AwaitsProgress) return SuspicionCause.NewViewOverdue;
        if (!_isActive) return SuspicionCause.None;
        if (_pending.Blamed > 0) return SuspicionCause.RequestOverdue;
        if ((MayBlameOrder && IsPassedOver) || IdleDue <= _now) return SuspicionCause.OrderingTooSlow;
        return SilenceDue <= _now ? SuspicionCause.PrimarySilent : SuspicionCause.None;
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
        _suspicions[_self.Index] = default;
    }

    /// <summary>Forgets what was held against the last view, because it ends or another begins.</summary>
    private void ForgetCauses()
    {
        EndSuspicion();
        _isDisproved = false;
        _heardAt = _goneUntil = _now;
    }

    /// <summary>Handles a SUSPECT. A final one counts for ever. Any other counts for a lease from now, if it is recent.</summary>
    /// <remarks>A newer one need not have a later time, because clocks are set back. A liar gains nothing by repeating the recent SUSPECT of a correct
    /// replica, because it could have joined in when that was new.</remarks>
    private void OnSuspect(Suspect suspect, Outbox outbox)
    {
        if (!IsPeer(suspect.Sender, outbox)) return;
        ref var known = ref _suspicions[suspect.Sender.Index];
        var reason =
            suspect.View < _view ? IgnoreReason.OtherView :
            suspect.IsFinal ? IgnoreReason.None :
            suspect.View < known.View ? IgnoreReason.Duplicate :
            !IsRecent(suspect.At) ? IgnoreReason.TimestampOutOfBounds : IgnoreReason.None;
        if (reason != IgnoreReason.None)
        {
            Ignore(reason, suspect.Sender, outbox);
            return;
        }

        if (!suspect.IsFinal) known = (suspect.View, _now.Plus(Lease));
        NoteView(suspect.Sender, suspect.IsFinal ? suspect.View.Next : suspect.View);
        GiveUpOrLeave(outbox);
    }

    /// <summary>Returns true when something was said recently. An old SUSPECT, kept for a moment that suits a liar, is worth nothing. An old
    /// CHECKPOINT counts only together with those of q replicas.</summary>
    private bool IsRecent(Instant at) =>
        Int128.Abs((Int128)at.Microseconds - WallTime.Microseconds) <= (Int128)_options.TimestampSkewMax.TotalMicroseconds + (Int128)Lease.TotalMicroseconds;

    /// <summary>True when f + 1 replicas suspect the view at the same time, so one of them is correct. Whoever has given it up suspects it for good.</summary>
    private bool IsSuspected
    {
        get
        {
            var suspecting = 0;
            for (var i = 0; i < _suspicions.Length; i++)
            {
                if (_viewsWanted[i] > _view || (_suspicions[i].View == _view && _suspicions[i].Until > _now)) suspecting++;
            }

            return suspecting >= _cluster.WeakQuorum;
        }
    }

    /// <summary>True when a slow order would be the primary's fault, and this replica may say so.</summary>
    private bool MayBlameOrder => _isActive && !_carriesOver && !IsSilent && !IsHeldUp && _cluster.Replicas > 1;

    /// <summary>When the primary can be blamed for the oldest request, if it stays idle until then: the request has waited too long, and the primary was idle for three quarters
    /// of that time.</summary>
    private Instant IdleDue
    {
        get
        {
            if (!MayBlameOrder || !IsPrimaryIdle || _pending.Oldest is not { } oldest || _orderedAt <= oldest.Since) return Instant.Never;
            var due = oldest.Since.Plus(Allowance(_options.OrderingDelayMax));
            var isIdleFor = new Instant(_now.Microseconds + (3 * (_now.Microseconds - oldest.Since.Microseconds)) - (4 * (_idle - oldest.IdleBefore)));
            return due > isIdleFor ? due : isIdleFor;
        }
    }
}
