namespace OrleansPbft.Server;

/// <summary>
/// Refuses Orleans calls that a rollback could not undo, before they are sent: those that replicated code makes,
/// and writes to replicas from inside an Orleans transaction or from Orleans' dashboard.
/// </summary>
internal sealed class TransactionBoundary : IOutgoingGrainCallFilter
{
    public Task Invoke(IOutgoingGrainCallContext context)
    {
        if (ExecutionScope.Current is { } scope)
            throw scope.Refuse($"{NameOf(context)} through Orleans");
        if (OrleansTransaction.IsActive && WritesToReplicas(context))
            throw OrleansTransaction.Refuse(NameOf(context));
        if (IsOfDashboard(context) && WritesToReplicas(context))
            throw new NotSupportedException(
                $"Orleans' dashboard may call only [ReadOnly] methods, and not {NameOf(context)}."
            );
        return context.Invoke();
    }

    /// <summary>To show a state, the dashboard calls each method without parameters that returns the state's type.</summary>
    private static bool IsOfDashboard(IOutgoingGrainCallContext context) =>
        context.SourceContext?.GrainInstance?.GetType() is { Name: "DashboardGrain", Namespace: { } name }
        && (
            name.StartsWith("Orleans.Dashboard", StringComparison.Ordinal)
            || name.StartsWith("OrleansDashboard", StringComparison.Ordinal)
        );

    private static bool WritesToReplicas(IOutgoingGrainCallContext context) =>
        context.InterfaceMethod.DeclaringType == typeof(IClientGrain)
            ? context.InterfaceMethod.Name == nameof(IClientGrain.Submit)
            : context.Request is EncodedGrainCall && !GrainMethod.Of(context.InterfaceMethod).IsReadOnly;

    private static string NameOf(IOutgoingGrainCallContext context) =>
        $"{context.InterfaceMethod.DeclaringType!.Name}.{context.InterfaceMethod.Name}";
}
