namespace OrleansPbft.Core;

/// <summary>Answers reads without ordering them (ADR 0009). <see cref="QuorumRead"/> is the client's side.</summary>
/// <remarks>
/// The view does not matter, so reads go on during a view change. A replica that is behind says how far it is.
/// </remarks>
internal sealed class ReadHandler(ReplicaContext context, ReplicatedState state) : ReplicaComponent(context)
{
    private readonly Queue<(Read Read, SequenceNumber Prepared)> _waiting = [];
    private readonly LongPolls _polls = new(context.Options.MaxPendingRequests);
    private readonly IWatchedService? _watched = state.Services.OfType<IWatchedService>().FirstOrDefault();
    private readonly Dictionary<ClientId, long> _waitingByClient = []; // in the units of RoomOf
    private long _usedRoom;

    /// <summary>
    /// False once the epoch has ended, because the next one may have changed the state. Every quorum of readers then
    /// has a correct replica that is silent.
    /// </summary>
    private bool CanAnswer => CanReply && !Replica.HasEnded && !state.IsLost;

    /// <summary>Handles a READ. It waits until everything is executed that is prepared now.</summary>
    /// <remarks>Under load something always is, and a client would not accept an answer from before that. A client
    /// may have as much waiting as there is room left, and gets Busy beyond that.</remarks>
    public void OnRead(Read read)
    {
        if (!CanAnswer)
            return;
        if (read.Number < 1 || read.Operations.IsEmpty || read.Operations.Length > Options.MaxOperationsPerRequest)
        {
            Ignore(IgnoreReason.OutOfLimits);
            return;
        }

        if (read.WaitedFor is { } awaited)
        {
            if (Replica.IsAllowed(read.Client)) // the batches for which it has waited may have removed its client
                Answer(read, awaited);
            return;
        }

        var prepared = Replica.HighestPrepared;
        if (prepared <= state.LastExecuted || HasGapBelow(prepared))
        {
            Answer(read, prepared);
        }
        else if (_waitingByClient.GetValueOrDefault(read.Client) + RoomOf(read) <= Options.MaxPendingBytes - _usedRoom)
        {
            _waiting.Enqueue((read, prepared));
            UseRoom(read.Client, RoomOf(read));
        }
        else
        {
            Report(ProtocolEventKind.RefusedBusy, default, amount: _waiting.Count);
            Send(read, prepared, ReadStatus.Busy, RetryHint.Encode(Options.BusyRetryAfter));
        }
    }

    /// <summary>Resumes the reads whose state is reached. Thousands may be due at once, so each waits for its client's turn.</summary>
    public override void Poll()
    {
        if (_watched is not null && CanAnswer)
        {
            foreach (var poll in _polls.Take(_watched.TakeChanged()))
                Send(poll.Read, Replica.HighestPrepared, ReadStatus.Answered, poll.Results);
        }

        while (_waiting.TryPeek(out var waiting) && (!CanAnswer || waiting.Prepared <= state.LastExecuted))
        {
            var (read, prepared) = _waiting.Dequeue();
            UseRoom(read.Client, -RoomOf(read));
            var resumed = read.AfterWaitingFor(prepared);
            if (CanAnswer && !Context.Scheduler.TryRequeue(resumed))
                OnRead(resumed);
        }
    }

    /// <summary>The bytes of a read, but so many that at most <see cref="ProtocolOptions.MaxPendingRequests"/> fit.</summary>
    private int RoomOf(Read read) =>
        Math.Max(read.Envelope.Length, Options.MaxPendingBytes / Options.MaxPendingRequests);

    private void UseRoom(ClientId client, int bytes)
    {
        _usedRoom += bytes;
        if ((_waitingByClient[client] = _waitingByClient.GetValueOrDefault(client) + bytes) == 0)
            _waitingByClient.Remove(client);
    }

    /// <summary>
    /// Returns true when a proposal is missing. A faulty primary can have one batch prepared far ahead.
    /// </summary>
    private bool HasGapBelow(SequenceNumber prepared)
    {
        for (var n = state.LastExecuted.Next; n < prepared; n = n.Next)
        {
            if (Replica.FindSlot(n) is null or { Proposal: null, Committed: null })
                return true;
        }

        return false;
    }

    private void Answer(Read read, SequenceNumber prepared)
    {
        Invariant.Require(CanAnswer, "a read is answered only from a right and durable state");
        var results = state.Query(read, out _);
        var awaited = _watched?.TakeAwaited();
        if (
            results is not null
            && (awaited is null || read.Operations.Length > 1 || !_polls.TryAdd(read, awaited, results, Now))
        )
            Send(read, prepared, ReadStatus.Answered, results);
    }

    private void Send(Read read, SequenceNumber prepared, ReadStatus status, ReadOnlyMemory<byte> results) =>
        Emit(
            Effect.AnswerRead(
                new(LastActiveView, read.Client, read.Number, state.LastExecuted, prepared, status, results, Self)
                {
                    KeyGeneration = read.KeyGeneration,
                }
            )
        );
}
