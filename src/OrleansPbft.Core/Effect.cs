namespace OrleansPbft.Core;

/// <summary>The actions that a <see cref="Replica"/> or its <see cref="Leader"/> can ask of its host.</summary>
internal enum EffectKind : byte
{
    /// <summary>No effect. An effect buffer never contains this kind.</summary>
    None = 0,

    /// <summary>
    /// Make <see cref="Effect.Record"/> durable before performing any later <see cref="Broadcast"/>,
    /// <see cref="Send"/>, <see cref="Reply"/>, <see cref="AnswerRead"/> or <see cref="Report"/>. The last three need
    /// not wait for a <see cref="JournalRecordKind.Committed"/> record: a quorum has its votes for the batch on disk,
    /// so no other batch can take that sequence number even if a crash loses the record.
    /// </summary>
    Persist,

    /// <summary>
    /// Authenticate the vote or message and send it to all other replicas. A PRE-PREPARE comes from the <c>Leader</c>,
    /// so it also goes to this replica's own <c>Replica</c>.
    /// </summary>
    Broadcast,

    /// <summary>Authenticate the vote or message and send it to <see cref="Effect.To"/>.</summary>
    Send,

    /// <summary>Send <see cref="Effect.Envelope"/> to <see cref="Effect.To"/> unchanged: somebody else authenticated it.</summary>
    Relay,

    /// <summary>Authenticate <see cref="Effect.ReplyMessage"/> and send it to its client.</summary>
    Reply,

    /// <summary>Authenticate <see cref="Effect.ReadReplyMessage"/> and send it to its client.</summary>
    AnswerRead,

    /// <summary>Hand <see cref="Effect.Request"/> to this replica's own <c>Leader</c>.</summary>
    Order,

    /// <summary>Give <see cref="Effect.LeaderUpdate"/> to this replica's own <c>Leader</c>.</summary>
    InformLeader,

    /// <summary>
    /// Pass <see cref="Input.Tick"/> to the state machine at <see cref="Effect.At"/> or soon after. This replaces any
    /// earlier wake-up request.
    /// </summary>
    WakeAt,

    /// <summary>Log, count and show <see cref="Effect.Evidence"/>: a replica is faulty.</summary>
    Accuse,

    /// <summary>Pass <see cref="Effect.Event"/> to logs, traces and metrics. Nothing in the protocol depends on it.</summary>
    Report,
}

/// <summary>
/// One action that a state machine asks its host to perform, such as sending a message. It is a struct, so filling an
/// <see cref="EffectBuffer"/> allocates no object for each effect.
/// </summary>
internal readonly struct Effect
{
    private readonly object? _subject;
    private readonly Vote _vote;
    private readonly long _number;
    private readonly byte _detail;

    private Effect(
        EffectKind kind,
        object? subject = null,
        in Vote vote = default,
        ReplicaId to = default,
        long number = 0,
        byte detail = 0
    )
    {
        Kind = kind;
        _subject = subject;
        _vote = vote;
        To = to;
        _number = number;
        _detail = detail;
    }

    public EffectKind Kind { get; }

    /// <summary>The destination of <see cref="EffectKind.Send"/> and <see cref="EffectKind.Relay"/>.</summary>
    public ReplicaId To { get; }

    /// <summary>True if the effect sends a PREPARE or COMMIT (<see cref="Vote"/>), and false for any other message.</summary>
    public bool IsVote => _subject is null && _vote.Phase != 0;

    /// <summary>The vote that is broadcast or sent, if <see cref="IsVote"/>.</summary>
    public Vote Vote => _vote;

    /// <summary>The message that is broadcast or sent, unless <see cref="IsVote"/>.</summary>
    public IPeerMessage Message => (IPeerMessage)_subject!;

    /// <summary>
    /// Returns the outgoing message as the <see cref="Input"/> that its receiver would get, for code that observes the
    /// traffic.
    /// </summary>
    public Input AsInput() =>
        IsVote ? Input.Of(_vote)
        : _subject is Request request ? Input.Of(request)
        : Input.Of(Message);

    /// <summary>The authenticated bytes to pass on unchanged, of a <see cref="EffectKind.Relay"/>.</summary>
    public ReadOnlyMemory<byte> Envelope => Request?.Envelope ?? Message.Envelope;

    /// <summary>The request that is ordered or forwarded, or null.</summary>
    public Request? Request => _subject as Request;

    public Reply ReplyMessage => (Reply)_subject!;

    public ReadReply ReadReplyMessage => (ReadReply)_subject!;

    public LeaderUpdate LeaderUpdate => (LeaderUpdate)_subject!;

    public JournalRecord Record => new((JournalRecordKind)_detail, _vote.View, _vote.Sequence, _vote.Digest, _subject);

    public Instant At => new(_number);

    public Evidence Evidence => (Evidence)_subject!;

    public ProtocolEvent Event =>
        new(
            (ProtocolEventKind)_detail,
            _vote.View,
            _vote.Sequence,
            _vote.Digest,
            To,
            _number,
            _subject as Batch,
            _subject as string ?? (_subject as CallReport)?.ToString(),
            _subject as CallReport
        );

    internal static Effect Persist(
        JournalRecordKind kind,
        View view,
        SequenceNumber sequence,
        Digest digest,
        object? subject = null
    ) => new(EffectKind.Persist, subject, new Vote(0, view, sequence, digest, default), detail: (byte)kind);

    internal static Effect Broadcast(in Vote vote) => new(EffectKind.Broadcast, vote: vote);

    internal static Effect Broadcast(IPeerMessage message) => new(EffectKind.Broadcast, message);

    internal static Effect Send(ReplicaId to, in Vote vote) => new(EffectKind.Send, vote: vote, to: to);

    internal static Effect Send(ReplicaId to, IPeerMessage message) => new(EffectKind.Send, message, to: to);

    internal static Effect Relay(ReplicaId to, IPeerMessage message) => new(EffectKind.Relay, message, to: to);

    internal static Effect Relay(ReplicaId to, Request request) => new(EffectKind.Relay, request, to: to);

    internal static Effect Answer(Reply reply) => new(EffectKind.Reply, reply);

    internal static Effect AnswerRead(ReadReply reply) => new(EffectKind.AnswerRead, reply);

    internal static Effect Order(Request request) => new(EffectKind.Order, request);

    internal static Effect InformLeader(LeaderUpdate update) => new(EffectKind.InformLeader, update);

    internal static Effect WakeAt(Instant at) => new(EffectKind.WakeAt, number: at.Microseconds);

    internal static Effect Accuse(Evidence evidence) => new(EffectKind.Accuse, evidence);

    internal static Effect Report(
        ProtocolEventKind kind,
        View view,
        SequenceNumber sequence,
        Digest digest = default,
        ReplicaId about = default,
        long amount = 0,
        Batch? batch = null
    ) => new(EffectKind.Report, batch, new Vote(0, view, sequence, digest, default), about, amount, (byte)kind);

    internal static Effect Report(
        ProtocolEventKind kind,
        View view,
        SequenceNumber sequence,
        string detail,
        long amount = 0
    ) => new(EffectKind.Report, detail, new Vote(0, view, sequence, default, default), default, amount, (byte)kind);

    internal static Effect Report(ProtocolEventKind kind, View view, SequenceNumber sequence, CallReport call) =>
        new(EffectKind.Report, call, new Vote(0, view, sequence, default, default), default, 0, (byte)kind);

    public override string ToString() =>
        Kind switch
        {
            EffectKind.Persist => $"Persist {Record.Kind} {_vote.View} {_vote.Sequence} d:{_vote.Digest}",
            EffectKind.Broadcast => $"Broadcast {(IsVote ? _vote.ToString() : _subject)}",
            EffectKind.Send or EffectKind.Relay => $"{Kind} to {To} {(IsVote ? _vote.ToString() : _subject)}",
            EffectKind.WakeAt => $"WakeAt {_number}",
            EffectKind.Report => $"Report {Event.Kind} {_vote.View} {_vote.Sequence}",
            _ => $"{Kind} {_subject}",
        };
}
