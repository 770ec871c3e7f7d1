namespace OrleansPbft;

/// <summary>
/// Submits operations and reads to the cluster, and returns the results on which f + 1 replicas agree.
/// <see cref="PbftClient"/> implements this interface, and code inside a silo can inject it.
/// </summary>
/// <remarks>
/// Only this library implements the interface, so that later releases can add methods. To log or measure calls, derive
/// from <see cref="DelegatingPbftClient"/>. In unit tests, use <c>ReplicatedGrainTester</c>.
/// </remarks>
public interface IPbftClient
{
    /// <summary>The id by which the replicas know the client. It is derived from the client's public key.</summary>
    ClientId Id { get; }

    /// <summary>The innermost client, which signs the requests. A client that wraps no other client returns itself.</summary>
    internal IPbftClient Signer { get; }

    /// <summary>The cluster that the client calls; null if the client does not know it. Ask the <see cref="Signer"/>.</summary>
    internal ClusterInfo? Cluster => null;

    /// <summary>The newest epoch that the <see cref="Signer"/> has verified; null in a tester.</summary>
    internal ClusterInfo? TrustedCluster => Cluster;

    /// <summary>Seals values with the key of the <see cref="Signer"/>.</summary>
    internal Sealer Sealer =>
        throw new PbftSealingException(
            "A silo's own client cannot seal, because a secret must stay out of the replicas' processes. Use a PbftClient with a key of its own."
        );

    /// <summary>Identifies the grains' state: that of the cluster, or of a circle. Ask the <see cref="Signer"/>.</summary>
    internal ClusterId? StateId => Cluster?.Id;

    /// <summary>The clock by which <see cref="CallRetry"/> waits. Ask the <see cref="Signer"/>.</summary>
    internal TimeProvider Time => TimeProvider.System;

    /// <summary>The types that this client must not send. Ask the <see cref="Signer"/>.</summary>
    internal SkippedMembers Skipped => SkippedMembers.Of(this);

    /// <summary>Fetches the receipts of this client's concurrent calls together; null if it cannot. Ask the <see cref="Signer"/>.</summary>
    internal ReceiptBatcher? OwnReceipts => null;

    /// <summary>True if no replica can read what this client sends to private grains. Ask the <see cref="Signer"/>.</summary>
    internal bool ReachesPrivateGrains => false;

    /// <summary>True if <see cref="QueryAsync"/> orders its reads, so that they have receipts.</summary>
    internal bool OrdersReads => false;

    /// <summary>
    /// Sends a long poll (<see cref="LongPollDispatcher"/>). The default implementation only waits for the polling
    /// interval.
    /// </summary>
    internal Task WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
        Task.Delay(GrainClient.PollInterval, cancellationToken);

    /// <summary>Makes one attempt to read or write chunks of a file. Ask the <see cref="Signer"/>.</summary>
    internal Task<ReadOnlyMemory<byte>> TransferAsync(FileOperation operation, CancellationToken cancellationToken) =>
        operation.SubmitAsync(this, cancellationToken);

    /// <summary>Selects the service that operations are sent to. By default, a client addresses the cluster's first service.</summary>
    /// <param name="service">One of <see cref="ClusterInfo.Services"/>, such as <see cref="PbftServices.Grains"/>.</param>
    /// <returns>A client for that service, which signs and sends its requests through this client.</returns>
    IPbftClient For(string service);

    /// <inheritdoc cref="PbftClient.SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/>
    Task<BundleAnswer> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    );

    /// <inheritdoc cref="PbftClient.QueryAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/>
    Task<BundleAnswer> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    );

    /// <inheritdoc cref="PbftClient.GetReceiptAsync"/>
    Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken = default);
}
