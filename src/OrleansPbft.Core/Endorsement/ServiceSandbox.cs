namespace OrleansPbft.Core;

/// <summary>
/// The place where a <see cref="ServiceJob"/> runs the application's code. It has a second instance (a runner) of each
/// <see cref="IEndorsedService"/>, which works on a private fork of the service's table. One job at a time uses it.
/// </summary>
/// <remarks>
/// An abandoned job may leave a runner in any state, or may still be using it. So the sandbox is then closed for good,
/// and the replica makes a new sandbox.
/// </remarks>
internal sealed class ServiceSandbox
{
    private readonly IStateMachine[] _services;
    private readonly EndorsedServices _endorsed;
    private readonly StateBuffer _buffer;
    private readonly TableLease _lease = new();
    private readonly StateTable?[] _forks;
    private volatile string? _problem;

    public ServiceSandbox(
        ProtocolOptions options,
        IStateMachine[] services,
        StateBuffer buffer,
        OperationFailureHandler onFailed
    )
    {
        _services = [.. services.Select(service => (service as IEndorsedService)?.CreateRunner(options) ?? service)];
        _endorsed = EndorsedServices.Of(services);
        _buffer = buffer;
        _forks = new StateTable?[services.Length];
        ICountedService[] counted = [.. _services.OfType<IEndorsedService>().OfType<ICountedService>()];
        Runner = new(options, _services, counted, (operation, failure) =>
        {
            // The operations of a closed sandbox fail because they get no rows, which is no news for the operator.
            if (Problem is null)
                onFailed(operation, failure);
        });
    }

    public OperationRunner Runner { get; }

    /// <summary>Why the sandbox was closed; null while it can be used.</summary>
    public string? Problem => _problem;

    /// <summary>Discards all that was written in the sandbox.</summary>
    public void Reset() => Array.Clear(_forks);

    /// <summary>
    /// Returns the runner for an operation, with the replica's rows and all that this job has written.
    /// </summary>
    public IEndorsedService Open(ReadOnlySpan<byte> operation)
    {
        var index = _endorsed.Find(operation)!.Value;
        if (_forks[index] is null)
        {
            var isRestored = _services[index].Restore(_forks[index] = new(_buffer.Tables[index + 1], _lease));
            Invariant.Require(isRestored, "a runner can restore its service's state");
        }

        return (IEndorsedService)_services[index];
    }

    /// <summary>
    /// Runs an operation, and adds its result to the <see cref="Runner"/>. Returns false if the job must end.
    /// </summary>
    public bool TryRun(
        IEndorsedService service,
        ReadOnlyMemory<byte> operation,
        in OperationContext context,
        bool isRead,
        ICallMonitor? monitor
    )
    {
        monitor?.OnOperation(context.Position);
        service.OnRunning(context.Client, monitor);
        Runner.Run(operation.Span, context, isRead, service);
        return Problem is null;
    }

    public ReadOnlyMemory<byte> WithoutAddress(ReadOnlyMemory<byte> operation) =>
        ServiceAddress.Remove(operation, _services.Length);

    /// <summary>Ends all access to the replica's tables. When this returns, the replica may change them.</summary>
    public void Close(string problem)
    {
        // The problem is set first. So a job that was refused a row discards its result, even if the application's code
        // has swallowed the exception.
        _problem ??= problem;
        foreach (var table in _buffer.Tables)
            table.Revoke(_lease);
    }
}
