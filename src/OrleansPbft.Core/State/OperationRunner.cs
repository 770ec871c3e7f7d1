using System.Buffers.Binary;
using System.Text;

namespace OrleansPbft.Core;

/// <summary>Runs the operations of one request or read at a time, and builds their results. Not thread-safe.</summary>
/// <param name="services">All services, in the order of the cluster.</param>
/// <param name="counted">The services whose counted steps are added to a request's work.</param>
/// <param name="onFailed">Receives each exception with which an operation ends.</param>
internal sealed class OperationRunner(
    ProtocolOptions options,
    IStateMachine[] services,
    ICountedService[] counted,
    OperationFailureHandler onFailed
)
{
    private readonly IConfigurationService? _configuration = services[^1] as IConfigurationService;
    private readonly int _maxBytes =
        options.MaxResultBytes - (services.OfType<ILedger>().Any() ? OperationResults.LedgerIndexBytes : 0);

    public OperationResultsBuilder Results { get; } = new();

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

    public void Begin(int operations)
    {
        Results.Start(operations, _maxBytes);
        foreach (var service in counted)
            service.BeginRequest();
    }

    /// <summary>
    /// Returns the results, and their <see cref="Work"/>. A result that did not fit counts with the largest size.
    /// </summary>
    public byte[] End(out long work)
    {
        var bytes = Results.ToArray();
        work =
            bytes.Length
            + ((long)Results.Oversized * options.MaxResultBytes)
            + ((long)Results.Failures * Work.OfFailure);
        foreach (var service in counted)
            work += service.Steps;
        return bytes;
    }

    /// <summary>Runs one operation and adds its result.</summary>
    /// <param name="endorsed">The endorsed service of the whole request; null if it is for built-in services.</param>
    public void Run(ReadOnlySpan<byte> operation, in OperationContext context, bool isRead, IEndorsedService? endorsed)
    {
        Results.StartResult();
        if (Results.IsFull)
        {
            Results.EndResult(OperationStatus.ResultTooLarge);
            return;
        }

        try
        {
            var service = services[ServiceAddress.Take(ref operation, services.Length)];
            if (service as IEndorsedService != endorsed)
                throw new OperationRejectedException(
                    "Calls of grains cannot share a request with those of another service. Send them separately."
                );
            if (_configuration?.IsProgramAgreed == false && service != _configuration)
                throw new OperationRejectedException("The replicas have yet to agree on their program.");
            if (isRead)
                service.Query(operation, context.Client, Results);
            else if (context.IsStateFull && !service.ChecksQuota)
                ApplyWithoutGrowth(service, operation, context, Results);
            else
                service.Apply(operation, context, Results);
            Results.EndResult(OperationStatus.Done);
        }
        catch (OperationRejectedException rejection)
        {
            onFailed(operation, rejection);
            Results.EndResult(OperationStatus.Rejected, Encoding.UTF8.GetBytes(rejection.Message));
        }
        catch (ResultTooLargeException tooLarge)
        {
            Results.EndTooLarge(tooLarge.Sizes);
        }
        catch (Exception failure) when (isRead || !ReplicatedState.IsOfThisMachine(failure))
        {
            // Replicas must agree on the result. The exception's text may differ between runtimes, so the result holds
            // none of that text.
            onFailed(operation, failure);
            Results.EndResult(OperationStatus.Failed, default);
        }
    }

    private static void ApplyWithoutGrowth(
        IStateMachine service,
        ReadOnlySpan<byte> operation,
        in OperationContext context,
        OperationResultsBuilder results
    )
    {
        var before = service.State.Fork();
        service.Apply(operation, context, results);
        var (sizeBefore, size) = (before.Size, service.State.Size);
        if (size > sizeBefore)
            Invariant.Require(service.Restore(before), "a service can restore the state that it has just had");
        StateQuota.Require(context, sizeBefore, size);
    }
}
