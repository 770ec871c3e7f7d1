using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Drafts;

/// <summary>Where a Byzantine primary leaves the batch that it keeps for later.</summary>
internal enum HeldBatch
{
    /// <summary>Each backup has endorsed another draft, and nothing was proposed.</summary>
    DraftForEachBackup,

    DraftForOneBackup,

    /// <summary>The only correct endorser has restarted, and no longer knows of its endorsement.</summary>
    ForgottenDraft,

    /// <summary>One backup has accepted the endorsed batch. It may be too old for all others by then.</summary>
    ProposalForOneBackup,

    /// <summary>A write of the key-value store is committed, but earlier slots are empty.</summary>
    ProposalAfterGap,
}

/// <summary>
/// The primary of an idle cluster dates a batch, and tries to have it executed much later, like a bet that is placed
/// after the match. It proposes the batch, and then f liars report it as prepared in one view change after another.
/// </summary>
internal sealed class HoldBackAttack(DraftCluster cluster, HeldBatch held)
{
    private static readonly TimeSpan RoundTrip = TimeSpan.FromMilliseconds(20);

    private readonly int _holder = cluster.Random.Between(cluster.Size.MaxFaulty, cluster.Size.Replicas - 1);
    private readonly SequenceNumber _slot = new(held == HeldBatch.ProposalAfterGap ? cluster.Random.Between(2, 12) : 1);

    /// <summary>The time to notice an open slot and to fill a gap, and a time-out for each Byzantine primary.</summary>
    private TimeSpan MaxOpenTime =>
        Synchronizer.MaxTimeoutOf(cluster.Options) + (cluster.Options.RequestTimeout * (cluster.Size.MaxFaulty + 2));

    /// <summary>Checks that the batch is executed soon or never, and that the cluster falls quiet again.</summary>
    public void Run()
    {
        IdlePrimary[] liars =
        [
            .. Enumerable.Range(0, cluster.Size.MaxFaulty).Select(index => new IdlePrimary(cluster.ContextOf(index))),
        ];
        foreach (var (index, liar) in liars.Index())
            cluster.Replicas[index].Behaviour = liar;

        var proposal = Plant();
        cluster.Pass(MaxOpenTime);
        var deadline = cluster.Time.Now;
        var isDecided = cluster.Executed.Count >= _slot.Value;
        cluster.Pass(2.5 * cluster.Options.MaxTimestampSkew);
        var isQuiet = cluster.LastActivity <= deadline;
        Release(proposal, liars);

        foreach (var (batch, at) in cluster.Executed)
        {
            DraftCluster.Require(
                batch.Requests.IsEmpty || at <= deadline,
                $"Agreed time: a batch was executed {at.Since(batch.Timestamp).TotalSeconds:0} s after its timestamp."
            );
        }

        DraftCluster.Require(isDecided || held == HeldBatch.ForgottenDraft, $"Liveness: {_slot} has stayed open.");
        DraftCluster.Require(isQuiet, "Cost: the idle cluster does not fall quiet.");
    }

    private PrePrepare Plant()
    {
        if (held == HeldBatch.ProposalAfterGap)
        {
            var write = ProposalOf(
                _slot,
                cluster.NewBatch(ServiceAddress.Add(KeyValueOperation.Put("bet", [1]), 0, 2))
            );
            cluster.Broadcast(write);
            return write;
        }

        var proposal = ProposalOf(_slot, GetEndorsed());
        if (held is HeldBatch.ForgottenDraft or HeldBatch.ProposalForOneBackup)
            RestartHolder();
        if (held != HeldBatch.ProposalForOneBackup)
            return proposal;

        cluster.Pass(cluster.Options.MaxTimestampSkew * cluster.Random.Pick(0, 1.99));
        cluster.Send(_holder, proposal);
        cluster.Pass(RoundTrip);
        if (cluster.Random.Chance(500))
            cluster.ChangeView(); // the liars do not mention the batch yet
        cluster.Pass(RoundTrip);
        if (cluster.Random.Chance(500))
            RestartHolder();
        return proposal;
    }

    /// <summary>Returns a batch whose outcome the f liars and one correct backup have endorsed.</summary>
    private Batch GetEndorsed()
    {
        for (var backup = cluster.Size.MaxFaulty; backup < cluster.Size.Replicas; backup++)
        {
            if (backup == _holder || held == HeldBatch.DraftForEachBackup)
                cluster.Send(backup, new Draft(View.Initial, _slot, cluster.NewBatch(), new(0)));
        }

        cluster.Pass(RoundTrip);
        var trial = ((IReplicaState)cluster.Replicas[_holder].Machine).LastTrial!;
        var proof = Enumerable
            .Range(0, cluster.Size.MaxFaulty)
            .Append(_holder)
            .Select(signer => cluster.Wire.Sign(trial.Endorsement with { Sender = new(signer) }));
        return BatchEncoding.Encode(trial.Draft, new(trial.Endorsement.Base, trial.Outcomes, false, [.. proof]));
    }

    private void Release(PrePrepare proposal, IdlePrimary[] liars)
    {
        for (var gap = SequenceNumber.Zero.Next; gap < _slot; gap = gap.Next)
            cluster.Broadcast(ProposalOf(gap, BatchEncoding.Encode(cluster.Time.Now, [])));
        if (held != HeldBatch.ProposalForOneBackup)
            cluster.Broadcast(proposal);
        cluster.Pass(RoundTrip);

        foreach (var liar in liars)
            liar.Claim = new(_slot, proposal.Digest, proposal.View);
        for (var turn = 0; turn < cluster.Size.Replicas; turn++)
        {
            cluster.ChangeView();
            cluster.Pass(cluster.Options.ViewChangeTimeout);
        }
    }

    private void RestartHolder()
    {
        cluster.Replicas[_holder].Crash();
        cluster.Replicas[_holder].Restart();
    }

    private static PrePrepare ProposalOf(SequenceNumber slot, Batch batch) => new(View.Initial, slot, batch, new(0));
}
