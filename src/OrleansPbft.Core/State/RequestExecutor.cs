namespace OrleansPbft.Core;

/// <summary>
/// Executes the operations of one admitted request at a time, records them in the ledger, and builds their results.
/// Call <see cref="Begin"/>, then <see cref="Run"/> or <see cref="Apply"/>, and then <see cref="End"/>.
/// </summary>
/// <param name="requireState">Throws if a damaged row was read, so that no wrong result is recorded.</param>
internal sealed class RequestExecutor(
    ProtocolOptions options,
    IStateMachine[] services,
    OperationFailureHandler onFailed,
    Action requireState
)
{
    private readonly EndorsedServices _endorsed = EndorsedServices.Of(services);
    private readonly OperationRunner _runner = new(
        options,
        services,
        [.. services.OfType<ICountedService>()],
        onFailed
    );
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
    public void Run(Batch batch, Request request, OperationContext context)
    {
        foreach (var operation in request.Operations)
        {
            _runner.Run(
                operation.Span,
                context with
                {
                    Seed = OperationRunner.SeedOf(batch.Digest, context.Position),
                },
                isRead: false,
                endorsed: null
            );
            EndOperation(operation.Span, ref context);
        }
    }

    /// <summary>Takes a request's results and writes from its outcome. No code of the application runs.</summary>
    /// <param name="encoded">The <see cref="RequestOutcome"/>; empty if the replicas did not agree.</param>
    public void Apply(
        Request request,
        OperationContext context,
        ReadOnlyMemory<byte> encoded,
        object?[]? traces,
        StateBuffer buffer
    )
    {
        var index = _endorsed.Find(request.Operations[0].Span)!.Value;
        var service = (IEndorsedService)services[index];
        if (encoded.IsEmpty)
        {
            FailAsNotAgreed(service, request, context);
            return;
        }

        var outcome = RequestOutcome.Read(encoded);
        Invariant.Require(
            OperationResults.TryRead(outcome.Results, out var results),
            "a correct replica has computed the outcome"
        );
        var table = service.State;
        table.CommitTo(buffer.Tables[index + 1]);
        outcome.ApplyTo(buffer.Tables[index + 1]);
        table.Rebase(buffer.Tables[index + 1]);
        service.OnWritten(outcome.Writes);
        for (var i = 0; i < request.Operations.Length; i++)
        {
            _runner.Results.Add(results[i].Status, results[i].Data.Span);
            service.OnApplied(context, outcome.Notes[i], traces?[i]);
            EndOperation(request.Operations[i].Span, ref context);
        }
    }

    private void FailAsNotAgreed(IEndorsedService service, Request request, OperationContext context)
    {
        if (request.Operations is [var only])
            service.OnDiscarded(ServiceAddress.Remove(only, services.Length).Span, context);
        foreach (var operation in request.Operations)
        {
            _runner.Results.Add(OperationStatus.NotAgreed, []);
            EndOperation(operation.Span, ref context);
        }
    }

    /// <summary>
    /// Gives the ledger the operation whose result was just added, and moves on to the next position.
    /// </summary>
    private void EndOperation(ReadOnlySpan<byte> operation, ref OperationContext context)
    {
        requireState();
        if (_ledger?.TryAppend(context, operation, _runner.Results.Last, WasPrivileged(operation)) == false)
            _runner.Results.MarkLastUnrecorded();
        context = context with { Position = context.Position + 1 };
    }

    private bool WasPrivileged(ReadOnlySpan<byte> lastOperation) =>
        _runner.Results.Last.Status == OperationStatus.Done
        && services[ServiceAddress.Take(ref lastOperation, services.Length)].WasLastPrivileged;
}
