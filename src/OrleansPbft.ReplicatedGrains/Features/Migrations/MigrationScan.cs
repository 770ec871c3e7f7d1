using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The scan that migrates the grains which nobody calls, and purges their retired values (ADR 0090).</summary>
/// <remarks>
/// Each <see cref="MigrationInvocation"/> is a transaction with the full limits, so a failure undoes only that step. The
/// grain is then listed as failed. Further passes try the failed grains again, with backoff, for as long as there are any.
/// </remarks>
/// <param name="Retries">How many passes have ended with failed grains.</param>
/// <param name="Entry">See <see cref="MigrationInvocation.NextEntry"/>. It belongs to the grain with the key.</param>
/// <param name="Error">Why the slice has failed as a whole when it had only its first step; null if it has not.</param>
internal sealed record MigrationScan(
    string Grain,
    string Key,
    string Name,
    long Due,
    string Prefix,
    string Last,
    int Suspects = 0,
    int Retries = 0,
    string? Entry = null,
    string? Error = null
) : GrainScan(Grain, Key, Name, Due, Prefix, Last, Suspects)
{
    /// <summary>The discriminator of this kind of work in its stored form.</summary>
    public const string Kind = "migration";

    /// <summary>A step that makes a slice write more than this part of an outcome gets a slice of its own.</summary>
    private const int OutcomeShare = 4;

    public override string Describe() => "scan for";

    /// <remarks>Only a step that writes too much fails its slice, so that step is tried alone, and then counts as failed.</remarks>
    public override ScheduledWork AfterFailure(Instant now, string error) =>
        Error is not null ? base.AfterFailure(now, error)
        : MaxGrains == 1 ? this with { Due = now.Microseconds, Error = error }
        : this with { Due = now.Microseconds, Suspects = MaxSliceGrains };

    public override void Run(GrainTransaction transaction)
    {
        var (state, now) = (transaction.State, transaction.Timestamp);
        if (transaction.Classes.Find(Grain) is not { } grain)
            return;
        var store = new MigrationStore(state, grain);
        if (store.Progress is var progress && progress.Scan != Prefix)
            return;

        transaction.UseSchema(grain); // holds the scan while the class would misread its data
        var keys = progress.IsScanning ? state.Keys($"{Grain}/", Key, Last + '\0') : state.Keys(progress.Failures, Key);
        var (next, entry, scanned) = RunSlice(transaction, store, [.. keys.Take(MaxGrains + 1)]);

        progress = store.Progress;
        if (progress.IsScanning)
            store.Save(
                progress with
                {
                    IsScanning = next is not null,
                    IsMigrating = progress.IsMigrating && next is not null,
                    Scanned = progress.Scanned + scanned,
                }
            );
        if (next is null && progress is { IsMigrating: true, Failed: > 0 })
            store.Invalidate(transaction.Call!);
        if (next is null && grain.Version > 0)
            new HeldWork(state).Wake(transaction.Ordered);
        var successor = (MigrationScan)ContinueAt(next ?? "", now) with { Entry = entry, Error = null };
        if (next is not null)
            new Reminders(state).Add(successor);
        else if (progress.Failed > 0)
            new Reminders(state).Add(
                (successor with { Retries = Retries + 1 }).BackOff(now, Retries) with
                {
                    WaitingSince = null,
                }
            );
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
        var isResumed = keys.FirstOrDefault() == Key;
        var (index, entry) = (0, isResumed ? Entry : null);
        var error =
            Postponements >= MaxPostponements
                ? "It hangs, or the replicas differ on it. See 'pbft docs determinism'."
                : Error;
        for (var steps = 0; index < keys.Length && steps < MaxGrains && call.Steps <= maxSteps; steps++)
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

        return (keys.ElementAtOrDefault(index), entry, index);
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
        var (call, grain, path) = (outer.Call!, store.Class, new GrainPath(Grain, key));
        var record = GrainMeter.Paused(() => new GrainRecord(outer.State.FindBytes($"{path}")));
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

        store.SetFailure(call, key, new(migration?.Number ?? 0, error));
        foreach (var feature in migration is null ? [] : outer.Features)
            feature.OnMigrationFailed(outer, grain, key);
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
            return call.InTransaction<string?>(
                caller: null,
                transaction =>
                {
                    transaction.RunWithoutCaller(step);
                    return null;
                },
                isNested: true
            );
        }
        catch (OperationRejectedException failure)
        {
            call.State.RollbackTo(savepoint);
            call.Steps += GrainPrices.StepsPerFailure;
            if (call.Ordered!.WaitsFor is null) // for example, for the migration of a grain that this one calls
                call.Runner.Observer?.OnFailed(
                    $"The migration {step}",
                    new OperationRejectedException($"{step.Path}: {failure.Message}", failure.InnerException ?? failure)
                );
            return GrainFailure.Shorten(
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
