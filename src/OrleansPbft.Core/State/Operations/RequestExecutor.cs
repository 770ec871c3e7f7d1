namespace OrleansPbft.Core;

/// <summary>
/// Executes the operations of one admitted request at a time, records them in the ledger, and builds their results.
/// Call <see cref="Begin"/>, then <see cref="Run"/> or <see cref="Apply"/>, and then <see cref="End"/>.
/// </summary>
internal sealed class RequestExecutor(ReplicatedState state)
{
    private readonly OperationRunner _runner = new(state.Options, [.. state.Services], state.ReportFailure);
    private readonly IReplicatedService[] _services = [.. state.Services];
    private readonly ArrayBufferWriter<byte> _value = new();
    private ILedger? _ledger;
    private long? _firstLedgerIndex;

    public void Begin(Request request, ILedger? ledger)
    {
        _runner.Begin(request.Operations.Length);
        _ledger = ledger;
        _firstLedgerIndex = ledger?.Begin(request);
    }

    /// <inheritdoc cref="OperationRunner.End"/>
    public byte[] End(out long work)
    {
        if (_firstLedgerIndex is { } index)
            _runner.Results.WriteLedgerIndex(index);
        return _runner.End(out work);
    }

    /// <summary>Runs a request of services that need no endorsements.</summary>
    public void Run(Batch batch, Request request, in OperationContext first)
    {
        for (var i = 0; i < request.Operations.Length; i++)
        {
            var context = first.At(i) with { Seed = OperationRunner.SeedOf(batch.Digest, first.Position + i) };
            _runner.Run(request.Operations[i].Span, context, isRead: false);
            Record(request.Operations[i].Span, context);
        }
    }

    /// <summary>Applies a request's outcomes. No code of the application runs.</summary>
    public void Apply(Request request, in OperationContext first, SettledCalls calls)
    {
        var applier = state.EndorsedService.Applier;
        var hasEnded = false;
        for (var i = 0; i < request.Operations.Length; i++)
        {
            var context = first.At(i);
            var operation = ServiceAddress.Remove(request.Operations[i], _services.Length).Span;
            if (calls.HasOutcome(context.Position))
            {
                Invariant.Require(!hasEnded, "a trial that skips a call skips the rest of its request");
                ApplyOutcome(operation, context, calls, applier);
            }
            else if (!hasEnded && calls.FailureAt(context.Position) is { } failure)
            {
                applier.OnDiscarded(operation, context);
                _runner.Results.Add(failure, []);
            }
            else
            {
                hasEnded = true;
                _runner.Results.Add(ExecutionStatus.NotExecuted, []);
            }

            Record(request.Operations[i].Span, context, applier.IsRecorded(operation, context));
        }
    }

    private void ApplyOutcome(
        ReadOnlySpan<byte> operation,
        in OperationContext context,
        SettledCalls calls,
        IOutcomeApplier applier
    )
    {
        var (rows, table) = (applier.State, state.EndorsedTable);
        rows.CommitTo(table);
        TriedCall? own = context.Position < calls.Own.Length ? calls.Own.Span[context.Position] : null;
        var outcome = CallOutcome.Read(calls.Outcomes[context.Position], maxRows: own is null ? int.MaxValue : 0);
        var changes = own?.Changes ?? outcome.Expand(table, operation, _value);
        foreach (var change in changes)
            table.Replace(change);
        table.Header = [.. outcome.Header.Span];
        rows.Rebase(table);
        applier.OnApplied(context, changes, outcome.Notes, own?.Trace);
        _runner.Results.Add(outcome.Result.Status, outcome.Result.Data.Span);
    }

    /// <summary>Gives the ledger the operation whose result was just added, unless that operation has not begun.</summary>
    private void Record(ReadOnlySpan<byte> operation, in OperationContext context, bool isRecorded = true)
    {
        state.Damage.RequireState(); // so that no wrong result is recorded
        if (_ledger is null)
            return;
        var result = _runner.Results.Last;
        if (
            result.Status == ExecutionStatus.NotExecuted
            || !isRecorded
            || !_ledger.TryAppend(context, operation, result, WasPrivileged(operation))
        )
            _runner.Results.MarkLastUnrecorded();
    }

    private bool WasPrivileged(ReadOnlySpan<byte> lastOperation) =>
        _runner.Results.Last.Status == ExecutionStatus.Done
        && _services[ServiceAddress.Take(ref lastOperation, _services.Length)].WasLastPrivileged;
}
