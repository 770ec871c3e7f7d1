using System.Globalization;
using System.Net;
using System.Net.Sockets;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// The network between the silos of a federation, and between clients and silos, with one proxy from each dialer to
/// each silo. The link of two replicas passes either of their two proxies.
/// </summary>
/// <remarks>It listens on the members' addresses, and asks Linux which process has connected.</remarks>
internal sealed class Network : IAsyncDisposable
{
    /// <summary>Means all clients, not a replica.</summary>
    public const int Clients = -1;

    private const int PortColumn = 1; // of /proc/net/tcp, as proc_net(5) describes it
    private const int InodeColumn = 9;

    private readonly Dictionary<(int From, int To), TcpProxy> _pieces = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly Func<int, int?> _processOf;
    private readonly Task _accepting;

    /// <summary>Makes a network without faults.</summary>
    /// <param name="port">The port of the first member's address. The others have the next ones.</param>
    /// <param name="realPort">The port on which the first silo really listens.</param>
    /// <param name="processOf">Gets the id of a replica's process; null if it has none.</param>
    public Network(int port, int realPort, Func<int, int?> processOf)
    {
        _processOf = processOf;
        for (var from = Clients; from < Federation.Replicas; from++)
        {
            foreach (var to in OthersOf(from))
                _pieces.Add((from, to), new(realPort + to));
        }

        _accepting = Task.WhenAll(OthersOf(Clients).Select(to => AcceptAsync(to, port + to)));
    }

    /// <summary>The proxy from one replica, or from the clients, to another replica.</summary>
    public TcpProxy this[int from, int to] => _pieces[(from, to)];

    /// <summary>What one replica sends to the others is lost. What they send to it arrives.</summary>
    public void CutFrom(int from)
    {
        foreach (var other in OthersOf(from))
            Discard(from, other);
    }

    /// <summary>What the others send to one replica is lost. What it sends to them arrives.</summary>
    public void CutTo(int to)
    {
        foreach (var other in OthersOf(to))
            Discard(other, to);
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
        await _stop.CancelAsync();
        await _accepting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // it ends by being cancelled
        foreach (var piece in _pieces.Values)
            await piece.DisposeAsync();
        _stop.Dispose();
    }

    private static IEnumerable<int> OthersOf(int replica) =>
        Enumerable.Range(0, Federation.Replicas).Where(other => other != replica);

    private static bool HasSocket(int process, string[] sockets)
    {
        try
        {
            return new DirectoryInfo($"/proc/{process}/fd")
                .EnumerateFileSystemInfos()
                .Any(file => sockets.Contains(file.LinkTarget));
        }
        catch (Exception ended) when (ended is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private void Discard(int from, int to)
    {
        this[from, to].Discard(back: false);
        this[to, from].Discard(forth: false);
    }

    private async Task AcceptAsync(int to, int port)
    {
        using var listener = new TcpListener(IPAddress.Loopback, port);
        listener.Start();
        while (true)
        {
            var connection = await listener.AcceptTcpClientAsync(_stop.Token);
            this[SenderOf((IPEndPoint)connection.Client.RemoteEndPoint!, to), to].Forward(connection);
        }
    }

    private int SenderOf(IPEndPoint source, int to)
    {
        var port = ":" + source.Port.ToString("X4", CultureInfo.InvariantCulture);
        string[] sockets =
        [
            .. ((string[])["/proc/net/tcp", "/proc/net/tcp6"])
                .Where(File.Exists)
                .SelectMany(File.ReadLines)
                .Where(line => line.Contains(port, StringComparison.Ordinal))
                .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
                .Where(columns => columns[PortColumn].EndsWith(port, StringComparison.Ordinal))
                .Select(static columns => $"socket:[{columns[InodeColumn]}]"),
        ];
        return OthersOf(to)
            .FirstOrDefault(from => _processOf(from) is { } process && HasSocket(process, sockets), Clients);
    }
}
