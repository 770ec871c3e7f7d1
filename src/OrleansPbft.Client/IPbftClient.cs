using OrleansPbft.Client;

namespace OrleansPbft;

/// <summary>
/// Submits operations and reads to the cluster, and returns what f + 1 replicas agreed on. It is a
/// <see cref="PbftClient"/>, or a grain that wraps one.
/// </summary>
public interface IPbftClient
{
    /// <summary>True if its key may change between two calls.</summary>
    internal bool HasTransientKey => false;

    /// <summary>The client that this one wraps, or itself.</summary>
    internal IPbftClient Signer => this;

    /// <summary>Waits until the service answers a read that waits for a change, or for some time.</summary>
    internal Task WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
        Task.Delay(GrainClient.PollInterval, cancellationToken);

    /// <summary>
    /// Gets a client of another service of the cluster, in the same session. Without it, operations are for the
    /// cluster's first service.
    /// </summary>
    /// <param name="service">
    /// The service's name, which is that of its class unless it was added under another one.
    /// </param>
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
