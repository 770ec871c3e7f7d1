namespace OrleansPbft.ReplicatedGrains;

/// <summary>Wakes the work that was held under other classes or approved removals, and takes decisions on failed work.</summary>
internal sealed class WorkFeature : CheckedFeature
{
    private FailedWorkImport? _imported;

    public override bool IsOutdated(
        ServiceState state,
        GrainClasses classes,
        RemovalConsent removals,
        GrainFormat format
    ) => state.Get(Formats.Text, HeldWork.BuildKey) is { } build && build != WorkHolder.DigestOf(classes, removals);

    public override void Reconcile(RunningCall call)
    {
        if (!IsOutdated(call.State, call.Classes, call.Runner.Settings.Removals, call.Format))
            return;
        call.State.Delete(HeldWork.BuildKey);
        call.Ordered!.Effects |= new HeldWork(call.State).Wake();
    }

    public override void OnLoaded(GrainActivation grain)
    {
        if (grain.Transaction.Work is not null)
            new WorkHolder(grain.Transaction.State).RequireTurn(grain.Transaction, grain.Path);
    }

    /// <remarks>Without an override of the owners, a grain that has only cleared its states goes on with the same owner.</remarks>
    public override void OnSaved(GrainActivation grain, Invocation call)
    {
        if (
            grain
                is {
                    Exists: true,
                    Record.Members: [],
                    Transaction: { Format.KeepsWork: true, Call.Ordered: { } ordered }
                }
            && (grain.IsDeleted || grain.Class.NamesOwners)
        )
            new FailedWorkStore(grain.Transaction.State).OnEnded(grain.Path, ordered.NextPosition);
    }

    public override byte[]? TryAnswer(BuiltInCall call) =>
        call is { Name: nameof(GrainCall.DecideWork), MayWrite: true }
            ? ServiceJson.Encode(
                new FailedWorkCalls(call.Transaction).Decide(call.Required<WorkDecision>(0), call.Required<byte[]>(1))
            )
            : null;

    /// <remarks>An upgrade deletes no failed work, and a later build may be able to read it. So that work refuses no upgrade.</remarks>
    public override void FindLosses(StoredStateCheck check) =>
        check.Work.AddRange(
            FindUnreadable(check)
                .Select(static calls => $"{calls} Retry or discard them first, with 'pbft grains failed'.")
        );

    public override bool TryImport(GrainImport import, RowKind kind, string key, ReadOnlyMemory<byte> value)
    {
        if (kind.Prefix != FailedWorkStore.ById || !import.Format.ImportsFailedWork)
            return false;
        (_imported ??= new(import)).Collect(value);
        return true;
    }

    public override void ConvertImported(RowKind kind, string key, ReadOnlyMemory<byte> value) =>
        _imported?.Convert(kind, key, value);

    public override void EndChecking(GrainImport import)
    {
        if (_imported is null)
            return;
        var (kept, gaps) = new FailedWorkStore(import.State).Count;
        import.Notes.Add(
            $"It carries failed work under new ids: {Removal.DescribeCount(kept, "call")} and {Removal.DescribeCount(gaps, "gap")}. See 'pbft grains failed list'."
        );
        using var transaction = new GrainTransaction(import.Classes, import.State, import.Format);
        import.Notes.AddRange(FindUnreadable(new(transaction, import.Options)));
    }

    private static IEnumerable<string> FindUnreadable(StoredStateCheck check) =>
        new FailedWorkStore(check.State)
            .All.Where(failed =>
                failed.Missed == 0
                && (
                    check.GoneTypes.Contains(failed.Work.Grain)
                    || failed.Work.FindLoss(check) is not null
                    || (failed.Work is StreamItem item && new StreamReceiver(item).HasLostPublisher(check.Transaction))
                )
            )
            .CountBy(static failed => failed.Method)
            .Select(static method =>
                $"Nobody can retry {Removal.DescribeCount(method.Value, "failed call")} of {method.Key}."
            );
}
