namespace OrleansPbft.Client;

/// <summary>Reads and changes the list of the clients that may use a cluster.</summary>
internal sealed class ClientListClient(IPbftClient client)
{
    private readonly IPbftClient _service = client.For(IClientList.ServiceName);

    /// <summary>Returns the next page of clients. It is empty after the last client.</summary>
    public async Task<ListedEntry[]> ListAsync(ListClients page, CancellationToken cancellationToken) =>
        Decode(await _service.QueryAsync([page.Encode()], cancellationToken));

    /// <summary>Gets a client's entry; null if it is not listed.</summary>
    public async Task<ListedEntry?> FindAsync(ClientId id, CancellationToken cancellationToken) =>
        Array.Find(await ListAsync(new(After: $"{id}"[..^1]), cancellationToken), entry => entry.Client == $"{id}");

    /// <summary>Lists a key that an authority has named, unless it is listed already or the cluster has no list.</summary>
    /// <exception cref="PbftException">The key may not be listed. The message says that it has its name.</exception>
    public static async Task AllowNamedAsync(
        IPbftClient authority,
        KeyConsent consent,
        string name,
        CancellationToken cancellationToken
    )
    {
        if (authority.Signer.Cluster?.Services.Contains(IClientList.ServiceName) != true)
            return;
        var list = new ClientListClient(authority);
        var label = Domain.IsRole(name) ? name : $"{consent.Client}"; // the list cannot hold each name of a moved user
        try
        {
            if (await list.FindAsync(consent.Client, cancellationToken) is null)
                await list.ChangeAsync(new AllowClient($"{consent.Client}", label, $"{consent}"), cancellationToken);
        }
        catch (PbftException failure)
        {
            var message =
                $"The key has the name {name} and its roles, but listing it has failed. Repeating both is safe. {failure.Message}";
            throw failure switch
            {
                PbftOperationException refused => new PbftOperationException(refused.Status, message)
                {
                    MayHaveExecuted = true,
                },
                PbftBusyException busy => new PbftBusyException(message, busy.RetryAfter, mayHaveExecuted: true),
                PbftTimeoutException => new PbftTimeoutException(message, mayHaveExecuted: true, failure),
                _ => (PbftException)new PbftConnectionException(message, mayHaveExecuted: true, failure),
            };
        }
    }

    /// <exception cref="PbftOperationException">The replicas refuse the change.</exception>
    public async Task<ListedEntry[]> ChangeAsync(ClientCommand change, CancellationToken cancellationToken) =>
        Decode(await _service.SubmitAsync([change.Encode()], cancellationToken));

    private static ListedEntry[] Decode(BundleAnswer outcome) =>
        ServiceJson.DecodeAnswer<ListedEntry[]>(PbftOperationException.ThrowUnlessDone(outcome.Results[0]).Span);
}
