namespace OrleansPbft.Core.Tests;

/// <summary>
/// Clients that each have one request at a time. As soon as one is answered, it sends its next request, so the primary
/// is busy.
/// </summary>
internal sealed class HonestClients
{
    private readonly ClusterUnderTest _cluster;
    private readonly Dictionary<ClientId, RequestId> _asked;

    /// <param name="cluster">The cluster.</param>
    /// <param name="first">The number of the first client.</param>
    /// <param name="count">How many there are.</param>
    public HonestClients(ClusterUnderTest cluster, int first, int count)
    {
        _cluster = cluster;
        _asked = Enumerable
            .Range(first, count)
            .ToDictionary(static client => Make.Client(client), static client => Make.Id(0, client: client));
    }

    /// <summary>The replicas to which the clients send their requests.</summary>
    public int[] To { get; init; } = [0];

    /// <summary>Creates the request for a given id.</summary>
    public Func<RequestId, Request> Makes { get; init; } =
        static id => Make.Request(id.Number, session: 1, (int)id.Client.Value);

    /// <summary>Each client sends its next request.</summary>
    public void Ask()
    {
        foreach (var client in _asked.Keys.ToArray())
            Ask(client);
    }

    /// <summary>Each client that replica 1 has answered sends its next request. Then the log is forgotten.</summary>
    /// <returns>False, so that <see cref="InMemoryCluster.Pass"/> goes on.</returns>
    public bool AskAgain()
    {
        foreach (var reply in _cluster.RepliesOf(1).ToArray())
        {
            if (_asked.TryGetValue(reply.Request.Client, out var last) && reply.Request == last)
                Ask(last.Client);
        }

        _cluster.Forget();
        return false;
    }

    private void Ask(ClientId client)
    {
        var last = _asked[client];
        var request = Makes(_asked[client] = last with { Number = last.Number + 1 });
        foreach (var to in To)
            _cluster.Submit(request, to);
    }
}
