namespace OrleansPbft.ReplicatedGrains;

/// <summary>Runs a getter on stored grains in synthetic calls, each with full limits and no effect.</summary>
internal sealed class GetterProbe(GrainClasses classes, ServiceState state, GrainFormat format)
{
    public GetterProbe(GrainTransaction outer)
        : this(outer.Classes, outer.State, outer.Format) { }

    /// <summary>The cost of all probes so far.</summary>
    public long Steps { get; private set; }

    /// <summary>The grain and the reason of the last failure. A grain that needs a migration is none.</summary>
    public (string Key, Exception Reason)? Failure { get; private set; }

    /// <summary>True if the last grain had no value because it needs a migration.</summary>
    public bool IsUnmigrated { get; private set; }

    /// <returns>The term; null if the grain is not to be listed; or <see cref="IndexRows.Failed"/>.</returns>
    /// <inheritdoc cref="GrainIndex.TermOf" path="/param"/>
    public string? TermOf(GrainIndex index, string key, bool listsNulls) =>
        TryRead(index.Grain, key, grain => TermOf(index, grain, listsNulls), out var term) ? term : IndexRows.Failed;

    /// <returns>False if the getter fails, or the grain needs a migration.</returns>
    public bool TryRead<T>(GrainClass grain, string key, Func<GrainActivation, T> getter, out T? value)
    {
        try
        {
            (value, var mayVary) = Run(grain, key, getter, number: 1);
            if (IsUnmigrated)
                return false;
            return
                !mayVary
                || StructuralComparisons.StructuralEqualityComparer.Equals(
                    Run(grain, key, getter, number: 2).Value,
                    value
                )
                ? true
                : throw new OperationRejectedException(
                    "The value comes from a default that depends on the call, and no call has stored that default yet."
                );
        }
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            Steps += GrainPrices.StepsPerFailure;
            (Failure, value) = ((key, failure), default);
            return false;
        }
    }

    /// <inheritdoc cref="GrainActivation.RunGetter" path="/exception"/>
    public static string? TermOf(GrainIndex index, GrainActivation grain, bool listsNulls) =>
        GrainIndex.TermOf(grain.RunGetter(index.GetterName, () => index.ReadParts(grain.Instance)), listsNulls);

    private (T? Value, bool MayVary) Run<T>(GrainClass type, string key, Func<GrainActivation, T> getter, int number)
    {
        IsUnmigrated = false;
        var budget = new CallBudget();
        var savepoint = state.Save();
        using var scope = ExecutionScope.Enter();
        using var probe = DefaultProbe.Begin(classes, state, format, number, budget);
        try
        {
            var grain = new GrainActivation(probe, type, new(type.Name, key));
            IsUnmigrated = grain.Migration is not null;
            var value = IsUnmigrated ? default : getter(grain);
            scope.ThrowIfEscaped();
            return (value, probe.EnvironmentReads > 0 || grain.HasUsedCall);
        }
        finally
        {
            Steps += GrainPrices.StepsPerNestedCall + budget.Steps;
            state.RollbackTo(savepoint);
        }
    }
}
