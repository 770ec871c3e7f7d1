namespace OrleansPbft.ReplicatedGrains;

/// <summary>Work that a poll has taken out of its queue.</summary>
/// <param name="Due">The work as it was in its queue.</param>
/// <param name="Work">The work in the form in which it may be stored again.</param>
/// <param name="FreedBytes">By how much taking the work has shrunk the state.</param>
internal sealed record TakenWork(RunningCall Call, ScheduledWork Due, ScheduledWork Work, long FreedBytes)
{
    /// <summary>Charges the operation to whoever pays for keeping the work, and returns the work with that origin.</summary>
    /// <remarks>
    /// The maker of a subscription pays for its items, and the publisher gets back what it has paid. Otherwise a
    /// subscriber that cannot run would fill the publisher's share of the quota. FormatVersion 1 has no refunds, so
    /// there the publisher's copy passes to the last subscriber, and stays charged to the publisher.
    /// </remarks>
    public ScheduledWork ChargeHolder()
    {
        var (ordered, state) = (Call.Ordered!, Call.State);
        var passesCopy = !Call.Format.KeepsWork && Due.FindSuccessor(state) is null;
        var holder = (passesCopy ? null : Due.FindSubscriber(state)) ?? Due.Origin;
        var (payer, member) = (WorkOrigin.Parse(Due.Origin)?.Member, WorkOrigin.Parse(holder)?.Member);
        ordered.ChargeTo(member);
        if (Call.Format.KeepsWork && payer != member && FreedBytes > 0)
            ordered.Refund = new(payer, FreedBytes);
        return Work with { Origin = holder };
    }

    /// <summary>False if the holder's share must not grow by this work. Call <see cref="ChargeHolder"/> first.</summary>
    /// <remarks>The end of a share stays free, because the publisher may use the same share. Held work has its room already.</remarks>
    public bool HasRoom => Work.Hold is not null || !Call.Ordered!.Context.IsStateNearlyFull;
}
