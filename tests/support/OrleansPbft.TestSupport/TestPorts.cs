using System.Net;
using System.Net.Sockets;

namespace OrleansPbft.Tests;

/// <summary>Finds ports for servers whose addresses must be known before they start.</summary>
/// <remarks>
/// The ports are below the range that the operating system assigns to other sockets. Test projects run side by side, so
/// a process claims a block of ports by listening on the block's first port until the process ends.
/// </remarks>
internal static class TestPorts
{
    private const int FirstPort = 10_000;
    private const int BlockSize = 100;
    private const int Blocks = 200;

    private static readonly List<TcpListener> Claims = []; // also the lock for the next two fields
    private static int s_next;
    private static int s_end;

    /// <summary>Returns the first of <paramref name="count"/> consecutive free ports that no other test gets.</summary>
    public static int Reserve(int count = 1)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual(count, BlockSize);
        lock (Claims)
        {
            while (true)
            {
                if (s_next + count > s_end)
                    ClaimBlock();
                var first = s_next;
                s_next += count;
                if (Enumerable.Range(first, count).All(IsFree))
                    return first;
            }
        }
    }

    private static void ClaimBlock()
    {
        foreach (var port in Enumerable.Range(0, Blocks).Shuffle().Select(static i => FirstPort + (i * BlockSize)))
        {
            if (TryListen(port) is not { } claim)
                continue;
            Claims.Add(claim);
            s_next = port + 1;
            s_end = port + BlockSize;
            return;
        }

        throw new InvalidOperationException("All blocks of ports are claimed. Run fewer test processes at a time.");
    }

    private static bool IsFree(int port)
    {
        using var listener = TryListen(port);
        return listener is not null;
    }

    private static TcpListener? TryListen(int port)
    {
        var listener = new TcpListener(IPAddress.Loopback, port);
        try
        {
            listener.Start();
            return listener;
        }
        catch (SocketException)
        {
            listener.Dispose();
            return null;
        }
    }
}
