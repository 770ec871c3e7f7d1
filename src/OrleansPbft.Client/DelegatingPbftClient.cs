namespace OrleansPbft;

/// <summary>
/// The base class of clients that wrap another client, for example to log or measure its calls. Everything that a
/// derived class does not override is passed to the inner client, including receipts and notifications of events.
/// </summary>
/// <remarks>
/// A wrapper cannot restrict access, because receipts and long polls go directly to the inner client. To act for a
/// user, apply <c>ForUser</c> to the wrapper or to the inner client, and not to the target of an intercepted request.
/// </remarks>
/// <example>
/// <code>
/// public sealed class LoggingClient(IPbftClient inner, ILogger log) : DelegatingPbftClient(inner)
/// {
///     protected override async Task&lt;BundleAnswer&gt; OnSubmitAsync(
///         IPbftClient target, string? service, IReadOnlyList&lt;ReadOnlyMemory&lt;byte&gt;&gt; operations,
///         CancellationToken cancellationToken)
///     {
///         var answer = await target.SubmitAsync(operations, cancellationToken);
///         log.LogInformation("Executed at {Sequence}", answer.Sequence);
///         return answer;
///     }
/// }
/// </code>
/// </example>
public abstract class DelegatingPbftClient : IPbftClient
{
    private readonly Route _default;

    /// <summary>Wraps a client. The caller remains responsible for disposing of that client.</summary>
    /// <exception cref="ArgumentNullException"><paramref name="inner"/> is null.</exception>
    protected DelegatingPbftClient(IPbftClient inner)
    {
        ArgumentNullException.ThrowIfNull(inner);
        _default = new(this, inner);
    }

    /// <inheritdoc/>
    public ClientId Id => _default.Id;

    IPbftClient IPbftClient.Signer => _default.Signer;

    /// <inheritdoc/>
    public IPbftClient For(string service) => _default.For(service);

    /// <inheritdoc/>
    public Task<BundleAnswer> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    ) => _default.SubmitAsync(operations, cancellationToken);

    /// <inheritdoc/>
    public Task<BundleAnswer> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    ) => _default.QueryAsync(operations, cancellationToken);

    /// <inheritdoc/>
    public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken = default) =>
        _default.GetReceiptAsync(ledgerIndex, cancellationToken);

    Task IPbftClient.WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
        _default.WaitAsync(operation, cancellationToken);

    /// <summary>Intercepts each ordered request, whichever service it addresses.</summary>
    /// <param name="target">The inner client, for the addressed service.</param>
    /// <param name="service">The name of that service; null for the one that the inner client addresses by default.</param>
    /// <param name="operations">The operations in that service's encoding.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The answer of <paramref name="target"/>.</returns>
    protected virtual Task<BundleAnswer> OnSubmitAsync(
        IPbftClient target,
        string? service,
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(target);
        return target.SubmitAsync(operations, cancellationToken);
    }

    /// <summary>Intercepts each read, except the long polls for events and the reads that deliver the calls of observers.</summary>
    /// <inheritdoc cref="OnSubmitAsync"/>
    protected virtual Task<BundleAnswer> OnQueryAsync(
        IPbftClient target,
        string? service,
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(target);
        return target.QueryAsync(operations, cancellationToken);
    }

    /// <summary>Passes the calls for one service through the wrapper.</summary>
    private sealed class Route(DelegatingPbftClient wrapper, IPbftClient target, string? name = null) : IPbftClient
    {
        public ClientId Id => target.Id;

        public IPbftClient Signer => target.Signer;

        public IPbftClient For(string service) => new Route(wrapper, target.For(service), service);

        public Task<BundleAnswer> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => wrapper.OnSubmitAsync(target, name, operations, cancellationToken);

        public Task<BundleAnswer> QueryAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => wrapper.OnQueryAsync(target, name, operations, cancellationToken);

        public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
            target.GetReceiptAsync(ledgerIndex, cancellationToken);

        public Task WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
            target.WaitAsync(operation, cancellationToken);
    }
}
