namespace OrleansPbft.ReplicatedGrains;

/// <summary>The context of a grain that is in memory.</summary>
internal sealed class ActivationContext(GrainActivation activation)
    : ReplicatedGrainContext(activation.Transaction, activation.Class.Interface, activation.Path)
{
    public override object? GrainInstance => activation.Instance;

    /// <summary>The services in which Orleans' <c>GetStreamProvider</c> finds the stream provider.</summary>
    public override IServiceProvider ActivationServices { get; } =
        BuiltInTypesAttribute.All.Select(static types => types.Services).OfType<IServiceProvider>().Single();

    public override void Deactivate(
        DeactivationReason deactivationReason,
        CancellationToken cancellationToken = default
    ) => activation.Deactivate();
}
