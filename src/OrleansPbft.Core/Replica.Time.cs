namespace OrleansPbft.Core;

/// <content>Time. Time-outs count only while this replica runs: if it was paused, or woken late, it blames nobody for that.</content>
internal sealed partial class Replica
{
    private Instant _told; // the host's clock, which never goes back
    private Instant _now; // the same without the time in which this replica did not run; all its time-outs use it
    private Instant _wakeAt = Instant.Never; // by the host's clock
    private long _wallAhead; // microseconds: how far the wall clock is ahead of the host's clock

    /// <summary>What the wall clock shows: the time that replicas and clients share.</summary>
    private Instant WallTime => new(_told.Microseconds + _wallAhead);

    /// <summary>Takes the time from the host. A replica that asked to be woken earlier, and was not, did not run meanwhile.</summary>
    private void TellTime(Instant told)
    {
        if (told <= _told) return;
        var expected = _wakeAt > _told ? _wakeAt : _told;
        var inTime = expected.Plus(_options.StatusInterval);
        _now = new(_now.Microseconds + Earliest(told, inTime).Microseconds - _told.Microseconds);
        _told = told;
        if (told > expected.Plus(Moment)) _heardAt = _now; // the primary may have spoken while this replica did not listen
    }

    /// <summary>Handles what has become due: request timers (C-5), those of the view, and the status of a replica without progress (VC-9).</summary>
    private void OnTimePassed(Outbox outbox)
    {
        _fullSince = _isActive && LastExecuted >= _log.HighWatermark ? Earliest(_fullSince, _now) : Instant.Never;
        if (IsWindowFull) _pending.Hold(_now);
        else _orderedAt = Earliest(_now, _orderedAt.Plus(_pending.GoOn(_now)));
        while (_pending.FindExpired(_now) is { } overdue) OnOverdue(overdue, outbox);
        Demand(outbox);
        WatchView(outbox);
        WatchTransfer(outbox);
        WatchProgress(outbox);
        if (HeartbeatDue <= _now) SayStatus(outbox);
    }

    private void AskToBeWoken(Outbox outbox) =>
        WakeBy(Earliest(Earliest(Earliest(_pending.NextDue, DemandsDue), Earliest(_statusDue, HeartbeatDue)), Earliest(SuspicionDue, TransferDue)), outbox);

    private void WakeBy(Instant due, Outbox outbox)
    {
        if (due == Instant.Never) return;
        var at = new Instant(Math.Max(due.Microseconds, _now.Microseconds) + _told.Microseconds - _now.Microseconds);
        if (at >= _wakeAt) return; // woken early enough already; a tick that finds nothing due asks again
        _wakeAt = at;
        outbox.Add(Effect.WakeAt(at));
    }

    internal static Instant Earliest(Instant left, Instant right) => left < right ? left : right;
}
