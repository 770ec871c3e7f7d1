namespace OrleansPbft.Core;

/// <summary>Opens trials and reads of the endorsed service on a replica's state, and names their calls.</summary>
/// <remarks>A sandbox is bound to a table, so a restored state gets a new factory.</remarks>
internal sealed class TrialFactory(ReplicatedState state)
{
    private ServiceSandbox? _sandbox;

    /// <summary>Returns the sandbox for the next job.</summary>
    public ServiceSandbox OpenSandbox() =>
        _sandbox = _sandbox is { Problem: null }
            ? _sandbox
            : new(state.Options, state.EndorsedService, state.Endorsed, state.EndorsedTable, state.ReportFailure);

    /// <summary>Prepares the trial of a draft for the next sequence number; null if the state is not ready for that.</summary>
    public Trial? TryCreate(Batch draft)
    {
        if (state.HasEnded || state.IsCheckpointDue)
            return null;
        try
        {
            var context = state.ContextOf(draft, state.LastExecuted.Next);
            var admitted =
                state.ChangedWeight < state.Options.MaxChangedWeight
                    ? state.Admission.Predict(draft, context.Timestamp)
                    : new bool[state.Endorsed.TriedRequests(draft).Count()];
            return new(OpenSandbox(), draft, admitted, context, state.OutcomeChain);
        }
        catch (DamagedStateException)
        {
            state.Damage.Report();
            return null;
        }
    }

    /// <summary>Names the first few operations of a request or read of an endorsed service, for people.</summary>
    private string Describe(ImmutableArray<ReadOnlyMemory<byte>> operations)
    {
        const int MaxNamed = 3;
        var names =
            from operation in operations.Take(MaxNamed)
            select state.EndorsedService.Describe(ServiceAddress.Remove(operation, state.Services.Count).Span);
        return string.Join(", ", names)
            + (operations.Length > MaxNamed ? $" and {operations.Length - MaxNamed} more" : "");
    }

    /// <summary>Names the operations of a read for an event, with the cause of their problem.</summary>
    public CallReport ReportOf(ImmutableArray<ReadOnlyMemory<byte>> operations, string? cause = null) =>
        new(operations.Length > 1 ? $"one of {Describe(operations)}" : Describe(operations), cause);

    /// <summary>Names a tried call of a batch for an event, with the cause of its problem.</summary>
    public CallReport ReportOf(Batch batch, int position, string? cause = null)
    {
        var (request, index) = batch.Locate(position)!.Value;
        return ReportOf([request.Operations[index]], cause);
    }
}
