namespace OrleansPbft.ReplicatedGrains;

/// <summary>Creates grain references whose calls a client signs and sends to the replicas.</summary>
internal sealed class ClientGrainFactory(IPbftClient client) : RemoteGrainFactory
{
    private static readonly ConditionalWeakTable<IPbftClient, ObserverDispatcher> Hosts = [];

    private readonly GrainClient _client = new(client);

    /// <summary>Receives an error when grain observers have missed calls.</summary>
    public ILogger? Log { get; init; }

    private ObserverDispatcher Observers => Hosts.GetValue(client.Signer, signer => new(signer, Log));

    public override ValueReader Reader => field ??= CreateReader(this, client.Signer.Skipped);

    protected override string? GrainStackTrace => (client.Signer as IFailureSource)?.LastFailure?.StackTrace;

    protected override bool ReachesPrivateGrains => client.Signer.ReachesPrivateGrains;

    protected override TimeProvider Time => client.Signer.Time;

    protected override string? NewCallId(GrainMethod method) =>
        (client.Signer is SigningClient || (ReachesPrivateGrains && client.Signer is not IFailureSource))
        && !method.IsReadOnly
            ? SigningClient.NewCallId()
            : null;

    public override TObserver CreateObjectReference<TObserver>(IGrainObserver obj) =>
        Observers.Add<TObserver>(obj, Reader);

    public override void DeleteObjectReference<TObserver>(IGrainObserver obj) => Observers.Remove(obj);

    protected override async Task<ReadOnlyMemory<byte>> SendAsync(
        GrainCall call,
        GrainMethod method,
        CancellationToken cancellationToken
    )
    {
        if (method.TakesObservers)
            await Observers.ListenAsync().ConfigureAwait(false);
        return (await _client.AskAsync(call, method.IsReadOnly, cancellationToken).ConfigureAwait(false)).Json;
    }
}

/// <summary>
/// A client for unit tests that executes grain calls in its own process, and so can supply the original exception that
/// a grain threw.
/// </summary>
internal interface IFailureSource
{
    Exception? LastFailure { get; }
}
