namespace OrleansPbft.Core;

/// <summary>
/// The kinds of input that a <c>Replica</c> receives from its host. A message has the number of its
/// <see cref="MessageKind"/>.
/// </summary>
internal enum InputKind : byte
{
    /// <summary>Nothing; never a valid input.</summary>
    None = 0,

    /// <summary>A client's request arrived, from the client or forwarded by a peer.</summary>
    Request = MessageKind.Request,
    Read = MessageKind.Read,

    /// <summary>
    /// A PRE-PREPARE arrived: from the primary, forwarded by a peer, or from this replica's own <see cref="Leader"/>.
    /// </summary>
    PrePrepare = MessageKind.PrePrepare,
    Checkpoint = MessageKind.Checkpoint,

    /// <summary>A STABLE-CHECKPOINT arrived, every CHECKPOINT in it authenticated.</summary>
    StableCheckpoint = MessageKind.StableCheckpoint,
    Status = MessageKind.Status,
    Suspect = MessageKind.Suspect,
    ViewChange = MessageKind.ViewChange,

    /// <summary>A NEW-VIEW arrived, every VIEW-CHANGE in it authenticated.</summary>
    NewView = MessageKind.NewView,
    FetchBatch = MessageKind.FetchBatch,

    /// <summary>
    /// A BATCH arrived. Its requests are not authenticated, so the replica takes the batch only if f + 1 replicas have
    /// named its digest.
    /// </summary>
    Batch = MessageKind.Batch,
    FetchChunks = MessageKind.FetchChunks,
    Chunks = MessageKind.Chunks,

    /// <summary>A DRAFT arrived from the primary or from our own leader. All its requests are authenticated.</summary>
    Draft = MessageKind.Draft,
    Endorsement = MessageKind.Endorsement,
    FetchOutcomes = MessageKind.FetchOutcomes,
    Outcomes = MessageKind.Outcomes,
    NullRequest = MessageKind.NullRequest,

    /// <summary>A HEALTH arrived: for the host only.</summary>
    Health = MessageKind.Health,

    /// <summary>A POSITION arrived: for the host only.</summary>
    Position = MessageKind.Position,

    /// <summary>A REPLY arrived: for clients only; replicas ignore it.</summary>
    Reply = MessageKind.Reply,

    /// <summary>A READ-REPLY arrived: for clients only; replicas ignore it.</summary>
    ReadReply = MessageKind.ReadReply,

    /// <summary>A PREPARE or a COMMIT arrived. The numbers from here on are those of no message.</summary>
    Vote = 64,

    /// <summary>Time passed: the instant asked for by <see cref="EffectKind.WakeAt"/> has come.</summary>
    Tick,

    /// <summary>
    /// The journal has saved the state at <see cref="Input.Saved"/>. From now on, recovery can rebuild that state and
    /// the states that follow it.
    /// </summary>
    StateSaved,

    /// <summary>The host's wall clock was set, or has drifted from the monotonic clock that the host passes to each step.</summary>
    WallClock,

    /// <summary>The host asks the replica to step down as primary, for example before a graceful shutdown.</summary>
    Resign,

    /// <summary>The host lost its connection to a peer, and nobody listens at that peer's address now.</summary>
    Gone,

    /// <summary>
    /// The host has replaced the replica's <see cref="Leader"/>, for example after a grain deactivation. The new
    /// instance has an empty queue, and does not know the next sequence number.
    /// </summary>
    LeaderReplaced,

    /// <summary>
    /// The host needs a checkpoint that covers <see cref="Input.Covered"/>, for a backup file. Only a local cluster's
    /// host asks in this way, because it can ask every replica, and has no configuration service to order the request.
    /// </summary>
    CheckpointRequested,
}

/// <summary>
/// One input of a step. The host has authenticated its sender. A property that is named after a kind is valid only for
/// that kind.
/// </summary>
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

    public InputKind Kind { get; }

    /// <summary>The replica that sent it; null unless it is a vote or another message between replicas.</summary>
    public ReplicaId? Sender => Kind == InputKind.Vote ? _vote.Sender : PeerMessage?.Sender;

    public static Input Tick => new(InputKind.Tick, null);

    public static Input Resign => ResignFor(SuspicionCause.PrimaryResigned);

    /// <summary>Why the primary resigns. Valid only for <see cref="InputKind.Resign"/>.</summary>
    public SuspicionCause Cause => (SuspicionCause)_number;

    /// <summary>The peer that refuses connections. Valid only for <see cref="InputKind.Gone"/>.</summary>
    public ReplicaId Peer => new((int)_number);

    /// <summary>The sequence number of the saved state. Valid only for <see cref="InputKind.StateSaved"/>.</summary>
    public SequenceNumber Saved => new(_number);

    /// <summary>Valid only for <see cref="InputKind.CheckpointRequested"/>.</summary>
    public SequenceNumber Covered => new(_number);

    /// <summary>The wall-clock time; valid only for <see cref="InputKind.WallClock"/>.</summary>
    public Instant WallTime => new(_number);

    public Request Request => (Request)_subject!;

    /// <summary>The message, unless this is a vote or does not come from a peer.</summary>
    public IPeerMessage? PeerMessage => _subject as IPeerMessage;

    /// <summary>The replica that passed the request on; null if its client sent it.</summary>
    public ReplicaId? ForwardedBy => Kind == InputKind.Request && _number > 0 ? new((int)_number - 1) : null;

    public PrePrepare PrePrepare => (PrePrepare)_subject!;

    public Vote Vote => _vote;

    public Checkpoint Checkpoint => (Checkpoint)_subject!;

    public StableCheckpoint StableCheckpoint => (StableCheckpoint)_subject!;

    public Status Status => (Status)_subject!;

    public HealthMessage Health => (HealthMessage)_subject!;

    public PositionMessage Position => (PositionMessage)_subject!;

    public Suspect Suspect => (Suspect)_subject!;

    public ViewChange ViewChange => (ViewChange)_subject!;

    public NewView NewView => (NewView)_subject!;

    public FetchBatch FetchBatch => (FetchBatch)_subject!;

    public FetchedBatch Batch => (FetchedBatch)_subject!;

    public FetchChunks FetchChunks => (FetchChunks)_subject!;

    public Chunks Chunks => (Chunks)_subject!;

    public Draft Draft => (Draft)_subject!;

    public Endorsement Endorsement => (Endorsement)_subject!;

    public FetchOutcomes FetchOutcomes => (FetchOutcomes)_subject!;

    public FetchedOutcomes Outcomes => (FetchedOutcomes)_subject!;

    public NullRequest NullRequest => (NullRequest)_subject!;

    public Reply Reply => (Reply)_subject!;

    public Read Read => (Read)_subject!;

    public ReadReply ReadReply => (ReadReply)_subject!;

    /// <summary>The journal now keeps the state at <paramref name="sequence"/>, or a later one.</summary>
    public static Input StateSaved(SequenceNumber sequence) => new(InputKind.StateSaved, null, sequence.Value);

    public static Input WallClock(Instant time) => new(InputKind.WallClock, null, time.Microseconds);

    public static Input CheckpointRequested(SequenceNumber covered) =>
        new(InputKind.CheckpointRequested, null, covered.Value);

    public static Input ResignFor(SuspicionCause cause) => new(InputKind.Resign, null, (long)cause);

    public static Input Gone(ReplicaId peer) => new(InputKind.Gone, null, peer.Index);

    public static Input LeaderReplaced => new(InputKind.LeaderReplaced, null);

    /// <param name="forwardedBy">The replica that forwarded the request; null if the client sent it directly.</param>
    public static Input Of(Request request, ReplicaId? forwardedBy = null) =>
        new(InputKind.Request, request, 1 + (forwardedBy?.Index ?? -1));

    public static Input Of(IPeerMessage message) => new((InputKind)message.Kind, message);

    public static Input Of(in Vote vote) => new(vote);

    public static Input Of(Reply reply) => new(InputKind.Reply, reply);

    public static Input Of(Read read) => new(InputKind.Read, read);

    public static Input Of(ReadReply reply) => new(InputKind.ReadReply, reply);

    public override string ToString() =>
        Kind switch
        {
            InputKind.Vote => _vote.ToString(),
            InputKind.Tick => "TICK",
            InputKind.Resign => "RESIGN",
            InputKind.LeaderReplaced => "LEADER-REPLACED",
            InputKind.Gone => $"GONE {Peer}",
            InputKind.StateSaved => $"STATE-SAVED {Saved}",
            InputKind.WallClock => $"WALL-CLOCK {_number}",
            _ => _subject?.ToString() ?? "",
        };
}
