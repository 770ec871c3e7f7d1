namespace OrleansPbft.Core.Tests;

/// <summary>
/// One replica with a recording service. A test steps it by hand, and finds what a step wanted done in
/// <see cref="Effects"/>.
/// </summary>
internal sealed class ReplicaUnderTest
{
    private readonly EffectBuffer _output = new();
    private Instant _wakeAt = Instant.Never;

    public ReplicaUnderTest(
        int self = 1,
        int replicas = 4,
        Func<ProtocolOptions, ProtocolOptions>? configure = null,
        IEnumerable<JournalRecord>? journal = null,
        IReplicatedService? secondService = null,
        (IStateStorage Storage, long CacheBytes)? storage = null,
        IReplicaScheduler? scheduler = null
    )
    {
        Options = new()
        {
            Cluster = new(replicas),
            CheckpointInterval = 4,
            LogWindow = 8,
            RangeBytes = 16 << 10,
            HeartbeatInterval = TimeSpan.FromHours(1),
        };
        // Nobody sends heartbeats to a replica that is stepped by hand.
        Options = Options with { SilenceTimeout = TimeSpan.FromHours(1) };
        if (configure is not null)
            Options = configure(Options);
        var (rows, cacheBytes) = storage ?? (new MemoryStateStorage(), ReplicatedState.DefaultCacheBytes);
        State = new(Options, new(42), rows, cacheBytes, secondService is null ? [Service] : [Service, secondService]);
        Replica = new(new(self), Options, State);
        if (journal is not null)
        {
            Journal.AddRange(journal);
            Replica.Recover(Journal);
        }

        Replica.Start(Now, _output, scheduler);
        Take();
    }

    public ProtocolOptions Options { get; }

    public RecordingService Service { get; } = new();

    public ReplicatedState State { get; }

    public Replica Replica { get; }

    /// <summary>Everything that was made durable, also before a restart.</summary>
    public List<JournalRecord> Journal { get; } = [];

    public Instant Now { get; set; } = Make.Noon;

    /// <summary>The effects of the last step.</summary>
    public Effect[] Effects { get; private set; } = [];

    public IEnumerable<Vote> Votes =>
        Effects.Where(e => e is { Kind: EffectKind.Broadcast, IsVote: true }).Select(e => e.Vote);

    /// <summary>The replies of the last step, without those that only point to the primary.</summary>
    public IEnumerable<Reply> Replies => AllReplies.Where(static reply => reply.Status != ReplyStatus.NotPrimary);

    public IEnumerable<Reply> AllReplies => Effects.Where(e => e.Kind == EffectKind.Reply).Select(e => e.ReplyMessage);

    public IEnumerable<ReadReply> ReadReplies =>
        Effects.Where(e => e.Kind == EffectKind.AnswerRead).Select(e => e.ReadReplyMessage);

    public IEnumerable<Evidence> Accusations => Effects.Where(e => e.Kind == EffectKind.Accuse).Select(e => e.Evidence);

    public IEnumerable<IgnoreReason> Ignored =>
        Effects
            .Where(e => e is { Kind: EffectKind.Report, Event.Kind: ProtocolEventKind.Ignored })
            .Select(e => e.Event.IgnoreReason);

    /// <summary>True if it has given up its current view.</summary>
    public bool HasGivenUp =>
        Journal.Exists(record => record.Kind == JournalRecordKind.ViewsGivenUp && record.View > Replica.View);

    /// <summary>
    /// True if its journal confirms at once that it keeps a fetched state. Otherwise a test gives
    /// <see cref="Input.StateSaved"/>.
    /// </summary>
    public bool KeepsStates { get; set; } = true;

    public Effect[] Step(in Input input)
    {
        _output.Clear();
        if (input.Kind == InputKind.Tick)
            _wakeAt = Instant.Never;
        Replica.Step(Now, Dated(input), _output);
        var effects = Take();
        if (
            KeepsStates
            && Array.Find(effects, static e =>
                e is { Kind: EffectKind.Persist, Record.Kind: JournalRecordKind.StateFetched }
            )
                is { Kind: EffectKind.Persist } kept
        )
        {
            effects = Effects = [.. effects, .. Step(Input.StateSaved(kept.Record.Sequence))];
        }

        return effects;
    }

    /// <summary>Messages without a time get the current time.</summary>
    private Input Dated(in Input input) =>
        input switch
        {
            { Kind: InputKind.Suspect, Suspect: { At.Microseconds: 0 } suspect } => Input.Of(suspect with { At = Now }),
            _ => input,
        };

    public Effect[] Step(Request request) => Step(Input.Of(request));

    public Effect[] Step(PrePrepare proposal) => Step(Input.Of(proposal));

    public Effect[] Step(in Vote vote) => Step(Input.Of(vote));

    public Effect[] Step(Read read) => Step(Input.Of(read));

    public Effect[] Step(IPeerMessage message) => Step(message.AsInput());

    /// <summary>Steps with several messages. <see cref="Effects"/> are those of all steps.</summary>
    public Effect[] StepAll(params IEnumerable<IPeerMessage> messages) =>
        Effects = [.. messages.SelectMany(message => Step(message.AsInput()))];

    /// <summary>Makes <see cref="Effects"/> those of several steps.</summary>
    public void Remember(IEnumerable<Effect> effects) => Effects = [.. effects];

    /// <summary>
    /// Lets time pass, and wakes the replica whenever it asked for that. <see cref="Effects"/> are those of all steps.
    /// </summary>
    public Effect[] Tick(TimeSpan after)
    {
        var end = Now.Plus(after);
        List<Effect> all = [];
        while (_wakeAt < end)
        {
            if (_wakeAt > Now)
                Now = _wakeAt;
            all.AddRange(Step(Input.Tick));
            Assert.True(_wakeAt > Now, "It asks to be woken at a time that is over, for ever.");
        }

        Now = end;
        all.AddRange(Step(Input.Tick));
        return Effects = [.. all];
    }

    /// <summary>
    /// Makes the others commit <paramref name="proposal"/>, and this replica execute it. <see cref="Effects"/> are
    /// those of all steps.
    /// </summary>
    public void Execute(PrePrepare proposal)
    {
        Commit(proposal);
        Assert.Equal(proposal.Sequence, Replica.LastExecuted);
    }

    /// <summary>Delivers a proposal and all votes for it.</summary>
    public void Commit(PrePrepare proposal)
    {
        List<Effect> all = [.. Step(proposal)];
        for (var i = 1; i < Options.Cluster.Replicas; i++)
            all.AddRange(Step(Make.Prepare(proposal, i)));
        for (var i = 0; i < Options.Cluster.Replicas; i++)
            all.AddRange(Step(Make.Commit(proposal, i)));
        Effects = [.. all];
    }

    /// <summary>What this step broadcast of one kind.</summary>
    public IEnumerable<T> Broadcast<T>() =>
        Effects.Where(e => e is { Kind: EffectKind.Broadcast, IsVote: false, Message: T }).Select(e => (T)e.Message);

    /// <summary>What this step sent to one peer, of one kind.</summary>
    public IEnumerable<T> Sent<T>(int to) =>
        Effects
            .Where(e => e is { Kind: EffectKind.Send, IsVote: false, Message: T } && e.To == new ReplicaId(to))
            .Select(e => (T)e.Message);

    public IEnumerable<ProtocolEvent> Events(ProtocolEventKind kind) =>
        Effects.Where(e => e.Kind == EffectKind.Report && e.Event.Kind == kind).Select(e => e.Event);

    /// <summary>Executes a first batch, at sequence number 1.</summary>
    public ReplicaUnderTest WithFirstBatch()
    {
        Execute(Make.PrePrepare(1, Make.Ping()));
        return this;
    }

    private Effect[] Take()
    {
        Effects = [.. _output.Effects];
        foreach (var effect in Effects)
        {
            if (effect.Kind == EffectKind.WakeAt)
                _wakeAt = effect.At;
        }

        Journal.AddRange(Effects.Where(e => e.Kind == EffectKind.Persist).Select(e => e.Record));
        _output.Clear();
        return Effects;
    }
}
