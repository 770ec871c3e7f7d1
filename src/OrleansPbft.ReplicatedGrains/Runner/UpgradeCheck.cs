namespace OrleansPbft.ReplicatedGrains;

/// <summary>Runs a <see cref="StoredStateCheck"/> over a whole saved state, with all features.</summary>
internal static class UpgradeCheck
{
    /// <summary>Compares these classes with the stored schemas, and reads everything that is stored. Nothing changes.</summary>
    /// <param name="consent">The removals that are approved; null for none.</param>
    /// <returns>
    /// One message for each grain type that would lose data, with its conflicts or else its first loss. And one for each
    /// removal without which a class cannot be called.
    /// </returns>
    public static IReadOnlyList<string> FindLosses(
        GrainClasses classes,
        StateTable saved,
        ProtocolOptions options,
        RemovalConsent? consent = null
    )
    {
        consent ??= RemovalConsent.None;
        var found = Run(saved, () => Scan(classes, saved, options, begun: RemovalConsent.None, assumed: consent));
        return
        [
            .. found.Losses,
            .. consent
                .FindMissing(found.Removals)
                .Where(static removal => removal.TouchesData && Removal.BlocksCalls(removal.Name))
                .Select(static removal => $"The removal {removal} It is not approved. {Removal.Manual}"),
        ];
    }

    /// <inheritdoc cref="IUpgradePreview.Preview"/>
    /// <param name="consent">The removals that are approved already.</param>
    public static UpgradePreview Preview(
        GrainClasses classes,
        StateTable saved,
        ProtocolOptions options,
        RemovalConsent consent
    ) => Run(saved, () => Scan(classes, saved, options, consent, assumed: RemovalConsent.All));

    private static UpgradePreview Run(StateTable saved, Func<UpgradePreview> scan)
    {
        var savepoint = saved.Save();
        var found = GrainStack.Run(scan);
        saved.RollbackTo(savepoint);
        return found;
    }

    /// <param name="begun">The removals of types that the running replicas carry out, beyond what the state shows.</param>
    /// <param name="assumed">The removals of types whose data need not be readable.</param>
    private static UpgradePreview Scan(
        GrainClasses classes,
        StateTable saved,
        ProtocolOptions options,
        RemovalConsent begun,
        RemovalConsent assumed
    )
    {
        var store = new OrderedStore();
        var values = new ServiceState(store, GrainMeter.ChargeLoaded);
        if (!store.Restore(saved))
            return new(["The saved state is not a state of replicated grains."], [], []);
        using var culture = CommonCulture.Enter();
        using var scan = new GrainTransaction(classes, values, GrainFormat.Of(options));
        var features = GrainFeatures.CreateChecked();
        var check = new StoredStateCheck(scan, options)
        {
            GoneTypes =
            [
                .. new RemovedTypes(values, classes).All.Where(type => assumed.Allows(RemovedTypes.NameOf(type))),
            ],
        };
        var losses = check.Losses;
        check.Begin(features, begun);
        // All data other than the grains' records, such as entries, has keys that begin with a tilde. Names that begin
        // outside of ASCII come after those.
        var records = values
            .RangeBytes("")
            .TakeWhile(static entry => entry.Key is not [>= '~', ..])
            .Concat(values.RangeBytes("", from: $"{(char)('~' + 1)}"));
        foreach (var (key, bytes) in records)
        {
            var path = GrainPath.Parse(key)!.Value;
            if (!losses.ContainsKey(path.Name) && check.FindLoss(path, new(bytes), readsEntries: true) is { } loss)
                losses.Add(path.Name, $"{path}: {loss}");
        }

        foreach (var work in new WorkStore(values).All.SelectMany(first => WithSuccessors(values, first)))
        {
            if (work.FindLoss(check) is not { } loss)
                continue;
            if (work.Hold is not null)
                check.GiveUp(work, loss);
            else
                losses.TryAdd(
                    work.Grain,
                    $"{work.Path} has the {(work is OneWayCall ? "waiting call" : work.Describe())} {work.Name}, but {loss}"
                );
        }

        foreach (var feature in features)
            feature.FindLosses(check);

        return new([.. losses.Values], check.FindRemovals(features), [.. check.Work])
        {
            Pasts = RemovedPast.FindChoices(values, classes, check.Format),
        };
    }

    private static IEnumerable<ScheduledWork> WithSuccessors(ServiceState state, ScheduledWork first)
    {
        for (var work = first; work is not null; work = work.FindSuccessor(state))
            yield return work;
    }
}
