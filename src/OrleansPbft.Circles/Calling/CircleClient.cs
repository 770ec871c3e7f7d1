namespace OrleansPbft.Circles;

/// <summary>What a <see cref="CircleClient"/> calls: a party's host, or a guest.</summary>
internal interface ICircleEndpoint
{
    Task<BundleAnswer> SubmitAsync(Bytes[] operations, CancellationToken cancellationToken);

    Task<BundleAnswer> QueryAsync(Bytes[] operations, CancellationToken cancellationToken);

    Task WaitAsync(Bytes operation, CancellationToken cancellationToken);
}

/// <summary>Calls the private grains of one circle.</summary>
internal sealed class CircleClient(ICircleEndpoint endpoint, string participant, TimeProvider time) : IPbftClient
{
    public ClientId Id { get; } = IdOf(participant);

    public IPbftClient Signer => this;

    public TimeProvider Time => time;

    public bool ReachesPrivateGrains => true;

    /// <summary>A participant's id within its circle. It follows from the name, so that call ids and owners outlast new keys.</summary>
    public static ClientId IdOf(string participant) =>
        ClientId.Of(System.Text.Encoding.UTF8.GetBytes($"OrleansPbft/1 circle participant {participant}"));

    public IPbftClient For(string service) =>
        service == GrainCall.Service
            ? this
            : throw new ArgumentException("A circle has only replicated grains.", nameof(service));

    public Task<BundleAnswer> SubmitAsync(
        IReadOnlyList<Bytes> operations,
        CancellationToken cancellationToken = default
    ) => endpoint.SubmitAsync(Copy(operations), cancellationToken);

    public Task<BundleAnswer> QueryAsync(
        IReadOnlyList<Bytes> operations,
        CancellationToken cancellationToken = default
    ) => endpoint.QueryAsync(Copy(operations), cancellationToken);

    public Task WaitAsync(Bytes operation, CancellationToken cancellationToken) =>
        endpoint.WaitAsync(operation, cancellationToken);

    public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException(
            "A private call has no receipt. Disclose a value, and get the receipt of ICircle.GetDisclosure."
        );

    /// <summary>An operation may still be sent after its caller has stopped waiting, and has reused its buffer.</summary>
    private static Bytes[] Copy(IReadOnlyList<Bytes> operations) =>
        operations.Count == 0 ? throw new ArgumentException("A bundle needs an operation.", nameof(operations))
        : operations.Max(static one => one.Length) is > CircleCaller.MaxCallBytes and var bytes
            ? throw new ArgumentException(
                $"The call is {bytes} bytes long, and the limit for a private call is {CircleCaller.MaxCallBytes}. Spread it over several calls.",
                nameof(operations)
            )
        : [.. operations.Select(static one => (Bytes)one.ToArray())];
}
