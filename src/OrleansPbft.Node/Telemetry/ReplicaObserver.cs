namespace OrleansPbft.Node;

/// <summary>
/// Observes everything that one replica receives, does and sends. The observer records the times in a timeline for each
/// slot, view change and checkpoint, and derives spans, metrics, events and log lines from them.
/// </summary>
/// <remarks>If nothing is recorded and no listener is attached, it costs only a few comparisons.</remarks>
internal sealed class ReplicaObserver : ILoopObserver
{
    // The span of a view change or state transfer links to at most this many requests that it has delayed.
    private const int MaxLinks = 32;

    private readonly ReplicaId _id;
    private readonly Replica _machine;
    private readonly ProtocolOptions _options;
    private readonly ActivitySource _source;
    private readonly ReplicaTimelines _timelines;
    private readonly ReplicaEvents? _events;
    private readonly ReplicaMetrics _metrics;
    private readonly HostClock _clock;
    private readonly ILogger _log;
    private readonly RequestTraces _requests;
    private readonly MaintenanceSpans _maintenance;
    private readonly CallProblemReporter _callProblems;

    // In the current iteration of the loop: which slots were executed, and when.
    private readonly List<(long After, long Last, long Began, long Ended)> _executions = [];
    private SequenceNumber _executedBefore; // the last executed sequence number before the current input
    private View? _rotatesTo;
    private bool _isReplaying = true; // the first iteration of the loop executes the journal
    private (Instant Began, Instant Ended)? _recovered;

    /// <summary>Prepares to observe a replica that has not started yet.</summary>
    public ReplicaObserver(
        ReplicaId id,
        Replica machine,
        ClusterId cluster,
        ProtocolOptions options,
        ProtocolHistory history,
        ReplicaMetrics metrics,
        HostClock clock,
        ILogger log
    )
    {
        _id = id;
        _machine = machine;
        _options = options;
        _source = PbftTelemetry.SourceOf(id);
        _timelines = history.TimelinesOf(id);
        _events = history.EventsOf(id);
        _metrics = metrics;
        metrics.Declare(id.Index, options.Cluster.Replicas);
        _clock = clock;
        _log = log;
        _requests = new(_source);
        _maintenance = new(_timelines, cluster, metrics, AddLinksTo);
        _callProblems = new(id, metrics, _events, log);
    }

    // True if the recorder, a metric or a span needs the durations of phases.
    private bool TimesSlots => _events is not null || _metrics.TimesPhases || _source.HasListeners();

    /// <summary>
    /// Records how long the replica took to recover from its journal. The span is written only when the replica begins
    /// to run, because no trace listener is attached before that.
    /// </summary>
    public void OnRecovered(Instant began, Instant ended) => _recovered = (began, ended);

    /// <summary>Records an injected fault, or its end if <paramref name="fault"/> is null.</summary>
    public void OnFaultSet(string? fault) =>
        _events?.Add(
            fault is null ? EventKind.Healed : EventKind.MadeFaulty,
            _clock.Now,
            _timelines.View,
            detail: fault
        );

    public void OnHalted(Exception reason) =>
        _events?.Add(
            EventKind.Halted,
            _clock.Now,
            _timelines.View,
            detail: $"{reason.GetType().Name}: {reason.Message}"
        );

    public void OnRejected(int origin, RejectReason reason) => _metrics.OnRejected(_id.Index, reason.ToString());

    public void OnDropped(DropReason reason) => _metrics.OnRejected(_id.Index, reason.ToString());

    public void OnLate(in Arrival arrival)
    {
        if (TimesSlots)
            _timelines.OnArrived(arrival, _machine.View, _machine.LastExecuted);
    }

    public void OnStepping(in Arrival arrival)
    {
        _executedBefore = _machine.LastExecuted;
        if (arrival.Input.Kind == InputKind.Request)
            _requests.OnArrived(arrival.Input.Request.Id, arrival.Trace, arrival.At);
        else if (arrival.Input.Kind is InputKind.ViewChange or InputKind.NewView && arrival.Origin != _id.Index)
            _maintenance.OnViewMessage(arrival.Input);
        if (TimesSlots)
            _timelines.OnArrived(arrival, _machine.View, _executedBefore);
    }

    public void OnStepped(Instant now, in Arrival arrival, ReadOnlySpan<Effect> effects)
    {
        if (arrival.Input.Kind != InputKind.None && _machine.LastExecuted > _executedBefore)
            OnExecuted(_executedBefore, _machine.LastExecuted, now, _clock.Now);
        if (TimesSlots)
            TimeTrials(effects, now);
        if (_recovered is not { } recovered)
            return;
        _recovered = null;
        _log.Began(_id, _machine.View, _options.Cluster.PrimaryOf(_machine.View), _machine.LastExecuted);
        if (_machine.LastExecuted > default(SequenceNumber))
            _maintenance.OnRecovered(
                recovered.Began,
                recovered.Ended,
                _machine.LastExecuted,
                _machine.StableCheckpoint
            );
    }

    public void OnFlushed(Instant began, Instant ended) => _timelines.Rates?.AddFlush(began, ended);

    public ActivityContext OnPerforming(Instant now, in Effect effect)
    {
        switch (effect.Kind)
        {
            case EffectKind.Relay when effect.Request is { } forwarded:
                return OnForwarding(forwarded.Id, effect.To, now);
            case EffectKind.Order:
                _requests.OnOrder(effect.Request!.Id, now);
                break;
            case EffectKind.Broadcast when !effect.IsVote && effect.Message is PrePrepare proposal:
                return LeaderSpans.OnProposed(proposal, _requests, now, OrderingGrain, Services);
            case EffectKind.Accuse:
                OnAccused(effect.Evidence, now);
                break;
            case EffectKind.Report:
                OnReported(effect.Event, now);
                break;
        }

        return default;
    }

    public void OnSending(Instant now, ReplicaSet to, in Effect effect) => _timelines.OnSent(effect, now);

    public void OnReplied(Instant now, ReadOnlySpan<Reply> replies, ReplyFate fate)
    {
        if (!TimesSlots || _timelines.OnReplied(replies, fate, _clock.Now) is not { } traced)
            return;
        foreach (var phase in traced)
            SlotSpans.Write(_id, SpanNames.Reply, ActivityKind.Internal, phase);
    }

    /// <summary>
    /// Supplies the calls of application grains that each batch made, so that each call gets a span; null if the
    /// replica executes no grains.
    /// </summary>
    public ICallRecorder? Calls { get; init; }

    /// <summary>The name of the grain that puts requests into batches, for the names of spans.</summary>
    public string OrderingGrain { get; init; } = GrainNames.Leader;

    /// <summary>The names of the cluster's services, for the names of spans.</summary>
    public IReadOnlyList<string>? Services { get; init; }

    public void OnPerformed()
    {
        _executions.Clear();
        _isReplaying = false;
    }

    /// <summary>
    /// Records which slots the replica executed while it handled one input, and when. The replica's Executed events
    /// reach <see cref="OnReported"/> only after the journal flush, too late to measure these times.
    /// </summary>
    public void OnExecuted(SequenceNumber after, SequenceNumber last, Instant began, Instant ended) =>
        _executions.Add((after.Value, last.Value, began.Microseconds, ended.Microseconds));

    public void OnReported(in ProtocolEvent what, Instant now)
    {
        switch (what.Kind)
        {
            case ProtocolEventKind.None
            or ProtocolEventKind.Proposed
            or ProtocolEventKind.TrialStarted
            or ProtocolEventKind.Endorsed:
                return;
            case ProtocolEventKind.NotAgreed
            or ProtocolEventKind.NotFinished
            or ProtocolEventKind.OutcomesDiffer
            or ProtocolEventKind.Outvoted
            or ProtocolEventKind.CallAbandoned:
                if (CallProblem.Of(what, now, _isReplaying) is { } problem)
                    _callProblems.Report(what, problem, now);
                return;
            case ProtocolEventKind.PrePrepared
            or ProtocolEventKind.Prepared
            or ProtocolEventKind.Committed
            or ProtocolEventKind.Executed:
                if (TimesSlots)
                    OnPhaseEnded(what, now);
                if (what.Kind == ProtocolEventKind.Executed)
                    OnBatchExecuted(what, now);
                return;
            case ProtocolEventKind.BatchFull:
                _metrics.OnBatchFull(_id.Index, what.Limit);
                return;
            case ProtocolEventKind.Ignored:
                _metrics.OnIgnored(_id.Index, what.IgnoreReason);
                return;
            case ProtocolEventKind.RefusedBusy:
                _metrics.OnRefusedBusy(_id.Index);
                break;
            case ProtocolEventKind.Resent:
                _metrics.OnResent(_id.Index, what.About.Index, what.ResentMessages);
                break;
            case ProtocolEventKind.Deferred:
                _metrics.OnDeferred(_id.Index, what.Requests);
                break;
            case ProtocolEventKind.StateDiverged:
                _metrics.OnDiverged(_id.Index);
                goto default;
            default:
                _maintenance.OnEvent(what, now);
                break;
        }

        if (TryReportRotation(what, now))
            return;
        _log.Write(_id, what);
        _events?.Add(
            (EventKind)what.Kind,
            now,
            what.View.Number,
            what.Sequence.Value,
            what.About.Index,
            what.RawValue,
            what.Detail
        );
    }

    /// <summary>
    /// Reports a rotation as one informational event, in place of the usual events of a view change. Returns false if
    /// the event is not part of a rotation.
    /// </summary>
    private bool TryReportRotation(in ProtocolEvent what, Instant now)
    {
        switch (what.Kind)
        {
            case ProtocolEventKind.Suspected:
                return what.SuspicionCause == SuspicionCause.TermEnded;
            case ProtocolEventKind.ViewGivenUp when what.SuspicionCause == SuspicionCause.TermEnded:
                _rotatesTo = what.View.Next;
                return true;
            case ProtocolEventKind.ViewEntered when what.View == _rotatesTo:
                _log.Rotated(_id, what.View, what.About);
                _events?.Add(EventKind.Rotated, now, what.View.Number, what.Sequence.Value, what.About.Index);
                return true;
            default:
                return what.Kind == ProtocolEventKind.ViewChangeStarted && what.View == _rotatesTo;
        }
    }

    private void OnAccused(Evidence evidence, Instant now)
    {
        _metrics.OnAccusation(_id.Index, evidence.Kind);
        _events?.Add(
            EventKind.Accused,
            now,
            evidence.View.Number,
            evidence.Sequence.Value,
            evidence.Accused.Index,
            (long)evidence.Kind
        );
    }

    /// <summary>
    /// Records the end of a phase. This runs after the iteration's journal flush, so the phase's duration includes that
    /// flush.
    /// </summary>
    private void OnPhaseEnded(in ProtocolEvent what, Instant now)
    {
        if (_timelines.OnPhaseEnded(what, ExecutionOf(what.Sequence.Value), now) is not { Began: not 0 } phase)
            return;
        if (!_metrics.TimesPhases && phase.Trace == default)
            return;
        var name = LivePhaseDocument.Phases[SlotPhase.IndexOf(what.Kind)];
        _metrics.OnPhase(_id.Index, name, TimeSpan.FromMicroseconds(phase.Ended - phase.Began));
        if (phase.Trace == default)
            return;

        // The pre-prepare phase begins with a message of another process, which makes its span a consumer.
        var kind = what.Kind == ProtocolEventKind.PrePrepared ? ActivityKind.Consumer : ActivityKind.Internal;
        var isExecution = what.Kind == ProtocolEventKind.Executed;
        SlotSpans.Write(_id, name, kind, phase, failure: isExecution ? FindFailure(what.Batch) : null);
        if (isExecution)
            WriteTrialSpans(what.Sequence, what.Batch);
    }

    private (string Method, ExecutionStatus Status)? FindFailure(Batch? batch) =>
        batch?.Outcome is { FailsNext: true } agreed && batch.Locate(agreed.Outcomes.Length) is var (request, index)
            ? (
                GrainCall.NameIn(request.Operations[index].Span, withKey: false) ?? "an operation",
                agreed.StatusOfFailure(_options)
            )
            : null;

    /// <summary>
    /// Records the start and the end of trials in the step that reports them. A trial runs on another thread, and may
    /// be over before the journal is flushed and the events reach <see cref="OnReported"/>.
    /// </summary>
    private void TimeTrials(ReadOnlySpan<Effect> effects, Instant stepBegan)
    {
        foreach (ref readonly var effect in effects)
        {
            if (effect.Kind != EffectKind.Report)
                continue;
            var what = effect.Event;
            if (what.Kind == ProtocolEventKind.TrialStarted)
                _timelines.OnTrialStarted(what.Sequence, what.Digest, stepBegan);
            else if (
                what.Kind == ProtocolEventKind.Endorsed
                && _timelines.OnTrialEnded(what.Sequence, stepBegan) is { } took
            )
                _metrics.OnPhase(_id.Index, SpanNames.Endorse, took);
        }
    }

    /// <summary>
    /// Writes the spans of an executed batch's trial, and of the grain calls in that trial. They cannot be written when
    /// the trial ends, because their trace context comes only with the proposal.
    /// </summary>
    /// <remarks>
    /// A backup does not know which of several operations is the sampled one. The others may belong to other callers, so
    /// only a batch with one operation gets spans of grain calls.
    /// </remarks>
    private void WriteTrialSpans(SequenceNumber sequence, Batch? batch)
    {
        if (_timelines.FindTrial(sequence) is not { } trial)
            return;
        var span = SlotSpans.Write(_id, SpanNames.Endorse, ActivityKind.Internal, trial);
        if (span is not null && Calls is not null && batch is { Requests: [{ Operations.Length: 1 }] })
            SlotSpans.WriteCalls(_id, span, Calls.CallsIn(sequence.Value), _clock.Now);
    }

    /// <summary>When the current iteration of the loop executed a slot; default if it did not.</summary>
    private (long Began, long Ended) ExecutionOf(long sequence)
    {
        foreach (var (after, last, began, ended) in _executions)
        {
            if (sequence > after && sequence <= last)
                return (began, ended);
        }

        return default;
    }

    private void OnBatchExecuted(in ProtocolEvent what, Instant now)
    {
        _metrics.OnExecuted(_id.Index, what.Requests);
        _requests.OnExecuted(what.Batch);
        if (what.Sequence.Value % _options.CheckpointInterval == 0)
            _timelines.OnCheckpointTaken(what.Sequence, what.Batch, now);
    }

    /// <summary>Writes the span for a request that is forwarded to a peer, and returns the trace context to send along.</summary>
    private ActivityContext OnForwarding(RequestId request, ReplicaId to, Instant now)
    {
        if (!_requests.TryGet(request, out var trace) || trace.BeginsHere)
            return _requests.ContextOfUntraced(request);
        var span = Spans.Begin(
            _source,
            SpanNames.Forward,
            ActivityKind.Client,
            trace.Context,
            trace.Arrived.ToDateTimeOffset()
        );
        if (span is not null)
        {
            span.InGrain(GrainNames.Replica)
                .SetTag(PbftTelemetry.Replica, _id.Index)
                .SetTag(PbftTelemetry.Peer, to.Index);
            Spans.End(span, now.ToDateTimeOffset());
        }

        return Spans.ContextAfter(span, trace.Context);
    }

    private void AddLinksTo(List<ActivityLink> links)
    {
        _requests.AddLinksTo(links, MaxLinks);
        _timelines.AddLinksTo(links, MaxLinks);
    }
}
