namespace OrleansPbft.Client;

/// <summary>Opens TCP connections with .NET's own asynchronous sockets, which work on every system.</summary>
internal static class PortableSocket
{
    private const int SetInitialTimeout = unchecked((int)0x98000011); // SIO_TCP_INITIAL_RTO

    /// <summary>TCP_INITIAL_RTO_PARAMETERS with an unspecified round-trip time, and no retransmission of SYN.</summary>
    private static readonly byte[] NoRetransmission = [0xFF, 0xFF, 0xFE, 0];

    /// <exception cref="SocketException">The address does not accept the connection.</exception>
    public static async Task<Stream> ConnectAsync(IPEndPoint address, CancellationToken cancellationToken)
    {
        var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.NoDelay = true;
            if (OperatingSystem.IsWindowsVersionAtLeast(10, 0, 16299) && IPAddress.IsLoopback(address.Address))
                ReportRefusalAtOnce(socket);
            await socket.ConnectAsync(address, cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Windows repeats a refused attempt for about two seconds, which would hide that a process is gone. Loopback loses
    /// no packets, so one attempt is enough there. Before build 16299, Windows would take 0xFE for 254 retransmissions.
    /// </summary>
    private static void ReportRefusalAtOnce(Socket socket)
    {
        try
        {
            socket.IOControl(SetInitialTimeout, NoRetransmission, optionOutValue: null);
        }
        catch (SocketException)
        {
            // A system without this option still connects, and only reports a refusal later.
        }
    }
}
