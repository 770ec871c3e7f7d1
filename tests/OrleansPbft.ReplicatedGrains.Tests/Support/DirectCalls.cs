using System.Runtime.ExceptionServices;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Runs calls directly on a service's own table, without a batch. A call that fails throws.</summary>
internal static class DirectCalls
{
    public static TriedCall Apply(
        this ReplicatedGrainService service,
        ReadOnlySpan<byte> call,
        OperationContext context
    )
    {
        if (context.FormatVersion == 0)
            context = context with { FormatVersion = service.Options.FormatVersion };
        var tried = OpenRunner(service).Run(call, context, monitor: null);
        service.Applier.OnApplied(
            context,
            tried.Changes,
            CallOutcome.Read(tried.Outcome, maxRows: 0).Notes,
            trace: null
        );
        return tried;
    }

    public static AnsweredCall Query(
        this ReplicatedGrainService service,
        ReadOnlySpan<byte> call,
        ClientId client = default
    ) => OpenRunner(service).Query(call, client, monitor: null);

    private static ICallRunner OpenRunner(ReplicatedGrainService service)
    {
        var runner = service.CreateRunner(service.Options with { MaxBatchBytes = 128 << 20 }, static (_, _, failure) =>
            ExceptionDispatchInfo.Throw(failure)
        );
        runner.Open(service.State);
        return runner;
    }
}
