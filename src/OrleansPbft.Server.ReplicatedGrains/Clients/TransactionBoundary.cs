using Orleans.Transactions;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Services;

namespace OrleansPbft.Server;

/// <summary>
/// Refuses Orleans calls that a rollback could not undo, before they are sent: those that replicated code makes,
/// and writes to replicas from inside an Orleans transaction.
/// </summary>
internal sealed class TransactionBoundary : IOutgoingGrainCallFilter
{
    public Task Invoke(IOutgoingGrainCallContext context)
    {
        if (ExecutionScope.Current is { } scope)
            throw scope.Refuse($"{NameOf(context)} through Orleans");
        if (TransactionContext.GetTransactionInfo() is null || !WritesToReplicas(context))
            return context.Invoke();
        throw new NotSupportedException(
            $"{NameOf(context)} was called inside an Orleans transaction, whose abort could not undo the call. The call was not sent. "
                + "Call it outside of the transaction, or make the calling grain a replicated one too: all calls that it makes are one transaction."
        );
    }

    private static bool WritesToReplicas(IOutgoingGrainCallContext context) =>
        context.InterfaceMethod.DeclaringType == typeof(IClientGrain)
            ? context.InterfaceMethod.Name == nameof(IClientGrain.Submit)
            : context.Request is EncodedGrainCall && !GrainMethod.Of(context.InterfaceMethod).IsReadOnly;

    private static string NameOf(IOutgoingGrainCallContext context) =>
        $"{context.InterfaceMethod.DeclaringType!.Name}.{context.InterfaceMethod.Name}";
}
