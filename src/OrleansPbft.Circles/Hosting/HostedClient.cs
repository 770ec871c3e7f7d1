namespace OrleansPbft.Circles;

/// <summary>The client of a host's own services and of its socket. It traces the calls.</summary>
/// <param name="contracts">What a guest's program knows of the grains, because a guest cannot ask; null for a party.</param>
internal sealed class HostedClient(IPbftClient inner, ClusterId circle, GrainContract[]? contracts) : IPbftClient
{
    private static readonly byte[] Describe = GrainCall.Describe.Encode();

    public ClientId Id => inner.Id;

    public IPbftClient Signer => this;

    public bool ReachesPrivateGrains => true;

    public ClusterId? StateId => circle;

    public IPbftClient For(string service)
    {
        _ = inner.For(service); // throws for all but grains
        return this;
    }

    public Task<BundleAnswer> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => CircleSpans.TraceAsync(operations, () => inner.SubmitAsync(operations, cancellationToken));

    public Task<BundleAnswer> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) =>
        contracts is not null && operations is [var only] && only.Span.SequenceEqual(Describe)
            ? Task.FromResult(
                new BundleAnswer([new(ExecutionStatus.Done, ServiceJson.Encode(contracts))], default, default, default)
            )
            : CircleSpans.TraceAsync(operations, () => inner.QueryAsync(operations, cancellationToken));

    public Task WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
        inner.WaitAsync(operation, cancellationToken);

    public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
        inner.GetReceiptAsync(ledgerIndex, cancellationToken);
}
