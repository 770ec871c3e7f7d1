using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.Client;

/// <summary>Reads and changes the list of the clients that may use a cluster.</summary>
internal sealed class ClientListClient(IPbftClient client)
{
    private readonly IPbftClient _service = client.For(IClientList.ServiceName);

    /// <summary>Returns the next page of clients after an id. It is empty after the last client.</summary>
    public async Task<ListedEntry[]> ListAsync(string after, CancellationToken cancellationToken) =>
        Decode(await _service.QueryAsync([new ListClients(after).Encode()], cancellationToken));

    /// <exception cref="PbftOperationException">The replicas refuse the change.</exception>
    public async Task<ListedEntry[]> ChangeAsync(ClientCommand change, CancellationToken cancellationToken) =>
        Decode(await _service.SubmitAsync([change.Encode()], cancellationToken));

    private static ListedEntry[] Decode(BundleOutcome outcome) =>
        ServiceJson.Decode<ListedEntry[]>(PbftOperationException.ThrowUnlessDone(outcome.Results[0]).Span);
}
