using OrleansPbft.Core;
using OrleansPbft.Services;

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
    /// <inheritdoc cref="ChangeAsync"/>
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
        if (await list.FindAsync(consent.Client, cancellationToken) is null)
            await list.ChangeAsync(new AllowClient($"{consent.Client}", label, $"{consent}"), cancellationToken);
    }

    /// <exception cref="PbftOperationException">The replicas refuse the change.</exception>
    public async Task<ListedEntry[]> ChangeAsync(ClientCommand change, CancellationToken cancellationToken) =>
        Decode(await _service.SubmitAsync([change.Encode()], cancellationToken));

    private static ListedEntry[] Decode(BundleAnswer outcome) =>
        ServiceJson.DecodeAnswer<ListedEntry[]>(PbftOperationException.ThrowUnlessDone(outcome.Results[0]).Span);
}
