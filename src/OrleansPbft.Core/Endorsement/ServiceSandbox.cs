namespace OrleansPbft.Core;

/// <summary>
/// The place where a <see cref="ServiceJob"/> runs the application's code: an <see cref="ICallRunner"/>, and a snapshot
/// of its service's table. One job at a time uses it.
/// </summary>
/// <remarks>
/// An abandoned job may leave the runner in any state, or may still be using it. So the sandbox is then closed
/// permanently, and the replica creates a new sandbox.
/// </remarks>
internal sealed class ServiceSandbox
{
    private static readonly OperationResult Mixed = new(
        ExecutionStatus.Rejected,
        Encoding.UTF8.GetBytes(EndorsedServices.MixedRequest.ToString())
    );

    private readonly EndorsedServices _endorsed;
    private readonly ICallRunner _runner;
    private readonly TableBuffer _table;
    private readonly TableLease _lease = new();
    private readonly StateTable _snapshot;
    private volatile string? _problem;

    public ServiceSandbox(
        ProtocolOptions options,
        IEndorsedService service,
        EndorsedServices endorsed,
        TableBuffer table,
        OperationFailureHandler onFailed
    )
    {
        Options = options;
        Results = new(options);
        _endorsed = endorsed;
        _table = table;
        _snapshot = new(table, _lease);
        _runner = service.CreateRunner(options, (operation, caller, failure) =>
        {
            // The calls of a closed sandbox fail because they cannot read rows, which is not worth reporting.
            if (Problem is null)
                onFailed(operation, caller, failure);
        });
    }

    public ProtocolOptions Options { get; }

    /// <summary>For the results of the job's current request or read.</summary>
    public OperationResultsBuilder Results { get; }

    /// <inheritdoc cref="WriteSet.Weight"/>
    public long WrittenWeight => _snapshot.WrittenWeight;

    /// <summary>Why the sandbox was closed; null while it can be used.</summary>
    public string? Problem => _problem;

    /// <summary>Begins a job with the replica's rows, and discards what earlier jobs have written.</summary>
    public void Open()
    {
        _snapshot.Rebase(_table);
        _runner.Open(_snapshot);
    }

    /// <inheritdoc cref="ICallRunner.Run"/>
    public TriedCall Run(ReadOnlyMemory<byte> operation, in OperationContext context, ICallMonitor? monitor)
    {
        monitor?.OnOperation(context.Position);
        return _endorsed.Includes(operation.Span)
            ? UnlessClosed(_runner.Run(WithoutAddress(operation), context, monitor))
            : new CallOutcome.Encoder().Encode(Mixed, _snapshot.Header, notes: [], changes: []);
    }

    /// <inheritdoc cref="ICallRunner.Query"/>
    public AnsweredCall Query(ReadOnlyMemory<byte> operation, ClientId client, ICallMonitor? monitor) =>
        _endorsed.Includes(operation.Span)
            ? UnlessClosed(_runner.Query(WithoutAddress(operation), client, monitor))
            : new(Mixed);

    /// <summary>Ends all access to the replica's table. When this returns, the replica may change the table.</summary>
    public void Close(string problem)
    {
        // The problem is set first. So a call that was refused a row loses its result, even if the application's code
        // has swallowed the exception.
        _problem ??= problem;
        _table.Revoke(_lease);
    }

    private T UnlessClosed<T>(T computed) => Problem is null ? computed : throw new CallAbandonedException();

    private ReadOnlySpan<byte> WithoutAddress(ReadOnlyMemory<byte> operation) =>
        ServiceAddress.Remove(operation, _endorsed.Count).Span;
}
