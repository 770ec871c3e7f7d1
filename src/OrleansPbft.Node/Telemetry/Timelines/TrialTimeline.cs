namespace OrleansPbft.Node;

/// <summary>
/// What one replica saw of a slot before the proposal: the draft, its own trial of the draft's grain calls, and the
/// endorsements. Times are in microseconds since 1970; 0 means never.
/// </summary>
/// <param name="replicas">The number of replicas; 0 if no messages are recorded.</param>
internal sealed class TrialTimeline(int replicas)
{
    private ulong _triedDraft;
    private ulong _acceptedChain; // 0 if a request has failed, because no endorsement was accepted whole then

    public MessageExchange Drafts { get; private set; } = new(replicas);

    /// <summary>The ENDORSEMENTs. A backup sends its own to the primary only.</summary>
    public MessageExchange Endorsements { get; private set; } = new(replicas);

    /// <summary>The view of the newest draft. Endorsements name no view, and are recorded under this view.</summary>
    public long View { get; set; }

    public long BeganAt { get; private set; }

    public long EndedAt { get; set; }

    /// <summary>The first bytes of the digest of the draft that was ordered; 0 if the slot's batch had no draft.</summary>
    public ulong OrderedDraft { get; private set; }

    /// <summary>True if the replica's last trial was of the draft that was ordered.</summary>
    public bool IsOfOrderedDraft => BeganAt != 0 && _triedDraft == OrderedDraft;

    /// <summary>True if a call of the batch fails, because the replicas differed or could not finish it.</summary>
    public bool HasFailure => OrderedDraft != 0 && _acceptedChain == 0;

    /// <summary>The first bytes of an endorsement's last digest, which covers all its outcomes.</summary>
    public static ulong ContentOf(Endorsement endorsement) =>
        DigestStart.Of(endorsement.After(endorsement.Chain.Length)!.Value);

    /// <summary>Returns true if the batch has exactly the outcomes of an endorsement with this content.</summary>
    public bool IsAccepted(ulong content) => content == _acceptedChain;

    /// <summary>Begins a trial. It replaces the trial of an earlier view's draft.</summary>
    public void OnStarted(Digest draft, long at)
    {
        _triedDraft = DigestStart.Of(draft);
        (BeganAt, EndedAt) = (at, 0);
    }

    /// <summary>Notes the batch that the replica has accepted or executed in this slot.</summary>
    public void OnOrdered(Batch batch)
    {
        OrderedDraft = batch.Outcome is null ? 0 : DigestStart.Of(batch.DraftDigest);
        _acceptedChain = batch.Outcome is { FailsNext: false } outcome ? DigestStart.Of(outcome.Chain) : 0;
    }

    public TrialTimeline Copy()
    {
        var copy = (TrialTimeline)MemberwiseClone();
        copy.Drafts = Drafts.Copy();
        copy.Endorsements = Endorsements.Copy();
        return copy;
    }

    public void Clear()
    {
        Drafts.Clear();
        Endorsements.Clear();
        View = BeganAt = EndedAt = 0;
        OrderedDraft = _triedDraft = _acceptedChain = 0;
    }
}
