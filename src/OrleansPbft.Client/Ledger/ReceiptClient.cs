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
    internal const string Unrecorded =
        "The call changed nothing and has no receipt, because clients without a name have used up the ledger's room for such calls. Have the role authority give this client a name, or repeat the call after further writes.";

    private readonly IPbftClient _client;
    private readonly bool _ordersReads;
    private readonly StrongBox<OperationResult?> _last; // shared with the clients of other services

    internal ReceiptClient(IPbftClient client, bool ordersReads, StrongBox<OperationResult?>? last = null) =>
        (_client, _ordersReads, _last) = (client, ordersReads, last ?? new());

    /// <summary>
    /// The <see cref="OperationResult.LedgerIndex"/> of the last operation. Null if that got no answer, or has no
    /// entry in the ledger.
    /// </summary>
    public long? LedgerIndex => _last.Value?.LedgerIndex;

    /// <summary>True if the last operation got an answer.</summary>
    internal bool IsAnswered => _last.Value is not null;

    bool IPbftClient.HasTransientKey => _client.HasTransientKey;

    IPbftClient IPbftClient.Signer => _client.Signer;

    /// <summary>Gets the receipt of the last operation.</summary>
    /// <inheritdoc cref="PbftClient.GetReceiptAsync" path="/returns"/>
    /// <exception cref="InvalidOperationException">The last call got no answer, or there was none.</exception>
    /// <exception cref="PbftNoReceiptException">
    /// The operation was executed, but its receipt cannot be had now, or the ledger had no room for it.
    /// </exception>
    public async Task<Receipt> GetReceiptAsync(CancellationToken cancellationToken = default)
    {
        if (!IsAnswered)
            throw new InvalidOperationException("The last call through this client got no answer, or there was none.");
        var index = LedgerIndex ?? throw new PbftNoReceiptException(ledgerIndex: null, Unrecorded);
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
        _last.Value = outcome.Results[^1];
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
