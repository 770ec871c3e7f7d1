using System.Runtime.CompilerServices;

namespace OrleansPbft;

/// <summary>
/// A client that remembers where the ledger has its last call, whether that succeeded or threw. Get one from
/// <see cref="ReceiptClientExtensions.WithReceipt"/> for each caller, because concurrent calls have no last one.
/// </summary>
/// <example>
/// <code>
/// var call = client.WithReceipt();
/// await call.GetGrain&lt;IAccount&gt;("alice").Deposit(100);
/// Receipt receipt = await call.GetReceiptAsync();
/// </code>
/// </example>
public sealed class ReceiptClient : IPbftClient
{
    private readonly IPbftClient _client;
    private readonly bool _ordersReads;
    private readonly StrongBox<long?> _last; // shared with the clients of other services

    internal ReceiptClient(IPbftClient client, bool ordersReads, StrongBox<long?>? last = null) =>
        (_client, _ordersReads, _last) = (client, ordersReads, last ?? new());

    /// <summary>
    /// The <see cref="OperationResult.LedgerIndex"/> of the last operation. Null if that got no answer, or the cluster
    /// keeps no ledger.
    /// </summary>
    public long? LedgerIndex => _last.Value;

    bool IPbftClient.HasTransientKey => _client.HasTransientKey;

    IPbftClient IPbftClient.Signer => _client.Signer;

    /// <summary>Gets the receipt of the last operation.</summary>
    /// <inheritdoc cref="PbftClient.GetReceiptAsync" path="/returns"/>
    /// <exception cref="InvalidOperationException">There is no <see cref="LedgerIndex"/>.</exception>
    /// <exception cref="PbftNoReceiptException">
    /// The operation was executed, but its receipt cannot be had now.
    /// </exception>
    public async Task<Receipt> GetReceiptAsync(CancellationToken cancellationToken = default)
    {
        var index = LedgerIndex
            ?? throw new InvalidOperationException(
                "The last call through this client got no answer, or there was none."
            );
        try
        {
            // A user's client would not recognize its own call in an abridged entry.
            return await _client.Signer.GetReceiptAsync(index, cancellationToken);
        }
        catch (PbftException failure)
        {
            throw new PbftNoReceiptException(
                index,
                $"The call was executed, so do not repeat it. But it has no receipt yet. {failure.Message}",
                failure
            );
        }
    }

    /// <inheritdoc/>
    public IPbftClient For(string service) => new ReceiptClient(_client.For(service), _ordersReads, _last);

    /// <inheritdoc/>
    public Task<BundleOutcome> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    ) => TrackAsync(() => _client.SubmitAsync(operations, cancellationToken));

    /// <summary>Has read-only operations ordered, because only those have receipts.</summary>
    /// <inheritdoc cref="SubmitAsync"/>
    public Task<BundleOutcome> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    ) =>
        _ordersReads
            ? SubmitAsync(operations, cancellationToken)
            : TrackAsync(() => _client.QueryAsync(operations, cancellationToken));

    Task<Receipt> IPbftClient.GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
        _client.GetReceiptAsync(ledgerIndex, cancellationToken);

    Task IPbftClient.WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
        _client.WaitAsync(operation, cancellationToken);

    private async Task<BundleOutcome> TrackAsync(Func<Task<BundleOutcome>> call)
    {
        _last.Value = null;
        var outcome = await call();
        _last.Value = outcome.Results[^1].LedgerIndex;
        return outcome;
    }
}

/// <summary>Gets receipts with calls.</summary>
public static class ReceiptClientExtensions
{
    /// <summary>Gets a client for a call that needs a receipt. It has the same key, and orders reads too.</summary>
    /// <exception cref="NotSupportedException">The cluster keeps no ledger. Nothing was sent.</exception>
    public static ReceiptClient WithReceipt(this IPbftClient client)
    {
        ArgumentNullException.ThrowIfNull(client);
        _ = new LedgerClient(client);
        return new(client, ordersReads: true);
    }
}
