namespace OrleansPbft.Core;

/// <content>Notices quickly that the primary is absent: it has resigned, its process is gone, or it is silent (rules VC-11 to VC-13, ADR 0031).</content>
/// <remarks>For a backup these are only more causes of a suspicion, and only in a view that has begun. It still needs f others to give the view up.</remarks>
internal sealed partial class Replica
{
    /// <summary>How often a primary speaks within <see cref="ProtocolOptions.SilenceTimeout"/>, at least.</summary>
    private const int SaidPerSilence = 3;

    private Instant _spokeAt; // when this replica last sent a vote or its status to all
    private Instant _heardAt; // when it last heard the primary, or began to listen
    private bool _hasHeard; // since it started: before that, it may have had no connection yet
    private Instant _goneUntil; // until when the primary counts as gone
    private (TimeSpan Length, Instant At) _longestSilence; // of a primary that then spoke again
    private (ReplicaId Replica, Instant HeardAt)? _silenced; // the primary that we last left for its silence, until it speaks again

    /// <summary>How long a request must have waited here, and how late a tick may be, before either says something about silence.</summary>
    private TimeSpan Moment => _options.SilenceTimeout / (2 * SaidPerSilence);

    /// <summary>When a primary must tell its backups that it is still there.</summary>
    private Instant HeartbeatDue => IsPrimary && _isActive && _cluster.Replicas > 1 ? _spokeAt.Plus(_options.SilenceTimeout / SaidPerSilence) : Instant.Never;

    /// <summary>When the primary will have been silent for too long while a request waits (VC-13).</summary>
    /// <remarks>After two views without progress only the time-outs apply that double (VC-7). So no network is too slow for this rule.</remarks>
    private Instant SilenceDue
    {
        get
        {
            if (IsPrimary || !MayBlameOrder || _fruitless > 1 || _pending.Oldest is not { } oldest) return Instant.Never;
            var allowed = Allowance(_options.SilenceTimeout);
            var due = _heardAt.Plus(allowed > 2 * _longestSilence.Length ? allowed : 2 * _longestSilence.Length);
            return due > oldest.Since.Plus(Moment) ? due : oldest.Since.Plus(Moment);
        }
    }

    /// <summary>Why the primary of a view that has begun is absent for certain. Otherwise None.</summary>
    private SuspicionCause Absence =>
        !_isActive ? SuspicionCause.None
        : _viewsWanted[_cluster.PrimaryOf(_view).Index] > _view ? SuspicionCause.PrimaryResigned
        : _now < _goneUntil ? SuspicionCause.PrimaryGone
        : SuspicionCause.None;

    /// <summary>Gives up the view that this replica leads, because its process is about to stop. That makes the others suspect it (VC-11).</summary>
    private void Resign(Outbox outbox)
    {
        if (!IsPrimary || !_isActive || IsSilent || HasGivenUp || _cluster.Replicas == 1) return;
        GiveUpBefore(_view.Next, outbox);
        _suspicionDue = _now; // that is a cause of suspicion here too, and is said in this step
    }

    /// <summary>Notes that the connection to a peer was lost, and that nobody listens at its address now (VC-12).</summary>
    private void OnGone(ReplicaId peer)
    {
        if (peer == _cluster.PrimaryOf(_view) && !IsPrimary) _goneUntil = _now.Plus(Lease);
    }

    /// <summary>Notes that a peer is running, and learns how long a primary can be silent although it is.</summary>
    private void Hear(ReplicaId peer)
    {
        if (_silenced is { } silenced && silenced.Replica == peer)
        {
            NoteSilence(since: silenced.HeardAt);
            _silenced = null;
        }

        if (peer != _cluster.PrimaryOf(_view) || IsPrimary || !_isActive) return;
        if (_hasHeard) NoteSilence(since: _heardAt);
        (_heardAt, _hasHeard) = (_now, true);
    }

    private void NoteSilence(Instant since)
    {
        var length = _now.Since(since);
        if (length >= _options.RequestTimeout) return; // that was an outage
        if (length >= _longestSilence.Length || _now >= _longestSilence.At.Plus(_options.ViewChangeTimeoutMax)) _longestSilence = (length, _now);
    }

    private void SayStatus(Outbox outbox)
    {
        _spokeAt = _now;
        outbox.Add(Effect.Broadcast(OwnStatus));
    }
}
