namespace OrleansPbft.Core;

/// <summary>Runs the built-in services' operations of one request or read at a time. Not thread-safe.</summary>
/// <param name="services">All services, in the order of the cluster.</param>
/// <param name="onFailed">Receives each exception with which an operation fails.</param>
internal sealed class OperationRunner(
    ProtocolOptions options,
    IReplicatedService[] services,
    OperationFailureHandler onFailed
)
{
    private readonly IConfigurationService? _configuration = services[^1] as IConfigurationService;
    private readonly ICountedService[] _counted = [.. services.OfType<ICountedService>()];
    private long _failedWork;

    public OperationResultsBuilder Results { get; } = new(options);

    public static ulong SeedOf(Digest batch, int position)
    {
        // The finaliser of SplitMix64, over the batch's digest and the operation's index in the batch.
        Span<byte> bytes = stackalloc byte[Digest.Bytes];
        batch.CopyTo(bytes);
        var z = BinaryPrimitives.ReadUInt64LittleEndian(bytes) + ((ulong)(position + 1) * 0x9E3779B97F4A7C15);
        z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9;
        z = (z ^ (z >> 27)) * 0x94D049BB133111EB;
        return z ^ (z >> 31);
    }

    /// <summary>Returns the result of an operation that has thrown. A reason that does not fit is left out.</summary>
    /// <remarks>The text of an unexpected exception may differ between runtimes, so the result has none of it.</remarks>
    /// <param name="error">Replaces the message. Grain calls run before ordering, so they keep the text.</param>
    public static OperationResult ResultOf(Exception failure, ProtocolOptions options, BuiltInError? error = null)
    {
        var (status, reason) = failure switch
        {
            OperationRejectedException => (ExecutionStatus.Rejected, failure.Message),
            ResultTooLargeException tooLarge => (ExecutionStatus.ResultTooLarge, tooLarge.Sizes),
            NotExecutedException => (ExecutionStatus.NotExecuted, ""),
            _ => (ExecutionStatus.Failed, ""),
        };
        var data = error?.Bytes ?? Encoding.UTF8.GetBytes(reason);
        return new(status, data.Length <= options.MaxResultDataBytes ? data : []);
    }

    public void Begin(int operations)
    {
        Results.Start(operations);
        _failedWork = 0;
        foreach (var service in _counted)
            service.BeginRequest();
    }

    /// <summary>Returns the results, and their <see cref="Work"/>.</summary>
    public byte[] End(out long work)
    {
        var bytes = Results.ToArray();
        work = bytes.Length + _failedWork;
        foreach (var service in _counted)
            work += service.Steps;
        return bytes;
    }

    /// <summary>Runs one operation unless the reply is full, and adds its result.</summary>
    public void Run(ReadOnlySpan<byte> operation, in OperationContext context, bool isRead)
    {
        Results.StartResult();
        if (Results.IsFull)
        {
            Results.EndResult(ExecutionStatus.NotExecuted);
            return;
        }

        try
        {
            var service = services[ServiceAddress.Take(ref operation, services.Length)];
            if (_configuration?.IsProgramAgreed == false && service != _configuration)
                throw BuiltInError.Reject("program-not-agreed");
            var machine = service as IStateMachine ?? throw EndorsedServices.MixedRequest.ToRejection();
            if (isRead)
                machine.Query(operation, context.Client, Results);
            else
                machine.Apply(operation, context, Results);
            Results.EndResult(ExecutionStatus.Done);
        }
        catch (Exception failure)
            when (isRead || failure is OperationRejectedException || !ReplicatedState.IsOfThisMachine(failure))
        {
            var error = failure is OperationRejectedException ? BuiltInError.Of(failure) : null;
            var (status, reason) = ResultOf(failure, options, error);
            if (status is ExecutionStatus.Rejected or ExecutionStatus.Failed)
                onFailed(operation, context.Client, failure);
            _failedWork += status == ExecutionStatus.ResultTooLarge ? options.MaxResultBytes : Work.OfFailure;
            Results.EndResult(status, reason.Span);
        }
    }
}
