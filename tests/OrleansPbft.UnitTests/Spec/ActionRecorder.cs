using OrleansPbft.Core;

namespace OrleansPbft.Spec.Tests;

/// <summary>Writes down what the correct replicas of a simulated cluster do, as actions of spec/pbft.qnt.</summary>
/// <remarks>
/// In the model, an action and its journal record are one atomic step. So if a crash has lost a record, the recorder
/// removes that action and the replica's later actions. The replica cannot have sent any message that relies on them.
/// </remarks>
internal sealed class ActionRecorder(ClusterSize cluster, IReadOnlyCollection<ReplicaId> faulty)
{
    private readonly List<Action> _actions = [];
    private readonly Dictionary<ReplicaId, Incarnation> _incarnations = [];
    private readonly Dictionary<Digest, string> _names = new() { [BatchEncoding.Null.Digest] = "null" };
    private readonly Dictionary<long, (long Epoch, Digest Batch)> _executed = [];
    private readonly HashSet<long> _endedEpochs = [];

    /// <summary>A replica has read its journal, and is about to start.</summary>
    public void OnRecovered(ReplicaId id, long epoch, Replica machine, IEnumerable<JournalRecord> journal)
    {
        if (faulty.Contains(id))
            return;
        var (before, incarnation) = (IncarnationOf(id), _incarnations[id] = new(id, epoch) { IsStarting = true });
        var h = machine.StableCheckpoint;
        if (epoch > before.Epoch)
        {
            Add(incarnation, () => $"EnterEpoch({{ epoch: {epoch}, start: {StateAt(h)} }})");
            return;
        }

        TakeBackLost(before, [.. journal], h);
        var findsState = machine.LastExecuted >= h ? "true" : "false";
        Add(incarnation, () => $"Restart({findsState})");
    }

    /// <summary>A replica has handled an input. Its effects follow.</summary>
    public void OnStepped(ReplicaId id, Replica machine, in Input input)
    {
        if (faulty.Contains(id))
            return;
        var incarnation = IncarnationOf(id);
        incarnation.IsStarting = false;
        if (input.Kind == InputKind.StateSaved && input.Saved >= incarnation.Unsaved)
        {
            incarnation.Unsaved = null;
            Add(incarnation, static () => "SaveState");
        }
        else if (
            input is { Kind: InputKind.NewView, NewView: var late }
            && !(late.View > machine.View)
            && late.Sender == cluster.PrimaryOf(late.View)
            && late.Decision.Equals(ViewChangeDecision.Decide(cluster, late.ViewChanges))
            && incarnation.Decisions.Add((late.View, late.Decision))
            && !ReferenceEquals(late, ((IReplicaState)machine).LastNewView)
        )
        {
            Add(incarnation, () => $"LearnDecision({Text(late)})");
        }
    }

    /// <summary>A replica or its leader has returned an effect.</summary>
    public void OnEffect(ReplicaId id, Replica machine, Effect effect)
    {
        if (faulty.Contains(id))
            return;
        var incarnation = IncarnationOf(id);
        if (machine.HasEnded)
            _endedEpochs.Add(incarnation.Epoch);
        switch (effect)
        {
            case { Kind: EffectKind.Persist }:
                OnPersist(incarnation, effect.Record);
                break;
            case { Kind: EffectKind.Broadcast, IsVote: true, Vote: { Phase: VotePhase.Commit } vote }:
                Add(incarnation, () => $"SendCommit({Text(new LogEntry(vote.Sequence, vote.Digest, vote.View))})");
                break;
            case { Kind: EffectKind.Broadcast, IsVote: false, Message: Checkpoint own }:
                Add(incarnation, () => $"SignCheckpoint({own.Sequence.Value})");
                break;
            case { Kind: EffectKind.Report, Event: { Kind: ProtocolEventKind.Executed } what }:
                _executed.TryAdd(what.Sequence.Value, (incarnation.Epoch, what.Digest));
                if (!incarnation.IsStarting) // the model's restart includes this
                    Add(incarnation, () => $"Execute({{ n: {what.Sequence.Value}, batch: {Text(what.Digest)} }})");
                break;
        }

        incarnation.JustReported = effect.Kind == EffectKind.Report ? effect.Event.Kind : ProtocolEventKind.None;
    }

    /// <summary>The run as actions of spec/recorded.qnt, one on each line.</summary>
    public IEnumerable<string> Lines()
    {
        foreach (
            var epoch in _executed
                .Where(entry => _endedEpochs.Contains(entry.Value.Epoch))
                .GroupBy(static entry => entry.Value.Epoch)
        )
            _names[epoch.MaxBy(static entry => entry.Key).Value.Batch] = "end";
        return _actions
            .Select(static action => $"take({action.By.Id.Index}, {action.Text()})")
            .Prepend($"begin({SetOf(faulty.Select(static id => $"{id.Index}"))})");
    }

    private void OnPersist(Incarnation incarnation, JournalRecord record)
    {
        var entry = new LogEntry(record.Sequence, record.Digest, record.View);
        Func<string>? text = (record.Kind, incarnation.JustReported) switch
        {
            (JournalRecordKind.PrePrepared, ProtocolEventKind.Proposed) => () => $"Propose({Text(entry)})",
            (JournalRecordKind.PrePrepared, ProtocolEventKind.PrePrepared) => () => $"Accept({Text(entry)})",
            (JournalRecordKind.Prepared, _) => () => $"Prepare({Text(entry)})",
            (JournalRecordKind.Committed, _) => () => $"Commit({Text(entry)})",
            (JournalRecordKind.Certificate, _) => () => $"MoveWindow({StateAt(record.Sequence)})",
            (JournalRecordKind.ViewLeft, _) => () => $"LeaveView({Text((ViewChange)record.Subject!)})",
            (JournalRecordKind.ViewEntered, _) => () => $"EnterView({Text((NewView)record.Subject!)})",
            _ => null,
        };
        if (text is not null)
            _actions.Add(new(incarnation, text, record));
        if (record.Kind != JournalRecordKind.StateFetched)
            return;
        incarnation.Unsaved = record.Sequence;
        Add(incarnation, static () => "FetchState");
    }

    private void TakeBackLost(Incarnation incarnation, JournalRecord[] journal, SequenceNumber stable)
    {
        var isAfterLoss = false;
        _actions.RemoveAll(action =>
        {
            if (action.By != incarnation)
                return false;
            return isAfterLoss |= action.Record is { } record && !Has(record);
        });

        // A journal may drop what a checkpoint or a later view has replaced.
        bool Has(JournalRecord record) =>
            record.Kind is JournalRecordKind.ViewLeft or JournalRecordKind.ViewEntered
                ? journal.Any(stored =>
                    (stored.Kind == record.Kind || stored.Subject is NewView) && stored.View >= record.View
                )
                : record.Sequence <= stable
                    || journal.Any(stored => stored with { Subject = record.Subject } == record);
    }

    private Incarnation IncarnationOf(ReplicaId id) =>
        _incarnations.TryGetValue(id, out var incarnation) ? incarnation : _incarnations[id] = new(id, 0);

    private void Add(Incarnation incarnation, Func<string> text) => _actions.Add(new(incarnation, text));

    /// <summary>The numbers that the end of an epoch skips have the null batch.</summary>
    private string StateAt(SequenceNumber sequence) =>
        ListOf(
            Enumerable
                .Range(1, (int)sequence.Value)
                .Select(n => _executed.TryGetValue(n, out var executed) ? executed.Batch : BatchEncoding.Null.Digest)
        );

    private string ListOf(IEnumerable<Digest> batches) => $"[{string.Join(", ", batches.Select(Text))}]";

    private static string SetOf(IEnumerable<string> members) => $"Set({string.Join(", ", members)})";

    private string Text(Digest batch) => $"\"{_names.GetValueOrDefault(batch) ?? $"{batch}"}\"";

    private string Text(LogEntry entry) =>
        $"{{ view: {entry.View.Number}, n: {entry.Sequence.Value}, batch: {Text(entry.Digest)} }}";

    private string Text(ViewChange message) =>
        $"{{ sender: {message.Sender.Index}, view: {message.View.Number}, stable: {StateAt(message.StableCheckpoint)}, "
        + $"p: {SetOf(message.Prepared.Select(Text))}, q: {SetOf(message.PrePrepared.Select(Text))} }}";

    private string Text(NewView message) =>
        $"{{ viewChanges: {SetOf(message.ViewChanges.Select(Text))}, decision: {{ view: {message.View.Number}, "
        + $"start: {message.Decision.Start.Sequence.Value}, reproposals: {ListOf(message.Decision.Reproposals)} }} }}";

    /// <summary>
    /// A recorded action. Its text is produced at the end of the run, when it is known which batches ended an epoch.
    /// </summary>
    private sealed record Action(Incarnation By, Func<string> Text, JournalRecord? Record = null);

    /// <summary>A replica, from one start to the next.</summary>
    private sealed class Incarnation(ReplicaId id, long epoch)
    {
        public ReplicaId Id => id;

        public long Epoch => epoch;

        public bool IsStarting { get; set; }

        /// <summary>
        /// The event that the replica's last effect reported, which distinguishes the causes of a PrePrepared record.
        /// </summary>
        public ProtocolEventKind JustReported { get; set; }

        /// <summary>The state that it fetched last, until that is saved.</summary>
        public SequenceNumber? Unsaved { get; set; }

        public HashSet<(View, ViewChangeDecision)> Decisions { get; } = [];
    }
}
