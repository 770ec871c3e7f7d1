namespace OrleansPbft.Node;

/// <summary>
/// The event loop of a <see cref="Replica"/>. An <em>iteration</em> verifies the envelopes that have arrived, and steps
/// the replica with each message. At the primary, it then makes one <see cref="LeaderRound"/>. Finally it makes all
/// journal records durable with one flush, and only then sends.
/// </summary>
/// <remarks>
/// The loop has no thread. After <see cref="LoopResources.Wake"/> and at <see cref="WakeAt"/>, its owner calls
/// <see cref="StepReplica"/>, <see cref="Accept"/>, <see cref="Append"/> and <see cref="Flush"/>, in this order. Those
/// members and <see cref="Stop"/> are only for the owner. All others are thread-safe, and never wait for the disk.
/// </remarks>
internal sealed class ReplicaLoop
{
    /// <summary>
    /// How far the wall clock may drift from the steady (monotonic) clock before the replica is given the wall time
    /// again.
    /// </summary>
    private const long WallClockSlackMicroseconds = 10_000;

    private readonly Replica _replica;
    private readonly LoopContext _context;
    private readonly HostClock _clock;
    private readonly ILoopObserver _observer;
    private readonly JournaledEffects _output;
    private readonly JournaledEffects.Performer _perform;
    private readonly EffectSender _sender;
    private readonly LoopScheduler _scheduler;
    private readonly ClientWatcher _clients;
    private readonly ConcurrentQueue<Input> _ofHost = new();
    private readonly List<Input> _inputs = []; // of one envelope
    private readonly List<(IncomingEnvelope Envelope, Account Payer)> _signedRequests = []; // of this iteration, to be verified together
    private volatile string? _halted;
    private volatile string? _diskFullReason;
    private volatile bool _needsFlush;
    private volatile EpochEnd? _end;
    private bool _hasMore = true; // the last iteration has left work, or no iteration has run yet
    private bool _hasStepped; // in this iteration
    private long? _wallAhead; // wall clock minus steady clock, in µs, as last told to the replica; null at first
    private Instant _flushBegan;
    private Instant _retryFlushAt;
    private Instant _replicaWakeAt = Instant.Never;
    private Instant _observerWakeAt = Instant.Never;

    public ReplicaLoop(Replica replica, LoopContext context)
    {
        _replica = replica;
        _context = context;
        _clock = context.Clock;
        _observer = context.Observer;
        _output = new(context.Journal);
        _perform = Perform;
        _sender = new(context);
        Leader = new(replica, context);
        Shares = new(context.Options.Cluster, context.Clock, replica.OrganisationOf);
        _clients = new(replica, Shares.Clients);
        Inbox = new(context.Replica, context.Options, context.Verifier.Limits, Shares);
        _scheduler = new(context, Inbox, Shares);
        context.Journal.OnStateSaved = saved => Post(Input.StateSaved(saved));
    }

    /// <summary>How long to wait before a full disk is retried.</summary>
    public static TimeSpan RetryFullDiskAfter { get; } = TimeSpan.FromSeconds(1);

    public LeaderSupervisor Leader { get; }

    public Inbox Inbox { get; }

    public TimeShares Shares { get; }

    /// <summary>Held while the replica is stepped. Whoever else reads the replica must hold it too.</summary>
    public Lock Stepping { get; } = new();

    /// <summary>Why the replica has halted permanently; null while it is running.</summary>
    public string? Halted => _halted;

    /// <summary>The journal's error message while the disk is full; otherwise null. Nothing is sent while the disk is full.</summary>
    public string? DiskFullReason => _diskFullReason;

    /// <summary>True while the records of an iteration are not durable, and its messages wait.</summary>
    public bool NeedsFlush => _needsFlush && _halted is null;

    /// <summary>How long the flush under way has lasted; zero if there is none.</summary>
    public TimeSpan FlushWait => NeedsFlush ? _clock.Now.Since(_flushBegan) : TimeSpan.Zero;

    /// <inheritdoc cref="EffectSender.Waiting"/>
    public int WaitingReplies => _sender.Waiting;

    /// <summary>
    /// The stable checkpoint with which this replica's epoch has ended; null until the journal records that produce the
    /// checkpoint are durable.
    /// </summary>
    /// <remarks>
    /// The replica itself knows the checkpoint before the flush. But the next epoch starts from this state, so
    /// publishing the checkpoint that early could start an epoch whose state a crash then loses.
    /// </remarks>
    public EpochEnd? End => _end;

    /// <summary>When the next iteration is due, even if nothing arrives.</summary>
    public Instant WakeAt =>
        NeedsFlush ? _retryFlushAt
        : _halted is not null || IsPaused ? Instant.Never
        : _hasMore || _sender.Waiting > 0 ? _clock.Now
        : NextTimer;

    private Instant NextTimer => Instant.Min(Inbox.ThrottledUntil, Instant.Min(TickAt, Leader.WakeAt));

    private Instant TickAt => Instant.Min(_replicaWakeAt, _observerWakeAt);

    /// <summary>An injected crash: the loop stands still like a stopped process, and continues where it stopped.</summary>
    private bool IsPaused => _context.Faults?.Current is { IsPaused: true };

    /// <summary>Queues an envelope in the inbox. An envelope that cannot be queued is dropped, and reported to the observer.</summary>
    public void Deliver(in IncomingEnvelope envelope)
    {
        var isThrottled = false;
        var dropped =
            _halted is not null ? DropReason.Halted
            : _context.Faults?.Current?.Receives(envelope) == false ? DropReason.Crashed
            : Inbox.TryAdd(envelope, out isThrottled);
        if (dropped is { } reason)
            _observer.OnDropped(reason);
        else if (!isThrottled)
            _context.Wake();
    }

    /// <summary>Drops all waiting envelopes of a peer.</summary>
    public void Forget(ReplicaId peer)
    {
        for (var dropped = Inbox.Forget(peer); dropped > 0; dropped--)
            _observer.OnDropped(DropReason.Forgotten);
    }

    /// <summary>Queues an input from the replica's own host. Injected faults never drop such inputs.</summary>
    public void Post(in Input input)
    {
        if (_halted is not null)
            return;
        _ofHost.Enqueue(input);
        _context.Wake();
    }

    /// <summary>Begins an iteration: steps the replica with what has arrived, and with the time-outs that are due.</summary>
    /// <returns>A round for the leader, whose answer goes to <see cref="Accept"/>; null if the leader has no work.</returns>
    public LeaderRound? StepReplica()
    {
        _hasStepped = false;
        if (_halted is not null || _needsFlush || IsPaused || !_sender.HasRoom)
            return null;
        try
        {
            _hasStepped = TryStepInputs();
            return _hasStepped ? GatherLeaderRound() : null;
        }
        catch (Exception failure)
        {
            Halt(failure); // after a failed step, this replica is no longer correct
            return null;
        }
    }

    /// <summary>Adds the leader's effects to the iteration, if the replica accepts their proposals.</summary>
    /// <param name="answer">Null if the leader has failed. The replica then appoints a new leader.</param>
    /// <remarks>
    /// The replica has taken no input since the round, so it is still in the round's view. The leader's records follow
    /// the replica's in one journal, so no proposal leaves before the record of its view is durable.
    /// </remarks>
    public void Accept(LeaderAnswer? answer)
    {
        try
        {
            lock (Stepping)
            {
                var effects = Leader.Accept(answer);
                foreach (ref readonly var effect in effects)
                    _output.Buffer.Add(effect);
                if (!effects.IsEmpty)
                    _observer.OnStepped(_clock.Now, default, effects);
            }
        }
        catch (Exception failure)
        {
            Halt(failure);
        }
    }

    /// <summary>Appends the iteration's records to the journal. If nothing needs a flush, it sends at once.</summary>
    /// <returns>
    /// True if the caller must call <see cref="Flush"/> next. No message of the iteration has been sent in that case.
    /// </returns>
    public bool Append()
    {
        if (_halted is not null)
            return false;
        if (_needsFlush)
            return _clock.Now >= _retryFlushAt;
        if (!_hasStepped && (IsPaused || _sender.Waiting == 0))
            return false;
        try
        {
            // No message may be sent before the records that it relies on are durable. A replica that forgot a vote in
            // a crash could cast a conflicting vote after its restart.
            var needsFlush = _output.Append();
            if (_hasStepped)
                _scheduler.SwitchTo(default);
            if (needsFlush)
            {
                _retryFlushAt = _flushBegan = _clock.Now;
                return _needsFlush = true;
            }

            Send();
        }
        catch (Exception failure)
        {
            Halt(failure); // a signature or the disk failed
        }

        return false;
    }

    /// <summary>Runs an iteration up to its flush, with a leader on the calling thread. A leader that throws halts the replica.</summary>
    /// <inheritdoc cref="Append" path="/returns"/>
    public bool Step(LeaderCall leader)
    {
        try
        {
            if (StepReplica() is { } round)
                Accept(leader(round));
        }
        catch (Exception failure)
        {
            Halt(failure);
        }

        return Append();
    }

    /// <summary>
    /// Makes the iteration's records durable, and sends its messages. If the disk is full, a later <see cref="Append"/>
    /// asks for the flush again.
    /// </summary>
    public void Flush()
    {
        try
        {
            _output.Flush();
            _needsFlush = false;
            _observer.OnFlushed(_flushBegan, _clock.Now);
            SetDiskFull(null);
            if (_halted is null)
                Send();
        }
        catch (JournalOutOfSpaceException full)
        {
            _retryFlushAt = _clock.Now.Plus(RetryFullDiskAfter);
            _hasMore = true; // wake-ups are ignored while the disk is full, so check the inbox afterwards
            SetDiskFull(full.Message);
        }
        catch (Exception failure)
        {
            Halt(failure);
        }
    }

    /// <summary>Sends the replies that still wait. The owner calls nothing afterwards.</summary>
    public void Stop()
    {
        while (_halted is null && _sender.Waiting > 0)
            _sender.Flush(_clock.Now);
    }

    /// <summary>
    /// Halts the replica permanently, and reports the reason. The replica sends nothing more, because after a violated
    /// invariant its messages could be wrong.
    /// </summary>
    public void Halt(Exception reason)
    {
        if (Interlocked.CompareExchange(ref _halted, $"{reason.GetType().Name}: {reason.Message}", null) is null)
            _observer.OnHalted(reason);
    }

    /// <summary>Adds a broadcast to this iteration's messages. Call it only from <see cref="ILoopObserver.OnPerformed"/>.</summary>
    public void Broadcast(IPeerMessage message) => _sender.Add(_clock.Now, Effect.Broadcast(message), default);

    /// <summary>Adds a message for one peer, like <see cref="Broadcast"/>.</summary>
    public void Send(ReplicaId to, IPeerMessage message) => _sender.Add(_clock.Now, Effect.Send(to, message), default);

    /// <summary>
    /// Asks for an iteration at this time at the latest, in place of the time of the previous call. Only on the loop's
    /// thread.
    /// </summary>
    public void WakeBy(Instant at) => _observerWakeAt = at;

    /// <summary>Steps the replica with the waiting inputs. Returns false if there was nothing to do.</summary>
    private bool TryStepInputs()
    {
        var began = _clock.Now;
        var isDue = _hasMore || _scheduler.HasEndedJobs || began >= NextTimer;
        if (!isDue && _ofHost.IsEmpty && Inbox.Count == 0)
            return false;

        lock (Stepping)
        {
            if (_wallAhead is null)
            {
                _context.Sessions?.Announce();
                _replica.Start(began, _output.Buffer, _scheduler);
                _observer.OnStepped(began, default, _output.Buffer.Effects);
            }

            _scheduler.BeginIteration(wasIdle: _clients.IsIdle);
            if (Leader.TryReplace(began))
                StepInput(new(Input.LeaderReplaced, default, _clock.Now));
            TellWallClock();
            if (_scheduler.CollectJobs())
                StepInput(new(Input.Tick, default, _clock.Now));
            for (var left = _ofHost.Count; left > 0 && _ofHost.TryDequeue(out var input); left--)
                StepInput(new(input, default, _clock.Now));
            _hasMore = !TryStepAllEnvelopes();
            StepSignedRequests();

            // Time-outs come after the messages, because a message that has already arrived may cancel a time-out.
            if (_clock.Now >= TickAt)
            {
                _replicaWakeAt = _observerWakeAt = Instant.Never;
                StepInput(new(Input.Tick, default, _clock.Now));
            }

            _hasMore |= _scheduler.HasRequeued;
            return true;
        }
    }

    /// <summary>
    /// Handles the envelopes in the inbox. Returns false if the iteration reaches its limit of time or envelopes first.
    /// </summary>
    private bool TryStepAllEnvelopes()
    {
        for (var left = _context.EnvelopesPerIteration; left > 0; left--)
        {
            if (left < _context.EnvelopesPerIteration && _scheduler.IsIterationOver)
                break;
            _scheduler.HasRequeued = false;
            if (!Inbox.TryTake(_clock.Now, out var envelope, out var payer))
                return true;
            if (_context.VerifiesInParallel && IsSignedRequest(envelope))
            {
                _signedRequests.Add((envelope, payer));
                continue;
            }

            _scheduler.SwitchTo(new(WorkloadKind.Message));
            if (TryDropLateEndorsement(envelope))
                continue;
            _inputs.Clear();
            StepEnvelope(envelope, payer, Verify(envelope, _inputs), _inputs);
        }

        return false;
    }

    private bool TryDropLateEndorsement(in IncomingEnvelope envelope)
    {
        if (
            EnvelopeEncoding.PeekEndorsement(envelope.Bytes, _context.Verifier.Limits) is not { } endorsement
            || endorsement.Sender.Index != envelope.Origin
            || !_replica.TryDropLate(endorsement)
        )
            return false;
        _observer.OnLate(new(Input.Of(endorsement), envelope.Trace, _clock.Now, envelope.Origin));
        return true;
    }

    private static bool IsSignedRequest(in IncomingEnvelope envelope) =>
        envelope is { Origin: IncomingEnvelope.FromClients, Verified: null }
        && EnvelopeEncoding.IsRequest(envelope.Bytes.Span);

    /// <summary>
    /// Verifies and handles the client requests that were not already verified on their connection. Many requests are
    /// verified on all cores.
    /// </summary>
    private void StepSignedRequests()
    {
        if (_signedRequests.Count > 0)
            StepSignedRequests([.. _signedRequests]);
        _signedRequests.Clear();
    }

    private void StepSignedRequests((IncomingEnvelope Envelope, Account Payer)[] requests)
    {
        var began = _clock.Now;
        var verified = new (RejectReason Reason, List<Input> Inputs)[requests.Length];
        SignatureVerifier.ForEach(requests.Length, i =>
            verified[i].Reason = Verify(requests[i].Envelope, verified[i].Inputs = [])
        );
        var costOfEach = _clock.Now.Since(began) / requests.Length;
        foreach (var ((envelope, payer), (reason, inputs)) in requests.Zip(verified))
        {
            Shares.Charge(payer, costOfEach);
            _scheduler.SwitchTo(new(WorkloadKind.Message));
            StepEnvelope(envelope, payer, reason, inputs);
        }
    }

    private RejectReason Verify(in IncomingEnvelope envelope, List<Input> inputs)
    {
        if (envelope.Verified is { } message)
        {
            inputs.Add(message.AsInput());
            return RejectReason.None;
        }

        return EnvelopeEncoding.IsRepeated(envelope.Bytes.Span, envelope.Origin, _context.Replica)
            ? RejectReason.Repeated
            : _context.Verifier.TryVerify(envelope.Bytes, inputs);
    }

    /// <summary>
    /// Steps the replica with the messages of an envelope, and charges the cost to the sender's share of the loop's
    /// time.
    /// </summary>
    private void StepEnvelope(in IncomingEnvelope envelope, in Account payer, RejectReason reason, List<Input> inputs)
    {
        if (reason != RejectReason.None)
            _observer.OnRejected(envelope.Origin, reason);
        else if (!envelope.IsRequeued)
            _observer.OnVerified(envelope.Origin, inputs);

        var fault = _context.Faults?.Current;
        var bill = new EnvelopeBill(envelope.Bytes.Length);
        foreach (var input in inputs)
        {
            var before = _output.Buffer.Count;
            if (
                payer.Kind == AccountKind.PeerMessages
                && input.Kind is InputKind.FetchBatch or InputKind.FetchChunks or InputKind.FetchOutcomes
            )
                _scheduler.Requeue(new(default, envelope.Origin, envelope.Trace, input.PeerMessage));
            else if (fault?.Accepts(input) != false)
                StepInput(new(input, envelope.Trace, _clock.Now, envelope.Origin));
            bill.Add(input, payer, _output.Buffer.Effects[before..]);
        }

        _scheduler.Charge(payer, bill);
    }

    private void StepInput(in Arrival arrival)
    {
        var (output, before) = (_output.Buffer, _output.Buffer.Count);
        var isForwarded = arrival.Input.Kind == InputKind.Request && arrival.Origin != IncomingEnvelope.FromClients;
        _observer.OnStepping(arrival);
        _clients.OnStepping(arrival.Input);
        if (isForwarded)
            _replica.Step(arrival.At, Input.Of(arrival.Input.Request, new(arrival.Origin)), output);
        else
            _replica.Step(arrival.At, arrival.Input, output);
        _clients.OnStepped(arrival.Input);
        _observer.OnStepped(arrival.At, arrival, output.Effects[before..]);
    }

    /// <summary>Gathers all of this iteration's inputs for the leader into one round, so that batches grow with the load.</summary>
    private LeaderRound? GatherLeaderRound()
    {
        var now = _clock.Now;
        foreach (ref readonly var effect in _output.Buffer.Effects)
        {
            if (effect.Kind == EffectKind.WakeAt)
                _replicaWakeAt = Instant.Min(_replicaWakeAt, effect.At);
            else if (effect.Kind == EffectKind.Order)
                Order(now, effect.Request!); // every Order has a request
            else if (effect.Kind == EffectKind.InformLeader)
                Leader.Add(LeaderInput.Of(effect.LeaderUpdate));
        }

        _clients.UpdatePauses(Leader, _scheduler.Overdrawn, now);
        return Leader.TakeRound(now, wallTime: new(now.Microseconds + _wallAhead!.Value));
    }

    private void Order(Instant now, Request request)
    {
        Leader.Add(LeaderInput.Of(request));
        if (Shares.Clients.ThrottledUntil(request.Id.Client) > now)
            _scheduler.Overdrawn.Add(request.Id.Client); // a new leader does not know of earlier throttling
    }

    /// <summary>Tells the replica what the wall clock shows: at the start, and when it has drifted.</summary>
    private void TellWallClock()
    {
        var now = _clock.Now;
        var ahead = _clock.WallNow.Microseconds - now.Microseconds;
        if (_wallAhead is { } told)
        {
            if (Math.Abs(ahead - told) <= WallClockSlackMicroseconds)
                return;

            // The thread may have been paused between reading the two clocks, which would look like drift. The next
            // iteration measures again.
            if (_clock.Now.Microseconds - now.Microseconds > WallClockSlackMicroseconds / 2)
                return;
        }

        _wallAhead = ahead;
        var wallTime = new Instant(now.Microseconds + ahead);
        StepInput(new(Input.WallClock(wallTime), default, now));
    }

    private void Send()
    {
        var now = _clock.Now;
        var effects = _output.Buffer.Count;
        _scheduler.BeginSending();
        _output.Perform(now, _perform);
        _end =
            _replica.FinalState is { } state && _replica.Stable.Sequence == state.Sequence
                ? new(state, _replica.Stable)
                : null;
        _observer.OnPerformed();
        _sender.Flush(now);
        _observer.OnIterated(_scheduler.EndIteration(effects));
        _clients.OnIterationEnded();
    }

    private void Perform(Instant now, in Effect effect)
    {
        var trace = _observer.OnPerforming(now, effect);
        _clients.OnPerformed(now, effect);
        var isOnlyForSelf = effect.Kind == EffectKind.Send && effect.To == _context.Replica;
        if ((isOnlyForSelf || effect.Kind == EffectKind.Broadcast) && effect is { IsVote: false, Message: Draft draft })
        {
            Deliver(new(default, _context.Replica.Index, trace, draft)); // our own replica needs no envelope
            if (isOnlyForSelf)
                return;
        }

        if (effect.Kind is not (EffectKind.Accuse or EffectKind.Report or EffectKind.Order or EffectKind.InformLeader))
            _sender.Add(now, effect, trace);
    }

    private void SetDiskFull(string? reason)
    {
        var hasChanged = (reason is null) != (_diskFullReason is null);
        _diskFullReason = reason;
        if (hasChanged)
            _observer.OnSpaceChanged(reason);
    }
}

/// <summary>The last state of an epoch, and the certificate of its checkpoint.</summary>
internal sealed record EpochEnd(StateSnapshot State, CheckpointCertificate Certificate);
