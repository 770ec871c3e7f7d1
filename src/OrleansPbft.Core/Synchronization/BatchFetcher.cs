namespace OrleansPbft.Core;

/// <summary>
/// Pulls the batches that this replica lacks, and answers its peers' requests for batches
/// (docs/internals/agreement.md#lost-messages).
/// </summary>
/// <remarks>This replica has at most one request outstanding with each peer, so large answers never pile up on a slow link.</remarks>
internal sealed class BatchFetcher(ReplicaContext context) : ReplicaComponent(context)
{
    private readonly Fetch?[] _outstanding = new Fetch?[context.Options.Cluster.Replicas];
    private readonly TimeSpan[] _timeouts =
    [
        .. Enumerable.Repeat(context.Options.StatusInterval, context.Options.Cluster.Replicas),
    ];
    private SequenceNumber _overdueUpTo; // batches up to here should have arrived by now
    private SequenceNumber _proposedUpTo; // as the primary's last STATUS says
    private int _nextPeer;

    public override Instant NextDue
    {
        get
        {
            var due = Instant.Never;
            foreach (var fetch in _outstanding)
                due = Instant.Min(due, fetch?.Due ?? Instant.Never);
            return due;
        }
    }

    /// <summary>
    /// Notes how far the primary has proposed, according to its STATUS. Connections deliver in order, so a proposal
    /// that has not arrived before that STATUS was lost.
    /// </summary>
    public void OnStatus(Status peer)
    {
        if (peer.Sender == Primary && peer.View == Replica.View)
            _proposedUpTo = peer.HighestOpen;
    }

    /// <summary>
    /// Called when execution has made no progress for a time-out. Marks the unexecuted sequence numbers as overdue, so
    /// that a missing batch is fetched from a peer that voted for it. That includes the next few numbers for which
    /// nothing has arrived yet, because the peers are about to resend their votes for those numbers.
    /// </summary>
    public void OnStalled() =>
        _overdueUpTo = SequenceNumber.Max(
            Replica.HighestOpen,
            SequenceNumber.Max(Replica.LastExecuted, LowWatermark).Plus(Synchronizer.MaxResentSlots)
        );

    public void OnViewEntered() => _overdueUpTo = _proposedUpTo = SequenceNumber.Zero;

    /// <summary>
    /// Sends a peer the batch that it asked for. If it is the current proposal, the peer gets the primary's signature
    /// too, and can vote for it.
    /// </summary>
    public void OnFetchBatch(FetchBatch fetch)
    {
        var slot = Replica.FindSlot(fetch.Sequence);
        var batch = fetch.Digest == FetchBatch.AnyProposal ? slot?.Proposal?.Batch : slot?.FindBatch(fetch.Digest);
        if (Replica.IsDiverged || batch is null)
        {
            Ignore(IgnoreReason.NotWanted, fetch.Sender);
        }
        else
        {
            Invariant.Require(
                fetch.Digest == FetchBatch.AnyProposal || batch.Digest == fetch.Digest,
                "the batch that is served is the one that was named"
            );
            var proposal =
                slot is { Reproposed: null, Proposal: { } own }
                && own.Digest == batch.Digest
                && own.Sender != fetch.Sender
                    ? own
                    : null;
            if (proposal is { Envelope.IsEmpty: false })
                Emit(Effect.Relay(fetch.Sender, proposal));
            // Our own proposal was restored after a restart without its signature. Sending it signs it again.
            else if (proposal?.Sender == Self)
                Emit(Effect.Send(fetch.Sender, proposal));
            else
                Emit(Effect.Send(fetch.Sender, new FetchedBatch(fetch.Sequence, batch, Self)));
        }
    }

    public override void Poll()
    {
        for (var i = 0; i < _outstanding.Length; i++)
            Complete(i);
        var last = SequenceNumber.Max(_overdueUpTo, _proposedUpTo);
        if (Replica.MissingBatches.Count == 0 && last <= Replica.LastExecuted)
            return;

        for (var (i, first) = (0, _nextPeer); i < _outstanding.Length; i++)
        {
            var peer = new ReplicaId((first + i) % _outstanding.Length);
            if (peer == Self || _outstanding[peer.Index] is not null || FindMissing(peer, last) is not { } missing)
                continue;
            var (sequence, digest) = missing;
            _outstanding[peer.Index] = new(sequence, digest, Now, Now.Plus(_timeouts[peer.Index]));
            _nextPeer = peer.Index + 1;
            Report(ProtocolEventKind.BatchFetched, sequence, digest, peer);
            Emit(Effect.Send(peer, new FetchBatch(sequence, digest, Self)));
        }
    }

    /// <summary>
    /// Ends the request to a peer if the batch has arrived or the request has timed out, and adapts that peer's
    /// time-out to the measured delay.
    /// </summary>
    /// <remarks>
    /// The time-out shrinks only slowly, because the next batch may be larger, and this batch may have come from
    /// another peer.
    /// </remarks>
    private void Complete(int peer)
    {
        if (_outstanding[peer] is not { } fetch || (Now < fetch.Due && Lacks(fetch.Sequence, fetch.Digest)))
            return;
        _outstanding[peer] = null;
        var timeout = TimeSpan.FromTicks(Math.Max(2 * Now.Since(fetch.SentAt).Ticks, _timeouts[peer].Ticks / 4 * 3));
        _timeouts[peer] =
            timeout > Options.RequestTimeout ? Options.RequestTimeout
            : timeout < Options.StatusInterval ? Options.StatusInterval
            : timeout;
    }

    /// <summary>Finds the first batch that this replica lacks and <paramref name="peer"/> says it has.</summary>
    private (SequenceNumber, Digest)? FindMissing(ReplicaId peer, SequenceNumber last)
    {
        foreach (var (sequence, digest, holders) in Replica.MissingBatches)
        {
            if (holders.Contains(peer) && Lacks(sequence, digest) && !IsRequested(sequence, peer))
                return (sequence, digest);
        }

        var end = LowWatermark.Plus(2L * Options.LogWindow);
        for (
            var n = SequenceNumber.Max(Replica.LastExecuted, LowWatermark).Next;
            Replica.IsActive && n <= last && n <= end;
            n = n.Next
        )
        {
            var slot = Replica.FindSlot(n);
            var digest =
                slot is { Committed: not null } ? (Digest?)null
                : peer == Primary && n <= _proposedUpTo && Lacks(n, FetchBatch.AnyProposal) ? FetchBatch.AnyProposal
                : n <= _overdueUpTo ? slot?.Commits.Find(peer) ?? slot?.Prepares.Find(peer)
                : null;
            if (digest is { } wanted && Lacks(n, wanted) && !IsRequested(n, peer))
                return (n, wanted);
        }

        return null;
    }

    private bool Lacks(SequenceNumber sequence, Digest digest)
    {
        if (sequence <= LowWatermark)
            return false;
        var slot = Replica.FindSlot(sequence);
        return digest == FetchBatch.AnyProposal
            ? slot is null or { Proposal: null, Buffered: null, Reproposed: null }
            : slot?.FindBatch(digest) is null;
    }

    /// <summary>
    /// Returns true if some peer was recently asked for this batch. Later, the peer <paramref name="second"/> may be
    /// asked too, because the first peer may be faulty.
    /// </summary>
    /// <remarks>The wait is the second peer's time-out, which the first peer cannot inflate by answering slowly.</remarks>
    private bool IsRequested(SequenceNumber sequence, ReplicaId second)
    {
        foreach (var fetch in _outstanding)
        {
            if (fetch?.Sequence == sequence && Now < fetch.SentAt.Plus(_timeouts[second.Index]))
                return true;
        }

        return false;
    }

    private sealed record Fetch(SequenceNumber Sequence, Digest Digest, Instant SentAt, Instant Due);
}
