namespace OrleansPbft;

/// <summary>
/// A client that remembers the index of its last call in the ledger, in order to get a <see cref="Receipt"/> that
/// proves the call. The service may have accepted or refused the call. Concurrent calls would overwrite that index, so
/// each caller should get its own instance from <see cref="ReceiptClientExtensions.WithReceipt"/>.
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
    internal const string Unrecorded =
        "This attempt changed nothing and has no receipt, because clients without a name have used up the ledger's room for such calls. Have the role authority give this client a name, or repeat the call after further writes.";

    private readonly IPbftClient _client;
    private readonly bool _ordersReads;
    private readonly StrongBox<OperationResult?> _last; // shared with the clients that For returns

    internal ReceiptClient(IPbftClient client, bool ordersReads, StrongBox<OperationResult?>? last = null)
    {
        _client = client;
        _ordersReads = ordersReads;
        _last = last ?? new();
    }

    /// <summary>
    /// The <see cref="OperationResult.LedgerIndex"/> of the last operation. Null if that operation received no reply,
    /// or has no ledger entry.
    /// </summary>
    public long? LedgerIndex => _last.Value?.LedgerIndex;

    /// <summary>True if the last operation received a reply.</summary>
    internal bool IsAnswered => _last.Value is not null;

    /// <inheritdoc/>
    public ClientId Id => _client.Id;

    IPbftClient IPbftClient.Signer => _client.Signer;

    /// <summary>Gets the receipt of the last operation.</summary>
    /// <inheritdoc cref="PbftClient.GetReceiptAsync" path="/returns"/>
    /// <exception cref="InvalidOperationException">The last call received no reply, or none was made.</exception>
    /// <exception cref="PbftNoReceiptException">
    /// The operation was executed, but fetching the receipt failed, or the ledger had no space for an entry.
    /// </exception>
    public async Task<Receipt> GetReceiptAsync(CancellationToken cancellationToken = default)
    {
        if (!IsAnswered)
            throw new InvalidOperationException("This client's last call received no reply, or no call was made.");
        var index = LedgerIndex ?? throw new PbftNoReceiptException(ledgerIndex: null, Unrecorded);
        try
        {
            // Ask the innermost client. A UserClient hides recorded calls that do not name that user. Of a large call
            // that changed nothing, the ledger keeps only a hash, which names no user. So the wrapper would hide the
            // user's own call.
            var signer = _client.Signer;
            return await (
                signer.OwnReceipts?.GetAsync(index, cancellationToken)
                ?? signer.GetReceiptAsync(index, cancellationToken)
            );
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
    public Task<BundleAnswer> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    ) => TrackAsync(() => _client.SubmitAsync(operations, cancellationToken));

    /// <summary>Submits read-only operations as an ordered request, because only ordered operations have receipts.</summary>
    /// <inheritdoc cref="SubmitAsync"/>
    public Task<BundleAnswer> QueryAsync(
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

    private async Task<BundleAnswer> TrackAsync(Func<Task<BundleAnswer>> call)
    {
        _last.Value = null;
        var outcome = await call();
        _last.Value = outcome.Results[^1];
        return outcome;
    }
}

/// <summary>Adds receipts to the calls of any <see cref="IPbftClient"/>.</summary>
public static class ReceiptClientExtensions
{
    /// <summary>Wraps a client for a call that needs a receipt.</summary>
    /// <returns>A client with the same key that remembers its last call, and that orders reads as well as writes.</returns>
    /// <exception cref="NotSupportedException">The cluster keeps no ledger. Nothing was sent.</exception>
    public static ReceiptClient WithReceipt(this IPbftClient client)
    {
        ArgumentNullException.ThrowIfNull(client);
        _ = new LedgerClient(client);
        return new(client, ordersReads: !client.Signer.OrdersReads);
    }
}
