using OrleansPbft.Cryptography;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// The network between the silos of a federation, and between clients and silos, with one proxy for each direction. A
/// replica dials each other replica to send to it, so cutting the proxy from one to another cuts one direction only.
/// </summary>
internal sealed class Network : IAsyncDisposable
{
    /// <summary>Means all clients, not a replica.</summary>
    public const int Clients = -1;

    private readonly Dictionary<(int From, int To), LinkProxy> _pieces = [];
    private readonly int _replicas;

    /// <summary>Makes a network without faults.</summary>
    /// <param name="file">The addresses on which the replicas really listen.</param>
    public Network(ClusterFile file)
    {
        _replicas = file.Addresses.Length;
        for (var from = Clients; from < _replicas; from++)
        {
            for (var to = 0; to < _replicas; to++)
            {
                if (from != to)
                    _pieces.Add((from, to), new(file.Addresses[to].Port));
            }
        }
    }

    /// <summary>The proxy from one replica, or from the clients, to another replica.</summary>
    public LinkProxy this[int from, int to] => _pieces[(from, to)];

    /// <summary>
    /// The cluster file for one sender, with the addresses of the proxies. Addresses are not part of a cluster's id.
    /// </summary>
    public ClusterFile FileOf(int from, ClusterFile file) =>
        new(
            [.. file.Membership.Replicas],
            [
                .. file.Addresses.Select(
                    (address, to) => from == to ? address : new ReplicaAddress(address.Host, this[from, to].Port)
                ),
            ],
            file.Service,
            file.Options,
            file.Clients
        );

    /// <summary>What one replica sends to the others is lost. What they send to it arrives.</summary>
    public void CutFrom(int from)
    {
        foreach (var other in OthersOf(from))
            this[from, other].Cut();
    }

    /// <summary>What the others send to one replica is lost. What it sends to them arrives.</summary>
    public void CutTo(int to)
    {
        foreach (var other in OthersOf(to))
            this[other, to].Cut();
    }

    /// <summary>Cuts both directions between one side and the other. Clients still reach all.</summary>
    public void Part(int[] side)
    {
        foreach (var ((from, to), piece) in _pieces)
        {
            if (from != Clients && side.Contains(from) != side.Contains(to))
                piece.Cut();
        }
    }

    /// <summary>Removes all faults.</summary>
    public void Heal()
    {
        foreach (var piece in _pieces.Values)
        {
            piece.Heal();
            piece.Delay = TimeSpan.Zero;
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var piece in _pieces.Values)
            await piece.DisposeAsync();
    }

    private IEnumerable<int> OthersOf(int replica) => Enumerable.Range(0, _replicas).Where(other => other != replica);
}
