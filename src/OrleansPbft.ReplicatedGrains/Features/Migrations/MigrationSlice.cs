namespace OrleansPbft.ReplicatedGrains;

/// <summary>Runs one slice of a <see cref="MigrationScan"/>.</summary>
/// <remarks>
/// Each <see cref="MigrationInvocation"/> is a transaction with the full limits, so a failure undoes only that step. The
/// grain is then listed as failed, as is one that needs more than a slice. Further passes try the failed grains again, with backoff, for as long as there are any.
/// </remarks>
internal sealed class MigrationSlice(MigrationScan scan)
{
    /// <summary>A step that makes a slice write more than this part of an outcome gets a slice of its own.</summary>
    private const int OutcomeShare = 4;

    public void Run(GrainTransaction transaction)
    {
        var (state, now) = (transaction.State, transaction.Timestamp);
        if (transaction.Classes.Find(scan.Grain) is not { } grain)
            return;
        var store = new MigrationStore(state, grain);
        if (store.Progress is var progress && progress.Scan != scan.Prefix)
            return;

        transaction.UseSchema(grain); // holds the scan while the class would misread its data
        var keys = progress.IsScanning
            ? state.Keys($"{scan.Grain}/", scan.Key, scan.Last + '\0')
            : state.Keys(progress.Failures, scan.Key);
        var (next, entry, scanned) = RunSlice(transaction, store, [.. keys.Take(scan.MaxGrains + 1)]);

        progress = store.Progress;
        // Indexes and projections also wait for the second pass, which finishes the large grains.
        var isMigrating = progress.IsMigrating && (next is not null || progress is { IsScanning: true, Failed: > 0 });
        if (progress.IsScanning || progress.IsMigrating)
            store.Save(
                progress with
                {
                    IsScanning = progress.IsScanning && next is not null,
                    IsMigrating = isMigrating,
                    Scanned = progress.Scanned + (progress.IsScanning ? scanned : 0),
                }
            );
        if (!isMigrating && progress is { IsMigrating: true, Failed: > 0 })
            store.Invalidate(transaction.Call!);
        if (next is null && grain.Version > 0)
            transaction.Ordered.Effects |= new HeldWork(state).Wake();
        var successor = (MigrationScan)scan.ContinueAt(next ?? "", now) with { Entry = entry, Error = null };
        if (next is null && !progress.IsScanning) // the second pass begins at once
            successor = (MigrationScan)(successor with { Retries = scan.Retries + 1 }).BackOff(now, scan.Retries) with
            {
                WaitingSince = null,
            };
        if (next is null && progress is { IsScanning: false, Failed: > 0 } && transaction.Format.ListsRetries)
            successor = successor with { LastError = DescribeFailure(state, progress) };
        if (next is not null || progress.Failed > 0)
            new WorkStore(state).Add(successor);
    }

    private string DescribeFailure(ServiceState state, MigrationProgress progress)
    {
        var key = state.Keys(progress.Failures).First();
        var error = state.Get(MigrationFailure.Format, progress.Failures + key)!.Error;
        var others = progress.Failed > 1 ? $", like {Removal.DescribeCount(progress.Failed - 1, "other grain")}" : "";
        return FailureText.Shorten($"{scan.Grain}/{key} has failed{others}. {error}", ScheduledWork.MaxErrorChars);
    }

    /// <param name="keys">The first keys that are left. One more than the slice may visit.</param>
    /// <returns>The key and the entry at which the next slice begins, and how many grains this one has finished.</returns>
    private (string? Next, string? Entry, int Scanned) RunSlice(
        GrainTransaction outer,
        MigrationStore store,
        string[] keys
    )
    {
        var (call, state) = (outer.Call!, outer.State);
        var maxSteps = call.Steps + GrainPrices.MaxPageSteps;
        var maxBytes = state.BytesWritten + (call.Runner.Options.MaxOutcomeBytes / OutcomeShare);
        var isResumed = keys.FirstOrDefault() == scan.Key;
        var (index, entry) = (0, isResumed ? scan.Entry : null);
        var error =
            scan.Postponements >= GrainScan.MaxPostponements
                ? "It hangs, or the replicas differ on it. See 'pbft docs determinism'."
                : scan.Error;
        for (var steps = 0; index < keys.Length && steps < scan.MaxGrains && call.Steps <= maxSteps; steps++)
        {
            var savepoint = state.Save();
            var (isDone, nextEntry) = RunStep(outer, store, keys[index], entry, steps == 0 ? error : null);
            if (state.BytesWritten > maxBytes && steps > 0)
            {
                state.RollbackTo(savepoint);
                break;
            }

            (index, entry) = (index + (isDone ? 1 : 0), nextEntry);
            if (state.BytesWritten > maxBytes)
                break;
        }

        if (index > 0 || keys.Length < 2 || scan.MaxGrains == 1 || !store.Progress.IsScanning)
            return (keys.ElementAtOrDefault(index), entry, index);

        // One grain has taken the whole slice. Whoever has made it so large must not keep the others waiting.
        var migration = store.Class.FindMigration(ReadRecord(state, keys[0]));
        SetAside(outer, store, keys[0], migration, "The grain is large, so the scan finishes it after the others.");
        return (keys[1], null, 1);
    }

    private GrainRecord ReadRecord(ServiceState state, string key) =>
        GrainMeter.Paused(() => new GrainRecord(state.FindBytes($"{new GrainPath(scan.Grain, key)}")));

    /// <summary>Leaves a grain to the next pass.</summary>
    private static void SetAside(
        GrainTransaction outer,
        MigrationStore store,
        string key,
        GrainMigration? migration,
        string reason
    )
    {
        store.SetFailure(outer.Call!, key, new(migration?.Number ?? 0, reason));
        foreach (var feature in migration is null ? [] : outer.Features)
            feature.OnMigrationFailed(outer, store.Class, key);
    }

    /// <param name="error">Why the step counts as failed without another attempt; null to run it.</param>
    private (bool IsDone, string? Entry) RunStep(
        GrainTransaction outer,
        MigrationStore store,
        string key,
        string? entry,
        string? error
    )
    {
        var (call, grain, path) = (outer.Call!, store.Class, new GrainPath(scan.Grain, key));
        var record = ReadRecord(outer.State, key);
        var migration = grain.FindMigration(record);
        call.Steps += GrainPrices.StepsPerNestedCall;
        if (record.Members is [] || (migration is null && grain.Retirements is []))
        {
            store.SetFailure(call, key, failure: null);
            return (true, null);
        }

        call.Steps += GrainPrices.StepsPerMigrationStep;
        var step = new MigrationInvocation(grain, path, migration, entry);
        error ??= TryRun(outer, step);
        if (error is null)
            return (step.Grain!.Migration is null && step.NextEntry is null, step.NextEntry);

        SetAside(outer, store, key, migration, error);
        return (true, null);
    }

    /// <returns>Why the step has failed; null if it has not.</returns>
    private static string? TryRun(GrainTransaction outer, MigrationInvocation step)
    {
        var call = outer.Call!;
        var savepoint = call.State.Save();
        try
        {
            outer.Announce(step.Path, step.Name);
            call.InTransaction(caller: null, transaction => transaction.RunWithoutCaller(step), isNested: true);
            return null;
        }
        catch (OperationRejectedException failure)
        {
            call.State.RollbackTo(savepoint);
            call.Steps += GrainPrices.StepsPerFailure;
            // Waiting for an index, or for the pages of a grain that this one calls, is not a fault.
            if (failure.GetBaseException() is not (PbftMigrationPendingException or PbftIndexNotReadyException))
                call.Runner.Observer?.OnFailed(
                    $"The migration {step}",
                    new OperationRejectedException($"{step.Path}: {failure.Message}", failure.InnerException ?? failure)
                );
            return FailureText.Shorten(
                GrainClient.SplitDetails(failure.Message).Message,
                GrainOperation.MaxTracedErrorChars
            );
        }
        finally
        {
            (call.Ordered!.WaitsFor, call.Migration) = (null, null); // the slice itself never waits for these causes
        }
    }
}
