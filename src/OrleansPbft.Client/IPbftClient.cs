using OrleansPbft.Client;

namespace OrleansPbft;

/// <summary>
/// Submits operations and reads to the cluster, and returns the results on which f + 1 replicas agree.
/// <see cref="PbftClient"/> implements this interface, as does the proxy of a client grain inside a silo.
/// </summary>
public interface IPbftClient
{
    /// <summary>
    /// The innermost client, which signs the requests. A client that wraps no other client returns itself.
    /// </summary>
    internal IPbftClient Signer => this;

    /// <summary>True if <see cref="QueryAsync"/> has its reads ordered, so that they get receipts.</summary>
    internal bool OrdersReads => false;

    /// <summary>
    /// Sends a long poll: a read that completes only when the service reports a change or after a time-out. The default
    /// implementation only waits for the polling interval.
    /// </summary>
    internal Task WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
        Task.Delay(GrainClient.PollInterval, cancellationToken);

    /// <summary>
    /// Selects the service that operations are sent to. By default, a client addresses the cluster's first service.
    /// </summary>
    /// <param name="service">
    /// The name under which the service was registered, which is the name of its class by default.
    /// </param>
    /// <returns>A client for that service, which signs and sends its requests through this client.</returns>
    IPbftClient For(string service);

    /// <inheritdoc cref="PbftClient.SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/>
    Task<BundleOutcome> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    );

    /// <inheritdoc cref="PbftClient.QueryAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/>
    Task<BundleOutcome> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    );

    /// <inheritdoc cref="PbftClient.GetReceiptAsync"/>
    Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException("Only a cluster gives receipts.");
}
