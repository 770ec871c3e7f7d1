namespace OrleansPbft.Core;

/// <content>What a backup demands of the primary (rules C-5, C-9, VC-10; ADR 0036).</content>
/// <remarks>A backup passes on only a <see cref="Round"/> of its requests at a time. A correct primary proposes those before all others, so nothing that a client
/// does can make it late with them. The other requests stand in line, and nobody is blamed for their wait.</remarks>
internal sealed partial class Replica
{
    /// <summary>How much a primary takes from each backup in a status interval. That may touch two rounds of a correct one, which also repeats some demands.</summary>
    private const int DemandsTakenMax = 4 * Round.PlacesMax;

    private readonly Quota<ReplicaId> _demandsTaken;

    private bool MayDemand => _isActive && !_diverged;

    /// <summary>When the next request may leave the line, or the next demand must be repeated.</summary>
    private Instant DemandsDue => MayDemand ? Earliest(_pending.Line.Due, FirstToRepeat is { } first ? RepeatDue(first) : Instant.Never) : Instant.Never;

    private PendingRequest? FirstToRepeat => _pending.Line.Demanded.Find(static demand => !demand.WasRepeated);

    /// <summary>True when so many batches have left a demand out that no correct primary made them.</summary>
    /// <remarks>When the demand reached the leader, a pipeline of batches may have been proposed already. Then each replica has a turn.</remarks>
    private bool IsPassedOver => _pending.Line.Demanded is [var oldest, ..] && oldest.PassedOver > _options.Pipeline + _cluster.Replicas;

    /// <summary>At the primary, hands a backup's demand to our leader. It needs no room and no timer here, because the backup has both.</summary>
    private void OnDemand(Request request, ReplicaId backup, Outbox outbox)
    {
        if (_demandsTaken.TryUse(backup, _now, Round.CostOf(request))) outbox.Add(Effect.Order(request, backup));
        else Ignore(IgnoreReason.TooSoon, backup, outbox);
    }

    /// <summary>Returns true when an opening may have its client's place for one in the line. Otherwise it is turned away.</summary>
    /// <remarks>It takes the place from an opening which is older or would be refused: a faulty primary may have repeated that one to keep the client out.</remarks>
    private bool FindsPlace(Request opening, Outbox outbox)
    {
        var id = opening.Id;
        if (_pending.Line.OpeningOf(id.Client) is not { } before) return true;
        var isBetter = _state.WouldOpen(id) && (!_state.WouldOpen(before.Id) || SessionNonce.IsNewer(id.Number, before.Id.Number, WallTime));
        if (isBetter) Forget(before.Id);
        TurnAway(isBetter ? before : opening, outbox);
        return isBetter;
    }

    /// <summary>Tells a client to ask again. If its opening would be refused anyway, it is told the agreed time instead.</summary>
    private void TurnAway(Request opening, Outbox outbox)
    {
        if (_state.WouldOpen(opening.Id)) RefuseBusy(opening, outbox);
        else Answer(_state.Answer(opening, _viewOfReplies, _self) ?? _state.RefuseOpening(opening, _viewOfReplies, _self), outbox);
    }

    /// <summary>Repeats the demands whose time it is, and makes new ones.</summary>
    private void Demand(Outbox outbox)
    {
        if (!MayDemand) return;
        var line = _pending.Line;
        while (FirstToRepeat is { } demand && RepeatDue(demand) <= _now)
        {
            if (IsSettled(demand.Request, outbox)) continue;
            demand.WasRepeated = true;
            line.Prolong(demand.Request, _now);
            PassOn(demand.Request, outbox);
        }

        HashSet<RequestId>? carried = null;
        while (line.Due <= _now)
        {
            var next = line.Next!;
            if (IsSettled(next.Request, outbox)) continue;
            line.DemandNext(_now);
            _pending.StartTimer(next, _now, _idle);
            if (!_carriesOver || !(carried ??= RequestsProposed()).Contains(next.Request.Id)) PassOn(next.Request, outbox);
        }
    }

    /// <summary>When a demand is passed on for the second time. The first copy may have been lost. Or the leader took it for one that it had proposed, which was then
    /// refused because its session was not open yet, or found no room.</summary>
    private Instant RepeatDue(PendingRequest demand) => demand.Since.Plus(Allowance(_options.OrderingDelayMax) / 2);

    /// <summary>Counts an executed batch against the demands that it left waiting, if they must have reached the primary by now.</summary>
    /// <remarks>First comes the time, and then the count. Otherwise fast batches could use up the count while a demand is on its way, and slow ones the time.</remarks>
    private void CountPassedOver()
    {
        foreach (var demand in _pending.Line.Demanded)
        {
            if (_now >= demand.Since.Plus(Allowance(_options.OrderingDelayMax))) demand.PassedOver++;
        }
    }
}
