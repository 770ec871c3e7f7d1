using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Computes stored grains' index terms in synthetic calls, each with full limits and no effect.</summary>
internal sealed class IndexProbe(GrainTransaction outer)
{
    /// <summary>The cost of all probes so far.</summary>
    public long Steps { get; private set; }

    /// <summary>The grain and the reason of the last <see cref="IndexStore.Failed"/>. Only for logs.</summary>
    public (string Key, Exception Reason)? Failure { get; private set; }

    /// <summary>True if the last grain had no term because it needs a migration.</summary>
    public bool IsUnmigrated { get; private set; }

    /// <returns>The term; null if the grain is not to be listed; or <see cref="IndexStore.Failed"/>.</returns>
    public string? TermOf(GrainIndex index, string key)
    {
        try
        {
            var (term, mayVary) = Run(index, key, number: 1);
            return !mayVary || Run(index, key, number: 2).Term == term
                ? term
                : throw new OperationRejectedException(
                    "The value comes from a default that depends on the call, and no call has stored that default yet."
                );
        }
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            Steps += GrainPrices.StepsPerFailure;
            Failure = (key, failure);
            return IndexStore.Failed;
        }
    }

    private (string? Term, bool MayVary) Run(GrainIndex index, string key, int number)
    {
        IsUnmigrated = false;
        var budget = new CallBudget();
        var savepoint = outer.State.Save();
        using var scope = ExecutionScope.Enter();
        using var probe = DefaultProbe.Begin(outer.Classes, outer.State, number, budget);
        try
        {
            var grain = new GrainActivation(probe, index.Grain, new(index.Grain.Name, key));
            IsUnmigrated = grain.Migration is not null;
            var term = IsUnmigrated ? IndexStore.Failed : index.TermOf(grain);
            scope.ThrowIfEscaped();
            return (term, probe.EnvironmentReads > 0 || grain.HasUsedCall);
        }
        finally
        {
            Steps += GrainPrices.StepsPerNestedCall + budget.Steps;
            outer.State.RollbackTo(savepoint);
        }
    }
}
