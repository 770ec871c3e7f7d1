namespace OrleansPbft.Core;

/// <content>Requests that open a session (rules C-2, C-9). Anybody who saw one can repeat it, so replicas pass on only a few at a time.</content>
/// <remarks>A backup waits only for openings that a correct primary takes from it: one of each client, and fewer than the primary's quota. The others stand in
/// line without a timer. Each client has one place there.</remarks>
internal sealed partial class Replica
{
    /// <summary>How many openings a primary takes from each backup in a status interval. Many together would end new sessions before their clients can use them.</summary>
    private const int OpeningsTakenMax = 16;

    /// <summary>How many a backup passes on in one. Three of its intervals may touch one of the primary's.</summary>
    private const int OpeningsPassedOnMax = 5;

    /// <summary>How often it repeats one before the primary can be blamed for it. Fewer are passed on in that time than the primary takes in three intervals.</summary>
    private const int OpeningRepeats = 3;

    private readonly Quota<ReplicaId> _openingsTaken;
    private readonly Quota<View> _openingsPassedOn;
    private readonly Queue<ClientId> _line = [];
    private readonly Dictionary<ClientId, Request> _inLine = [];
    private readonly Queue<(RequestId Opening, Instant Due, int Left)> _repeats = [];
    private Instant _lineDue = Instant.Never;

    private Instant OpeningsDue => _repeats.TryPeek(out var next) ? Earliest(next.Due, _lineDue) : _lineDue;

    /// <summary>Gives an opening its client's place in the line. It takes that from an opening which is older or would be refused: a faulty primary may have
    /// repeated that one to keep the client out.</summary>
    private void LineUp(Request opening, Outbox outbox)
    {
        var id = opening.Id;
        if (!_inLine.TryGetValue(id.Client, out var before))
        {
            if (_line.Count >= _options.PendingMax)
            {
                TurnAway(opening, outbox);
                return;
            }

            _line.Enqueue(id.Client);
            _inLine.Add(id.Client, opening);
            _lineDue = _now;
        }
        else if (before.Id != id)
        {
            var isBetter = _state.IsNew(id) && (!_state.IsNew(before.Id) || SessionNonce.IsNewer(id.Number, before.Id.Number, WallTime));
            if (isBetter) _inLine[id.Client] = opening;
            TurnAway(isBetter ? before : opening, outbox);
        }
    }

    /// <summary>Stops waiting for an opening, because a view begins. The new primary would not take all of them at once.</summary>
    private void SendBackToLine(Request opening, Outbox outbox)
    {
        Forget(opening.Id);
        LineUp(opening, outbox);
    }

    /// <summary>Tells a client to ask again. If its opening would be refused anyway, it is told the agreed time instead.</summary>
    private void TurnAway(Request opening, Outbox outbox)
    {
        if (_state.IsNew(opening.Id)) RefuseBusy(opening, outbox);
        else Answer(_state.Answer(opening, _viewOfReplies, _self) ?? _state.RefuseOpening(opening, _viewOfReplies, _self), outbox);
    }

    /// <summary>Begins to wait for the openings in line whose turn it is.</summary>
    private void MoveLine(Outbox outbox)
    {
        if (_now < _lineDue) return;
        for (var left = _line.Count; left > 0 && _isActive && !_diverged; left--)
        {
            var opening = _inLine[_line.Peek()];
            var answer = _state.Answer(opening, _viewOfReplies, _self);
            var needsQuota = answer is null && !IsPrimary;
            if (needsQuota && _pending.HasOpeningOf(opening.Id.Client))
            {
                _line.Enqueue(_line.Dequeue());
                continue;
            }

            if (needsQuota && !_openingsPassedOn.TryUse(_view, _now)) break;
            _inLine.Remove(_line.Dequeue());
            if (answer is not null) Answer(answer, outbox);
            else if (!_pending.Contains(opening.Id)) Take(opening, passedOnBy: null, outbox);
            if (needsQuota) RepeatLater(opening.Id, OpeningRepeats);
        }

        _lineDue = _line.Count == 0 ? Instant.Never : _now.Plus(_options.StatusInterval / 2);
    }

    private void RepeatLater(RequestId opening, int times) => _repeats.Enqueue((opening, _now.Plus(_options.OrderingDelayMax / (OpeningRepeats + 1)), times));

    /// <summary>Passes openings on again, because a correct primary may lack them. Too many came at once after a delay, or one came just before the primary executed and
    /// refused an earlier copy.</summary>
    private void RepeatOpenings(Outbox outbox)
    {
        while (_repeats.TryPeek(out var next) && next.Due <= _now)
        {
            _repeats.Dequeue();
            if (_pending.Find(next.Opening) is not { } waiting) continue;
            PassOn(waiting, outbox);
            if (next.Left > 1) RepeatLater(next.Opening, next.Left - 1);
        }
    }
}
