namespace OrleansPbft.Core;

/// <summary>
/// Answers reads without ordering them (docs/internals/requests.md#reads-without-ordering). <see cref="QuorumRead"/> is
/// the client's side.
/// </summary>
/// <remarks>
/// Reads do not depend on the view, so they continue during a view change. Each answer names the last executed batch,
/// so the client can tell that a replica is behind.
/// </remarks>
internal sealed class ReadHandler(
    ReplicaContext context,
    ReplicatedState state,
    ServiceJobTracker jobs,
    Endorser endorser
) : ReplicaComponent(context)
{
    private readonly Queue<(Read Read, SequenceNumber Prepared)> _waiting = [];
    private readonly RoundRobin<ClientId, Read> _awaitingJob = new();
    private readonly LongPolls _polls = new(context.Options.MaxPendingRequests);
    private readonly IWatchedService? _watched = state.Services.OfType<IWatchedService>().FirstOrDefault();
    private readonly Dictionary<ClientId, long> _waitingByClient = []; // in the units of RoomOf
    private long _usedRoom;
    private SequenceNumber? _lastJobAt;

    /// <summary>
    /// If reads wait although a job could start, their clients have exceeded their shares of the replica's time. No
    /// event announces the end of that wait, so the handler checks again soon.
    /// </summary>
    public override Instant NextDue =>
        _awaitingJob.Count > 0 && Replica.MayStartJob ? Now.Plus(Options.BusyRetryAfter / 5) : Instant.Never;

    /// <summary>
    /// False while the state differs from the certified state, is unusable after a storage error, or is not durable.
    /// Also false once the epoch has ended.
    /// </summary>
    /// <remarks>
    /// The next epoch may already have changed the state. It begins only after a quorum has executed this epoch's last
    /// batch. The correct members of that quorum stop answering, so a client of the old epoch cannot collect a quorum
    /// of stale answers.
    /// </remarks>
    private bool CanAnswer => CanReply && !Replica.HasEnded && !state.IsLost;

    /// <summary>Handles a READ. The answer waits until this replica has executed every batch that is prepared now.</summary>
    /// <remarks>
    /// Under load some batch is always prepared but not executed, and the client would reject an answer from the older
    /// state. All waiting reads share <see cref="ProtocolOptions.MaxPendingBytes"/>. A client gets Busy if its reads
    /// would take more bytes than are still free, so that one client cannot use the whole budget.
    /// </remarks>
    public void OnRead(Read read)
    {
        if (!CanAnswer)
            return;
        if (read.Number < 1 || read.Operations.Length > Options.MaxOperationsPerRequest)
        {
            Ignore(IgnoreReason.OutOfLimits);
            return;
        }

        if (read.WaitedFor is { } awaited)
        {
            if (Replica.IsAllowed(read.Client)) // a batch may have removed the client while the read waited
                Answer(read, awaited);
            return;
        }

        var prepared = Replica.HighestPrepared;
        if (read.IsProbe)
            Send(read, prepared, ReadStatus.Probed, results: default);
        else if (prepared <= state.LastExecuted || HasGapBelow(prepared))
            Answer(read, prepared);
        else if (TryUseRoom(read, prepared))
            _waiting.Enqueue((read, prepared));
    }

    /// <summary>
    /// Answers the long polls whose part of the state has changed, and resumes the reads whose awaited batch is
    /// executed. Thousands of reads may be due at once, so they go through the scheduler's queue for their client.
    /// </summary>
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
            if (CanAnswer && (NeedsJob(read) || !Context.Scheduler.TryRequeue(resumed)))
                OnRead(resumed);
        }

        // Reads of grains run the application's code, so a job answers them on another thread. One job goes
        // before each trial, so that a read which has waited for one batch does not wait for the next trial too.
        while (
            _awaitingJob.Count > 0
            && Context.Events.Count == 0
            && Replica.MayStartJob
            && !(_lastJobAt == state.LastExecuted && endorser.IsTrialDue)
            && PeekReads() is [_, ..] next
        )
        {
            if (next.Find(read => !CanAnswer || !Replica.IsAllowed(read.Client)) is { } dropped)
                Dequeue(dropped);
            else
                StartJob(next);
        }

        if (Replica.RunningJob is ReadJob running)
            running.DelaysBatch = Replica.HasWaitingBatch;
    }

    /// <summary>Sends the results of the reads that have run the application's code. No batch was executed meanwhile.</summary>
    /// <remarks>An abandoned read is not answered. Its client then submits the read as an ordered request.</remarks>
    /// <param name="isValid">False if the state that the job has read is wrong, or was replaced.</param>
    public void OnJobEnded(ReadJob job, bool isValid)
    {
        foreach (var (read, results, awaited) in job.Answers)
        {
            Dequeue(read);
            if (!isValid)
                continue;
            if (results is null)
            {
                var report = state.Trials.ReportOf(read.Operations, job.Problem);
                Emit(Effect.Report(ProtocolEventKind.CallAbandoned, Replica.View, default, report));
            }
            else if (CanAnswer)
            {
                SendOrKeep(read, read.WaitedFor!.Value, results, awaited);
            }
        }
    }

    private bool NeedsJob(Read read) => state.IsProgramAgreed && state.Endorsed.Includes(read.Operations[0].Span);

    /// <summary>Returns the oldest read of each of the next clients that are not throttled.</summary>
    private List<Read> PeekReads() =>
        [
            .. _awaitingJob
                .InTurns()
                .Take(_awaitingJob.Parties)
                .Where(read => !Context.Scheduler.IsThrottled(read.Client))
                .Take(ReadJob.MaxReads),
        ];

    private void StartJob(List<Read> reads)
    {
        _lastJobAt = state.LastExecuted;
        jobs.Start(new ReadJob(state.Trials.OpenSandbox(), reads));
    }

    private void Dequeue(Read read)
    {
        _awaitingJob.RemoveFirst(read.Client);
        UseRoom(read.Client, -RoomOf(read));
    }

    /// <summary>
    /// Reserves memory for a read that must wait. Answers Busy and returns false if the client has too many waiting
    /// reads.
    /// </summary>
    private bool TryUseRoom(Read read, SequenceNumber prepared)
    {
        if (_waitingByClient.GetValueOrDefault(read.Client) + RoomOf(read) <= Options.MaxPendingBytes - _usedRoom)
        {
            UseRoom(read.Client, RoomOf(read));
            return true;
        }

        Report(ProtocolEventKind.RefusedBusy, default, amount: _waiting.Count);
        Send(read, prepared, ReadStatus.Busy, RetryHint.Encode(Options.BusyRetryAfter));
        return false;
    }

    /// <summary>
    /// The bytes that a waiting read is charged. The minimum charge limits the number of waiting reads to
    /// <see cref="ProtocolOptions.MaxPendingRequests"/>.
    /// </summary>
    private int RoomOf(Read read) =>
        Math.Max(read.Envelope.Length, Options.MaxPendingBytes / Options.MaxPendingRequests);

    private void UseRoom(ClientId client, int bytes)
    {
        _usedRoom += bytes;
        if ((_waitingByClient[client] = _waitingByClient.GetValueOrDefault(client) + bytes) == 0)
            _waitingByClient.Remove(client);
    }

    /// <summary>
    /// Returns true if a slot below <paramref name="prepared"/> has no batch. A read does not wait then, because a
    /// faulty primary could block all reads by getting one batch prepared far ahead. Answering early is safe, because
    /// the client checks how old the state is.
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
        if (NeedsJob(read))
        {
            if (TryUseRoom(read, prepared))
                _awaitingJob.Add(read.Client, new(read.AfterWaitingFor(prepared)));
        }
        else if (state.Query(read, out _) is { } results)
        {
            Send(read, prepared, ReadStatus.Answered, results);
        }
    }

    /// <summary>Answers a read, or keeps it as a long poll.</summary>
    /// <param name="awaited">The parts of the state for whose change the read waits; null to answer at once.</param>
    private void SendOrKeep(Read read, SequenceNumber prepared, byte[] results, string[]? awaited)
    {
        if (awaited is null || read.Operations.Length > 1 || !_polls.TryAdd(read, awaited, results, Now))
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
