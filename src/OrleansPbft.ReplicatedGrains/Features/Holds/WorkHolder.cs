namespace OrleansPbft.ReplicatedGrains;

/// <summary>Puts work among the <see cref="HeldWork"/>, and keeps later work behind it.</summary>
internal sealed class WorkHolder(ServiceState state)
{
    private const int MaxBytesInVersion1 = 16 << 20; // of the held items of one subscription
    private const int MinItemBytes = 1 << 10; // what a smaller item counts in a place

    private static readonly ConditionalWeakTable<GrainClasses, string> Schemas = [];

    private readonly WorkStore _scheduled = new(state);

    /// <summary>Stores work that has failed for a cause that will pass.</summary>
    /// <param name="failed">The path of the other grain whose failed migration is that cause; null for none.</param>
    public void Hold(TakenWork taken, string cause, string? failed)
    {
        var (call, work) = (taken.Call, taken.Work);
        var now = call.Ordered!.Context.Timestamp;
        var aside =
            failed is null || work.Channel is null || (work.Hold as GrainHold)?.Grain == failed
                ? null
                : new GrainHold(cause, Place: 0, Attempts: 1, failed);
        if (aside is null || !TryAppend(taken, channel: work with { Hold = aside }))
        {
            var held = taken.ChargeHolder().Held(cause, now);
            _scheduled.Add(held with { Hold = aside ?? held.Hold }, now);
        }

        if (
            DigestOf(call.Classes, call.Runner.Settings.Removals) is var build
            && state.Get(Formats.Text, HeldWork.BuildKey) != build
        )
            state.Put(HeldWork.BuildKey, build);
    }

    /// <summary>Stores work behind the held work of its sender or stream and its receiver. Returns false if there is none.</summary>
    public bool TryAppend(TakenWork taken) => taken.Work.Hold is null && TryAppend(taken, channel: taken.Work);

    /// <summary>Stops work that reaches a grain for which earlier work of its sender or stream and its receiver waits.</summary>
    /// <remarks>The grain may be migrated by now, and the earlier work not yet woken.</remarks>
    public void RequireTurn(GrainTransaction transaction, GrainPath reached)
    {
        if (
            transaction
                is not {
                    Work: { Channel: not null, Hold: not GrainHold } work,
                    Format.KeepsWork: true,
                    Call.Ordered: { } ordered
                }
            || reached == work.Path
            || _scheduled.FindHeldBefore(work with { Hold = new GrainHold("", 0, 0, $"{reached}") })
                is not var (first, _, _)
        )
            return;
        ordered.WaitsFor = first.Hold!.Cause;
        transaction.Call.Unmigrated ??= (reached, HasFailed: true);
        throw transaction.Budget.Abort($"Earlier work for {work.Path} waits for {first.Hold.Cause}.");
    }

    /// <summary>Digests what decides whether stored work can be read, or is given up. No code of the application runs.</summary>
    public static string DigestOf(GrainClasses classes, RemovalConsent removals)
    {
        var schemas = Schemas.GetValue(classes, static classes =>
            StoredRecords.DigestOf(
                GrainMeter.Paused(() => string.Concat(classes.All.Select(static grain => DescribeMessages(grain))))
            )
        );
        return StoredRecords.DigestOf(string.Join(',', removals.Names.Order(StringComparer.Ordinal).Prepend(schemas)));
    }

    /// <param name="channel">The work, with a hold that selects the channel.</param>
    private bool TryAppend(TakenWork taken, ScheduledWork channel)
    {
        if (_scheduled.FindHeldBefore(channel) is not var (first, last, lastBytes))
            return false;
        var (call, work) = (taken.Call, taken.ChargeHolder());
        var place = last.Hold!.Place + Math.Max(lastBytes, MinItemBytes);
        var held = work with { Hold = first.Hold! with { Place = place, Attempts = 0 }, Postponements = 0 };
        var isFull = call.Format.KeepsWork
            ? !taken.HasRoom
            : place - first.Hold.Place >= MaxBytesInVersion1 || call.Ordered!.Context.IsStateFull;
        var stored = held.Behind(last, isFull);
        _scheduled.Append(stored);
        if (ReferenceEquals(stored, held))
            return true;
        if (call.Format.KeepsWork)
            new FailedWorkStore(state).AddToGap(work.Miss()!);
        if (stored.Hold!.Place == place)
            call.Runner.Observer?.OnFailed(
                work.Title(),
                new OperationRejectedException(
                    $"The subscriber misses this item and the next ones, because there is no room to hold them while it waits for {first.Hold.Cause}. See 'pbft docs grain-calls held-work'."
                )
            );
        return true;
    }

    /// <summary>Describes what a class stores, and all that scheduled work can pass to it.</summary>
    private static string DescribeMessages(GrainClass grain) =>
        $"{grain.Type.IsAssignableTo(typeof(IRemindable))} {SchemaBuilder.Describe(grain, MessageSlot.DeclaredBy(grain))}";
}
