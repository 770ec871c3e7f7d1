namespace OrleansPbft.Core;

/// <summary>Admits requests, and keeps them until they are executed (OSDI 1999, section 4.1).</summary>
/// <remarks>
/// The primary hands the requests to its <see cref="Leader"/>, which puts them into batches. A backup tells the client
/// who the primary is, and forwards the requests at a limited rate. Forwarding serves clients that cannot reach the
/// primary. It also keeps a faulty client from deposing a correct primary by sending a request only to the backups.
/// </remarks>
internal sealed class RequestPool(ReplicaContext context) : ReplicaComponent(context)
{
    /// <summary>How many small requests a backup forwards in a <see cref="ForwardPeriod"/>. The primary must verify each.</summary>
    public const int ForwardBurst = 64;

    public static readonly TimeSpan ForwardPeriod = TimeSpan.FromMilliseconds(250);

    private readonly PendingRequests _pending = new(context.Options);
    private readonly ForwardQueue _queue = new(repeatAfter: context.Options.RequestTimeout / 2);
    private ReplicaId? _successor; // from this replica's resignation until the next view begins
    private Instant _nextForwardAt = new(long.MinValue / 2);

    public int Count => _pending.Count;

    public IEnumerable<ClientId> Clients => _pending.Clients;

    public override Instant NextDue =>
        !MayForward ? Instant.Never
        : Recipient == Self ? _queue.NextDue
        : Instant.Max(_queue.NextDue, _nextForwardAt);

    public override bool HasOpenWork => Count > 0;

    private bool MayForward => Count > 0 && (Replica.IsActive || Recipient == _successor) && !Replica.IsDiverged;

    /// <summary>The primary, or the next primary if this replica has resigned.</summary>
    private ReplicaId Recipient => Replica.IsActive ? _successor ?? Primary : Primary;

    /// <summary>Handles a request from its client, or from the replica <paramref name="forwardedBy"/>.</summary>
    /// <remarks>
    /// A forwarded request causes no cached reply, redirect or refusal. A Byzantine replica can replay every request
    /// that it has seen, and could otherwise flood the clients with our replies.
    /// </remarks>
    public void OnRequest(Request request, ReplicaId? forwardedBy)
    {
        if (Replica.IsDiverged || Replica.IsSplit)
            return;
        if (
            request.Id.Number < 1
            || request.Operations.Length > Options.MaxOperationsPerRequest
            || request.Operations.IsEmpty
        )
        {
            Ignore(IgnoreReason.OutOfLimits);
        }
        else if (Replica.FindReply(request) is { } reply)
        {
            if (forwardedBy is { } peer)
                Ignore(IgnoreReason.Duplicate, peer);
            else
                Send(reply);
        }
        else if (_pending.Contains(request.Id))
        {
            Ignore(IgnoreReason.AlreadyPending);
        }
        else if (TryMakeRoom(request))
        {
            _queue.Enqueue(_pending.Add(request, Now));
            if (forwardedBy is null)
                Redirect(request);
        }
        else if (forwardedBy is null)
        {
            RefuseBusy(request);
        }
    }

    public void OnExecuted(ReplicaEvent.BatchExecuted executed)
    {
        for (var i = 0; i < executed.Batch.Requests.Length && Count > 0; i++)
        {
            var id = executed.Batch.Requests[i].Id;
            if (!executed.Deferred.Contains(id))
                Remove(id);
        }
    }

    /// <summary>Hands the waiting requests to the next primary now, so that its first batch has them.</summary>
    public void OnResigned()
    {
        _successor = Cluster.PrimaryOf(Replica.View.Next);
        EnqueueUnproposed();
    }

    public void OnViewEntered()
    {
        _successor = null;
        EnqueueUnproposed();
    }

    /// <summary>Sends all requests to the primary again, except those that its view has proposed already.</summary>
    public void EnqueueUnproposed()
    {
        if (Count == 0)
            return;
        HashSet<RequestId> proposed = [];
        for (var n = SequenceNumber.Max(Replica.LastExecuted, LowWatermark).Next; n <= Replica.HighestOpen; n = n.Next)
        {
            if (Replica.FindSlot(n)?.Proposal is { } proposal)
                proposed.UnionWith(proposal.Batch.Requests.Select(static request => request.Id));
        }

        foreach (var pending in _pending.ToArray())
        {
            if (proposed.Contains(pending.Request.Id))
            {
                _queue.MarkForwarded(pending, Now);
            }
            else
            {
                _queue.Enqueue(pending);
                Redirect(pending.Request);
            }
        }
    }

    /// <summary>Removes and answers the waiting requests that a fetched state shows to be executed already.</summary>
    public void RemoveSettled()
    {
        foreach (var pending in _pending.ToArray())
            RemoveIfSettled(pending.Request);
    }

    public override void Poll()
    {
        while (NextDue <= Now && _queue.Next(Now) is { Request: var request } pending)
        {
            Invariant.Require(_pending.Contains(request.Id), "only a pending request is forwarded");
            if (Replica.IsStateDurable && RemoveIfSettled(request))
                continue;
            _queue.MarkForwarded(pending, Now);
            if (Recipient == Self)
            {
                Emit(Effect.Order(request));
                continue;
            }

            // A token bucket. A large request counts as several small ones.
            var cost = Math.Min(ForwardBurst, ((RequestQueue.BytesOf(request) - 1) / RequestQueue.TurnBytes) + 1);
            _nextForwardAt = Instant
                .Max(_nextForwardAt, Now.Plus(-ForwardPeriod))
                .Plus(ForwardPeriod * cost / ForwardBurst);
            Emit(Effect.Relay(Recipient, request));
        }
    }

    /// <summary>
    /// Removes and answers a request that no future batch will execute. If the request kept waiting, this replica would
    /// suspect a correct primary.
    /// </summary>
    /// <remarks>
    /// There are three causes: the request was already executed, its session has expired, or its client may no longer
    /// use the cluster.
    /// </remarks>
    private bool RemoveIfSettled(Request request)
    {
        var reply = Replica.FindReply(request);
        if (reply is null && Replica.IsAllowed(request.Id.Client))
            return false;
        Evict(request.Id);
        if (reply is not null)
            Send(reply);
        return true;
    }

    private bool TryMakeRoom(Request request)
    {
        while (!_pending.HasRoom(request.Id, request.Envelope.Length))
        {
            if (_pending.FindEvictionCandidate(request.Id, request.Envelope.Length) is not { } victim)
                return false;
            Invariant.Require(victim.Id.Client != request.Id.Client, "a client never evicts its own request");
            RefuseBusy(victim);
            Evict(victim.Id);
        }

        return true;
    }

    private void Evict(RequestId id)
    {
        Remove(id);
        Raise(new ReplicaEvent.RequestEvicted(id));
    }

    private void Remove(RequestId id)
    {
        if (_pending.Remove(id) is { } pending)
            _queue.Remove(pending);
    }

    private void Redirect(Request request)
    {
        if (Replica.IsActive && !IsPrimary)
            SendHint(request, ReplyStatus.NotPrimary, default);
    }

    private void RefuseBusy(Request request)
    {
        Report(ProtocolEventKind.RefusedBusy, default, amount: Count);
        SendHint(request, ReplyStatus.Busy, RetryHint.Encode(Options.BusyRetryAfter));
    }

    private void SendHint(Request request, ReplyStatus status, ReadOnlyMemory<byte> hint) =>
        Send(Reply.Refuse(request, LastActiveView, status, hint, Self));

    private void Send(Reply reply)
    {
        if (CanReply)
            Emit(Effect.Answer(reply));
    }
}
