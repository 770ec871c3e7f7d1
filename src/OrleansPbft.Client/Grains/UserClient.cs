namespace OrleansPbft.Client;

/// <summary>
/// Wraps the client of an application server, such as a web server, so that its calls have only the rights of one
/// signed-in user.
/// </summary>
/// <remarks>
/// The user is added to each operation as the operation passes through. So no wrapper, reference or stream provider
/// that is built on this client can lose the user and fall back on the server's rights.
/// </remarks>
/// <param name="serviceName">The service that receives the operations. Only replicated grains support users.</param>
internal sealed class UserClient(IPbftClient server, GrainUser user, string serviceName = GrainCall.Service)
    : IPbftClient
{
    public ClientId Id => server.Id;

    IPbftClient IPbftClient.Signer => server.Signer;

    private IPbftClient Grains =>
        serviceName == GrainCall.Service
            ? server.For(serviceName)
            : throw new NotSupportedException(
                $"The service {serviceName} does not support users, so the call would run with the server's rights. Check that the user may make the call, and use the server's own client."
            );

    public IPbftClient For(string service)
    {
        _ = server.For(service); // throws if the cluster lacks the service
        return new UserClient(server, user, service);
    }

    public Task<BundleAnswer> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => Grains.SubmitAsync([.. operations.Select(AddUser)], cancellationToken);

    public Task<BundleAnswer> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => Grains.QueryAsync([.. operations.Select(AddUser)], cancellationToken);

    Task IPbftClient.WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
        Grains.WaitAsync(AddUser(operation), cancellationToken);

    /// <remarks>
    /// A receipt contains the call and its result. The server signed the calls of all its users, so the replicas reveal
    /// all of those calls to the server. This method hides the calls that this user did not make.
    /// </remarks>
    public async Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken)
    {
        var receipt = await server.GetReceiptAsync(ledgerIndex, cancellationToken);
        var isOwn =
            !receipt.Body.IsEmpty
            && LedgerBody.Read(receipt.Body) is { Service: GrainCall.Service } body
            && TryDecode(body.Operation.Span)?.User?.Name == user.Name;
        return isOwn ? receipt : receipt.WithBody(default);
    }

    public static GrainCall? TryDecode(ReadOnlySpan<byte> operation)
    {
        try
        {
            return GrainCall.Decode(operation);
        }
        catch (OperationRejectedException)
        {
            return null;
        }
    }

    private ReadOnlyMemory<byte> AddUser(ReadOnlyMemory<byte> operation) =>
        TryDecode(operation.Span) switch
        {
            null => throw new PbftOperationException(
                ExecutionStatus.Rejected,
                "The operation is not a valid grain call, and a user's client sends nothing else."
            ),
            { User: null } call => (call with { User = user }).Encode(),
            _ => throw new UnauthorizedAccessException(
                "A user's client cannot call for another user. Call ForUser on the server's own client."
            ),
        };
}
