namespace OrleansPbft.Node;

/// <summary>
/// Reports the view changes, checkpoints, state transfers and recoveries of one replica, as metrics and as spans. The
/// spans are in traces of their own, and link to the requests that they delay.
/// </summary>
/// <remarks>
/// The spans of checkpoints are sampled, and all other spans are always recorded. All replicas share one trace for each
/// view change or checkpoint, because they compute the same trace id. A replica that is catching up uses a trace of its
/// own, so that the shared trace keeps its duration.
/// </remarks>
internal sealed class MaintenanceSpans(
    ReplicaTimelines timelines,
    ClusterId cluster,
    ReplicaMetrics metrics,
    Action<List<ActivityLink>> addLinks
)
{
    private readonly ReplicaId _replica = timelines.Replica;
    private readonly ActivitySource _source = PbftTelemetry.SourceOf(timelines.Replica);
    private (ViewTimeline Timeline, List<ActivityLink> Delayed)? _viewChange; // null if no view change is under way
    private View _announced; // the latest view for which a peer's VIEW-CHANGE has arrived
    private View? _missed; // the view whose NEW-VIEW has arrived without any of those
    private PendingSpan? _transfer;
    private bool _isDiverged; // the state differs from a quorum's, and no state transfer has begun yet

    public void OnRecovered(Instant began, Instant ended, SequenceNumber lastExecuted, SequenceNumber stableCheckpoint)
    {
        if (!_source.HasListeners())
            return;
        Begin(SpanNames.Recovery, began, cause: null)
            .Write(
                TraceSampling.Always(),
                ended,
                (PbftTelemetry.Sequence, lastExecuted.Value),
                (PbftTelemetry.Checkpoint, stableCheckpoint.Value)
            );
    }

    /// <summary>Notes a peer's VIEW-CHANGE or NEW-VIEW. Once peers are in a view, they resend only its NEW-VIEW.</summary>
    public void OnViewMessage(in Input message)
    {
        if (message.Kind == InputKind.ViewChange)
            _announced = message.ViewChange.View;
        else if (message.NewView.View > _announced)
            _missed = message.NewView.View;
    }

    public void OnEvent(in ProtocolEvent what, Instant now)
    {
        switch (what.Kind)
        {
            case ProtocolEventKind.CheckpointStable:
                OnStable(what, now);
                break;
            case ProtocolEventKind.Suspected:
                timelines.OnViewChanging(what, now);
                metrics.OnSuspected(_replica.Index, what.SuspicionCause);
                break;
            case ProtocolEventKind.ViewGivenUp:
                timelines.OnViewChanging(what, now);
                break;
            case ProtocolEventKind.ViewChangeStarted:
                OnViewLeft(what, now);
                break;
            case ProtocolEventKind.ViewEntered:
                OnViewEntered(what, now);
                break;
            case ProtocolEventKind.StateDiverged:
                _isDiverged = true;
                break;
            case ProtocolEventKind.TransferStarted:
                OnTransferStarted(what, now);
                break;
            case ProtocolEventKind.DonorDropped:
                _transfer?.Add("donor-dropped", now, (PbftTelemetry.Peer, what.About.Index));
                break;
            case ProtocolEventKind.TransferCompleted:
                OnTransferCompleted(what, now);
                break;
        }
    }

    private void OnStable(in ProtocolEvent what, Instant now)
    {
        if (timelines.OnCheckpointStable(what, now) is not var (taken, isLate))
            return;
        metrics.OnCheckpoint(_replica.Index, now.Since(taken));
        if (!_source.HasListeners())
            return;
        var trace = TraceIds.Of(cluster, SpanNames.Checkpoint, what.Sequence.Value);
        if (!TraceSampling.IsChosen(trace))
            return;
        new PendingSpan(_replica, SpanNames.Checkpoint, taken, cause: null, []).Write(
            isLate ? TraceSampling.Always() : TraceSampling.RootOf(trace),
            now,
            (PbftTelemetry.Sequence, what.Sequence.Value),
            (PbftTelemetry.Digest, what.Digest.ToString())
        );
    }

    private void OnViewLeft(in ProtocolEvent what, Instant now)
    {
        // If a view change was still under way, the replica has abandoned it for a later view.
        if (_viewChange is { } before)
            WriteViewChange(before, before.Timeline.Key, now, error: "NoNewView");
        var change = timelines.OnViewChanging(what, now);
        _viewChange = (change, FindDelayed());
        metrics.OnViewChange(_replica.Index, change.Cause);
    }

    private void OnViewEntered(in ProtocolEvent what, Instant now)
    {
        var entered = timelines.OnViewChanging(what, now);
        if (_viewChange is not { } change)
        {
            change = (entered, FindDelayed()); // the replica missed the view change, and only got the NEW-VIEW
            metrics.OnViewChange(_replica.Index, entered.Cause);
        }

        _viewChange = null;
        metrics.OnViewEntered(_replica.Index, now.Since(BeganOf(change.Timeline, now)));
        WriteViewChange(
            change,
            what.View.Number,
            now,
            error: null,
            (PbftTelemetry.Primary, what.About.Index),
            (PbftTelemetry.Checkpoint, what.Sequence.Value),
            (PbftTelemetry.CarriedOver, what.Reproposals)
        );
    }

    private static Instant BeganOf(ViewTimeline change, Instant now) =>
        change.StartedAt == 0 ? now : new(change.StartedAt);

    private void WriteViewChange(
        (ViewTimeline Timeline, List<ActivityLink> Delayed) change,
        long view,
        Instant now,
        string? error,
        params ReadOnlySpan<(string Name, object? Value)> tags
    )
    {
        if (!_source.HasListeners())
            return;
        var span = new PendingSpan(
            _replica,
            SpanNames.ViewChange,
            BeganOf(change.Timeline, now),
            change.Timeline.Cause,
            change.Delayed
        )
        {
            Error = error,
        };
        if (change.Timeline is { StartedAt: not 0, Suspicion: { At: not 0 } suspicion })
            span.Add("suspected", new(suspicion.At), (PbftTelemetry.View, suspicion.View));
        span.Write(
            view == _missed?.Number
                ? TraceSampling.Always()
                : TraceSampling.RootOf(TraceIds.Of(cluster, SpanNames.ViewChange, view)),
            now,
            [(PbftTelemetry.View, view), .. tags]
        );
    }

    private void OnTransferStarted(in ProtocolEvent what, Instant now)
    {
        if (_transfer is not null)
        {
            // The transfer restarts at a newer checkpoint, because the peers no longer have the requested state.
            _transfer.Add("target-moved", now, (PbftTelemetry.Sequence, what.Sequence.Value));
            return;
        }

        _transfer = Begin(SpanNames.StateTransfer, now, _isDiverged ? "Diverged" : "Behind");
        if (_isDiverged)
            _transfer.Error = "StateDiverged";
        _isDiverged = false;
    }

    private void OnTransferCompleted(in ProtocolEvent what, Instant now)
    {
        if (_transfer is not { } transfer)
            return;
        _transfer = null;
        metrics.OnTransfer(_replica.Index, now.Since(transfer.Began), what.FetchedBytes);
        transfer.Write(
            TraceSampling.Always(),
            now,
            (PbftTelemetry.View, what.View.Number),
            (PbftTelemetry.Sequence, what.Sequence.Value),
            (PbftTelemetry.Bytes, what.FetchedBytes)
        );
    }

    private PendingSpan Begin(string name, Instant now, string? cause) =>
        new(_replica, name, now, cause, FindDelayed());

    /// <summary>Creates links to the traced requests that wait now.</summary>
    private List<ActivityLink> FindDelayed()
    {
        var links = new List<ActivityLink>();
        if (_source.HasListeners())
            addLinks(links);
        return links;
    }
}
