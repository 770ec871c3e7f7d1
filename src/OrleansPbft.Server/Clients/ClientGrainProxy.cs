namespace OrleansPbft.Server;

/// <summary>An <see cref="IPbftClient"/> whose methods are calls of a <see cref="ClientGrain"/>.</summary>
/// <param name="skipped">The silo's instance, because a value may arrive through one client and leave through another.</param>
/// <param name="siloKey">The key that signs the requests; null to use the grain activation's own key.</param>
/// <param name="stopped">Once this is cancelled, calls fail at once, because a stopping silo activates no grains.</param>
internal sealed class ClientGrainProxy(
    IClientGrain grain,
    SkippedMembers skipped,
    KeyPair? siloKey = null,
    string? serviceName = null,
    CancellationToken stopped = default
) : IPbftClient
{
    /// <summary>
    /// Reports an exception of Orleans or of a call filter as a <see cref="PbftConnectionException"/>. The silo's
    /// background work, such as reminders, retries after that exception, but ends after an unknown exception.
    /// </summary>
    public bool WrapsCallFailures { get; init; }

    public ClientId Id =>
        siloKey?.ClientId ?? throw new InvalidOperationException("The client grain signs with a key of its own.");

    /// <summary>Describes the cluster's current epoch; null for the silo's own sessions, which need no description.</summary>
    public Func<ClusterInfo>? Describe { get; init; }

    public ClusterInfo? Cluster => Describe?.Invoke();

    public IPbftClient Signer => this;

    ReceiptBatcher IPbftClient.OwnReceipts => field ??= new(this);

    SkippedMembers IPbftClient.Skipped => skipped;

    /// <summary>Gets a client grain that nobody else uses.</summary>
    public static IClientGrain NewGrain(IGrainFactory grains, string name) =>
        grains.GetGrain<IClientGrain>($"{name}-{Guid.NewGuid():N}");

    public IPbftClient For(string service)
    {
        _ = Cluster?.IndexOfService(service); // throws if the cluster lacks the service
        return new ClientGrainProxy(grain, skipped, siloKey, service, stopped)
        {
            WrapsCallFailures = WrapsCallFailures,
            Describe = Describe,
        };
    }

    public Task<BundleAnswer> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) =>
        CallAsync(
            static async (grain, call) => (await grain.Submit(call)).Value,
            MakeCall(operations, cancellationToken)
        );

    public Task<BundleAnswer> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) =>
        CallAsync(
            static async (grain, call) => (await grain.Query(call)).Value,
            MakeCall(operations, cancellationToken)
        );

    Task IPbftClient.WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
        CallAsync(
            static async (grain, call) =>
            {
                try
                {
                    await grain.Wait(call);
                    return true;
                }
                catch (TimeoutException)
                {
                    return false; // a long poll may return early, so Orleans' time-out is no error
                }
            },
            MakeCall([operation], cancellationToken)
        );

    public async Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
        Receipt.Parse(
            await CallAsync((grain, call) => grain.GetReceipt(call, ledgerIndex), MakeCall([], cancellationToken))
        );

    private ClientCall MakeCall(IReadOnlyList<ReadOnlyMemory<byte>> operations, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(operations);
        if (ExecutionScope.Current is { } scope)
            throw scope.Refuse("a PbftClient");
        return new(serviceName, [.. operations], Spans.CallersContext(), siloKey) { Cancellation = cancellationToken };
    }

    /// <summary>Calls the grain, and translates Orleans' exceptions into the exceptions of the PBFT client.</summary>
    private async Task<T> CallAsync<T>(Func<IClientGrain, InProcess<ClientCall>, Task<T>> send, ClientCall call)
    {
        if (stopped.IsCancellationRequested)
            throw new PbftConnectionException(GrainTransport.Stopping, mayHaveExecuted: false);
        try
        {
            return await send(grain, new(call)).WaitAsync(call.Cancellation);
        }
        catch (TimeoutException late)
        {
            throw new PbftTimeoutException(
                "The client grain has not answered within Orleans' ResponseTimeout. The request may still be executed.",
                mayHaveExecuted: true,
                late
            );
        }
        catch (Exception failure) when (WrapsCallFailures && !IsClientException(failure, call))
        {
            throw new PbftConnectionException(
                $"The client grain cannot be reached: {failure.Message}",
                mayHaveExecuted: true,
                failure
            );
        }
    }

    /// <summary>Returns true for the exceptions that the callers of any <see cref="IPbftClient"/> expect.</summary>
    private static bool IsClientException(Exception failure, ClientCall call) =>
        failure is PbftException
        || (failure is ArgumentException or NotSupportedException && call.HasArrived)
        || (failure is OperationCanceledException && call.Cancellation.IsCancellationRequested);
}
