namespace OrleansPbft.Core;

/// <summary>What can happen to a <c>Replica</c>.</summary>
internal enum InputKind : byte
{
    /// <summary>Nothing; never a valid input.</summary>
    None = 0,

    /// <summary>A client's request arrived, from the client or forwarded by a peer.</summary>
    Request,

    /// <summary>A proposal arrived (from the primary, relayed by a peer, or our own leader's).</summary>
    PrePrepare,

    /// <summary>A PREPARE or COMMIT arrived.</summary>
    Vote,

    /// <summary>A CHECKPOINT arrived.</summary>
    Checkpoint,

    /// <summary>A STABLE-CHECKPOINT arrived, every CHECKPOINT in it authenticated.</summary>
    StableCheckpoint,

    /// <summary>A STATUS arrived.</summary>
    Status,

    /// <summary>A SUSPECT arrived.</summary>
    Suspect,

    /// <summary>A VIEW-CHANGE arrived.</summary>
    ViewChange,

    /// <summary>A NEW-VIEW arrived, every VIEW-CHANGE in it authenticated.</summary>
    NewView,

    /// <summary>A FETCH-BATCH arrived.</summary>
    FetchBatch,

    /// <summary>A BATCH arrived, every request in it authenticated.</summary>
    Batch,

    /// <summary>A FETCH-CHUNKS arrived.</summary>
    FetchChunks,

    /// <summary>A CHUNKS arrived.</summary>
    Chunks,

    /// <summary>A REPLY arrived: for clients only; replicas ignore it.</summary>
    Reply,

    /// <summary>A client's READ arrived.</summary>
    Read,

    /// <summary>A READ-REPLY arrived: for clients only; replicas ignore it.</summary>
    ReadReply,

    /// <summary>Time passed: the instant asked for by <see cref="EffectKind.WakeAt"/> has come.</summary>
    Tick,

    /// <summary>
    /// The journal now keeps the state at n. A crash can no longer lose it, nor what is executed after it.
    /// </summary>
    StateSaved,

    /// <summary>
    /// The host's wall clock was set, or has drifted from the host's steady clock, which steps are told.
    /// </summary>
    WallClock,

    /// <summary>The host is about to stop in good order.</summary>
    Resign,

    /// <summary>The host lost its connection to a peer, and nobody listens at that peer's address now.</summary>
    Gone,

    /// <summary>A HEALTH arrived: for the host only.</summary>
    Health,
}

/// <summary>One input of a step. The host has authenticated it, so the sender it names is proven.</summary>
internal readonly struct Input
{
    private readonly Vote _vote;
    private readonly object? _subject;
    private readonly long _number;

    private Input(InputKind kind, object? subject, long number = 0)
    {
        Kind = kind;
        _subject = subject;
        _number = number;
    }

    private Input(in Vote vote)
    {
        Kind = InputKind.Vote;
        _vote = vote;
    }

    /// <summary>What happened.</summary>
    public InputKind Kind { get; }

    /// <summary>The replica that sent it; null unless it is a vote or another message between replicas.</summary>
    public ReplicaId? Sender => Kind == InputKind.Vote ? _vote.Sender : (_subject as IPeerMessage)?.Sender;

    /// <summary>Time passed.</summary>
    public static Input Tick => new(InputKind.Tick, null);

    /// <summary>The host is about to stop in good order.</summary>
    public static Input Resign => new(InputKind.Resign, null);

    /// <summary>Who is gone; only of kind <see cref="InputKind.Gone"/>.</summary>
    public ReplicaId Peer => new((int)_number);

    /// <summary>n; only of kind <see cref="InputKind.StateSaved"/>.</summary>
    public SequenceNumber Saved => new(_number);

    /// <summary>What the wall clock shows; only of kind <see cref="InputKind.WallClock"/>.</summary>
    public Instant WallTime => new(_number);

    /// <summary>The request; only of kind <see cref="InputKind.Request"/>.</summary>
    public Request Request => (Request)_subject!;

    /// <summary>The replica that passed the request on; null if its client sent it.</summary>
    public ReplicaId? ForwardedBy => Kind == InputKind.Request && _number > 0 ? new((int)_number - 1) : null;

    /// <summary>The proposal; only of kind <see cref="InputKind.PrePrepare"/>.</summary>
    public PrePrepare PrePrepare => (PrePrepare)_subject!;

    /// <summary>The vote; only of kind <see cref="InputKind.Vote"/>.</summary>
    public Vote Vote => _vote;

    /// <summary>The checkpoint; only of kind <see cref="InputKind.Checkpoint"/>.</summary>
    public Checkpoint Checkpoint => (Checkpoint)_subject!;

    /// <summary>The certificate; only of kind <see cref="InputKind.StableCheckpoint"/>.</summary>
    public StableCheckpoint StableCheckpoint => (StableCheckpoint)_subject!;

    /// <summary>The status; only of kind <see cref="InputKind.Status"/>.</summary>
    public Status Status => (Status)_subject!;

    /// <summary>The peer's health; only of kind <see cref="InputKind.Health"/>.</summary>
    public HealthMessage Health => (HealthMessage)_subject!;

    /// <summary>The suspicion; only of kind <see cref="InputKind.Suspect"/>.</summary>
    public Suspect Suspect => (Suspect)_subject!;

    /// <summary>The view change; only of kind <see cref="InputKind.ViewChange"/>.</summary>
    public ViewChange ViewChange => (ViewChange)_subject!;

    /// <summary>The new view; only of kind <see cref="InputKind.NewView"/>.</summary>
    public NewView NewView => (NewView)_subject!;

    /// <summary>The FETCH-BATCH; only of kind <see cref="InputKind.FetchBatch"/>.</summary>
    public FetchBatch FetchBatch => (FetchBatch)_subject!;

    /// <summary>The batch and its sender; only of kind <see cref="InputKind.Batch"/>.</summary>
    public FetchedBatch Batch => (FetchedBatch)_subject!;

    /// <summary>The FETCH-CHUNKS; only of kind <see cref="InputKind.FetchChunks"/>.</summary>
    public FetchChunks FetchChunks => (FetchChunks)_subject!;

    /// <summary>The chunks; only of kind <see cref="InputKind.Chunks"/>.</summary>
    public Chunks Chunks => (Chunks)_subject!;

    /// <summary>The reply; only of kind <see cref="InputKind.Reply"/>.</summary>
    public Reply Reply => (Reply)_subject!;

    /// <summary>The read; only of kind <see cref="InputKind.Read"/>.</summary>
    public Read Read => (Read)_subject!;

    /// <summary>The reply to a read; only of kind <see cref="InputKind.ReadReply"/>.</summary>
    public ReadReply ReadReply => (ReadReply)_subject!;

    /// <summary>The journal now keeps the state at <paramref name="sequence"/>, or a later one.</summary>
    public static Input StateSaved(SequenceNumber sequence) => new(InputKind.StateSaved, null, sequence.Value);

    /// <summary>The wall clock shows <paramref name="time"/> now.</summary>
    public static Input WallClock(Instant time) => new(InputKind.WallClock, null, time.Microseconds);

    /// <summary>The process of <paramref name="peer"/> is gone.</summary>
    public static Input Gone(ReplicaId peer) => new(InputKind.Gone, null, peer.Index);

    /// <summary>A client's request.</summary>
    /// <param name="request">The request.</param>
    /// <param name="forwardedBy">The replica that passed it on; null if its client sent it.</param>
    public static Input Of(Request request, ReplicaId? forwardedBy = null) =>
        new(InputKind.Request, request, 1 + (forwardedBy?.Index ?? -1));

    /// <summary>A proposal.</summary>
    public static Input Of(PrePrepare proposal) => new(InputKind.PrePrepare, proposal);

    /// <summary>A vote.</summary>
    public static Input Of(in Vote vote) => new(vote);

    /// <summary>A checkpoint.</summary>
    public static Input Of(Checkpoint checkpoint) => new(InputKind.Checkpoint, checkpoint);

    /// <summary>A certificate.</summary>
    public static Input Of(StableCheckpoint stable) => new(InputKind.StableCheckpoint, stable);

    /// <summary>A status.</summary>
    public static Input Of(Status status) => new(InputKind.Status, status);

    /// <summary>A peer's health.</summary>
    public static Input Of(HealthMessage health) => new(InputKind.Health, health);

    /// <summary>A suspicion.</summary>
    public static Input Of(Suspect suspect) => new(InputKind.Suspect, suspect);

    /// <summary>A view change.</summary>
    public static Input Of(ViewChange viewChange) => new(InputKind.ViewChange, viewChange);

    /// <summary>A new view.</summary>
    public static Input Of(NewView newView) => new(InputKind.NewView, newView);

    /// <summary>A FETCH-BATCH.</summary>
    public static Input Of(FetchBatch fetch) => new(InputKind.FetchBatch, fetch);

    /// <summary>A BATCH.</summary>
    public static Input Of(FetchedBatch batch) => new(InputKind.Batch, batch);

    /// <summary>A FETCH-CHUNKS.</summary>
    public static Input Of(FetchChunks fetch) => new(InputKind.FetchChunks, fetch);

    /// <summary>Chunks.</summary>
    public static Input Of(Chunks chunks) => new(InputKind.Chunks, chunks);

    /// <summary>A reply.</summary>
    public static Input Of(Reply reply) => new(InputKind.Reply, reply);

    /// <summary>A client's read.</summary>
    public static Input Of(Read read) => new(InputKind.Read, read);

    /// <summary>A reply to a read.</summary>
    public static Input Of(ReadReply reply) => new(InputKind.ReadReply, reply);

    /// <inheritdoc/>
    public override string ToString() =>
        Kind switch
        {
            InputKind.Vote => _vote.ToString(),
            InputKind.Tick => "TICK",
            InputKind.Resign => "RESIGN",
            InputKind.Gone => $"GONE {Peer}",
            InputKind.StateSaved => $"STATE-SAVED {Saved}",
            InputKind.WallClock => $"WALL-CLOCK {_number}",
            _ => _subject?.ToString() ?? "",
        };
}
