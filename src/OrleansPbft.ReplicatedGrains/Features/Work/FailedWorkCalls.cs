namespace OrleansPbft.ReplicatedGrains;

/// <summary>What a member has decided about some <see cref="FailedWork"/> or <see cref="RetriedWork"/>.</summary>
/// <param name="Discards">False to retry the work.</param>
internal sealed record WorkDecision(string Member, EventPosition Id, bool Discards)
{
    /// <summary>The answer if retried work has run, but is listed again, as a scan is while some of its grains fail.</summary>
    public const int StillFails = -1;

    public const string StillFailsText = "It has run, but still fails. 'pbft grains failed list' shows the error.";

    /// <summary>The id of retried work, in place of <see cref="Id"/>; null for failed work.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Retried { get; init; }

    /// <summary>The bytes that the member signs. They name the key that submits them, so that nobody else can replay them.</summary>
    public SigningInput InputFor(string cluster, ClientId submitter) =>
        SigningInput.WorkDecision(cluster, submitter, ServiceJson.Encode(this));
}

/// <summary>Carries out a <see cref="WorkDecision"/>.</summary>
internal sealed class FailedWorkCalls(GrainTransaction transaction)
{
    private readonly FailedWorkStore _store = new(transaction.State);
    private readonly RunningCall _call = transaction.Call!;

    /// <returns>
    /// How many more members must discard the work, so 0 if it has ended, or <see cref="WorkDecision.StillFails"/>. Null if
    /// there is no such work.
    /// </returns>
    /// <exception cref="OperationRejectedException">The member may not decide this, or the work has failed again.</exception>
    public int? Decide(WorkDecision decision, byte[] signature)
    {
        GrainMeter.Charge(GrainPrices.StepsPerSignature);
        var signed = decision.InputFor(_call.Runner.Settings.Cluster, transaction.Caller!.Value);
        if (!transaction.Members.HasSigned(decision.Member, signed, signature))
            throw new OperationRejectedException(
                "The decision is not signed with its member's voting key. Use 'pbft grains failed' at that member's silo."
            );
        if (decision.Retried is { } id)
            return RetryEarly(id, decision.Discards);
        if (_store.Find(decision.Id) is not { } failed)
            return null;
        var ordered = transaction.Ordered;
        ordered.IsExemptFromQuota = _call.WasAccepted = true;
        ordered.ChargeTo(failed.Member);
        ordered.Effects |= OperationEffects.Scheduled;
        if (decision.Discards)
            return Discard(failed, decision.Member);
        Retry(failed, decision.Member);
        return 0;
    }

    /// <remarks>A one-way call may be another member's credit, so neither its sender nor its receiver discards it alone.</remarks>
    private int Discard(FailedWork failed, string member)
    {
        var members = transaction.Members;
        string[] votes = [.. members.Names.Intersect([.. failed.Discards, member])];
        var missing = failed.IsOfSubscriber && failed.Member == member ? 0 : Math.Max(0, members.Quorum - votes.Length);
        if (missing == 0)
            _store.Remove(failed);
        else
            _store.Replace(failed with { Discards = votes });
        return missing;
    }

    /// <summary>Runs the work within this call. If it fails, so does this call, and the work stays as it is.</summary>
    private void Retry(FailedWork failed, string member)
    {
        if (failed.Missed > 0)
            throw new OperationRejectedException(
                "A gap has no items to retry. Discard it once you have made up for them."
            );
        if (failed.Member is { } charged && charged != member && transaction.Members.Names.Contains(charged))
            throw new OperationRejectedException($"Only {charged}, which is charged for this work, may retry it.");
        if (_store.HasLostReceiver(failed))
            throw new OperationRejectedException(
                $"{failed.Work.Path} was deleted after this work had failed, and another grain must not get it. Discard it."
            );
        if (failed.Work is StreamItem item && new StreamReceiver(item).FindObstacleToRetry(transaction) is { } obstacle)
            throw new OperationRejectedException($"{obstacle} Discard it.");
        _store.Remove(failed);
        Run(failed.Work);
    }

    /// <summary>Runs retried work within this call. Any member may ask for that, because the work would run anyway.</summary>
    private int? RetryEarly(string id, bool discards)
    {
        var (retried, scheduled) = (new RetriedWork(transaction.State), new WorkStore(transaction.State));
        if (retried.Find(id) is not { } listed)
            return null;
        if (discards)
            throw new OperationRejectedException(
                $"{listed.Title()} is tried again until it succeeds, so it cannot be discarded. Remove the cause."
            );
        var (ordered, work) = (transaction.Ordered, listed with { LastError = null });
        ordered.IsExemptFromQuota = _call.WasAccepted = work is not Reminder;
        ordered.ChargeTo(WorkOrigin.Parse(work.Origin)?.Member);
        ordered.Effects |= OperationEffects.Scheduled | work.Effects;
        scheduled.TakeEarly(listed, transaction.Timestamp);
        if ((work as Reminder)?.AfterSuccess(transaction.Timestamp) is { } next)
            scheduled.Add(next);
        Run(work);
        return retried.Find(id) is null ? 0 : WorkDecision.StillFails;
    }

    private void Run(ScheduledWork work)
    {
        try
        {
            _call.InTransaction(caller: null, retry => work.RunIn(retry), isNested: true);
        }
        catch (OperationRejectedException failure)
        {
            // Without the details, the operator gets this exception, and not one of the grain's types.
            throw new OperationRejectedException(
                $"{work.Grain}.{work.Method} has failed again. {GrainClient.SplitDetails(failure.Message).Message}",
                failure.InnerException ?? failure
            );
        }
    }
}
