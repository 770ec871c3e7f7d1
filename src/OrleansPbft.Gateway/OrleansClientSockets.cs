using System.Net.Sockets;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace OrleansPbft.Gateway;

/// <summary>Makes Linux close an Orleans client's dead connections after 3 s instead of 15 minutes.</summary>
/// <remarks>
/// Orleans' gateways send no keep-alives, so only TCP can tell a dead connection from a slow one. The silo's kernel
/// acknowledges packets even while the silo is busy. The limit is below <see cref="Core.TimeLimits.Silence"/>, because
/// it starts again when a client turns to its next gateway. It also ends a connection whose buffers a paused silo has
/// let fill, with the ordinary calls on it. So it applies only if the host's PBFT client sends through Orleans.
/// </remarks>
internal sealed class OrleansClientSockets(IOptions<PbftClientOptions> client)
    : IConfigureOptions<ClientConnectionOptions>
{
    private const int UserTimeout = 18; // TCP_USER_TIMEOUT
    private const int UserTimeoutMilliseconds = 3000;

    public static void AddTo(IServiceCollection services) =>
        services.TryAddEnumerable(
            ServiceDescriptor.Singleton<IConfigureOptions<ClientConnectionOptions>, OrleansClientSockets>()
        );

    public void Configure(ClientConnectionOptions options) =>
        options.ConfigureConnection(connections =>
            connections.Use(next =>
                connection =>
                {
                    if (
                        OperatingSystem.IsLinux()
                        && client.Value.Gateway is OrleansGateway
                        && FindSocket(connection) is { } socket
                    )
                        LimitSilence(socket);
                    return next(connection);
                }
            )
        );

    /// <summary>Orleans has neither an option for this time-out, nor a feature with the socket.</summary>
    internal static Socket? FindSocket(ConnectionContext connection) =>
        connection.GetType().GetField("_socket", BindingFlags.Instance | BindingFlags.NonPublic)?.GetValue(connection)
        as Socket;

    private static void LimitSilence(Socket socket)
    {
        socket.SetRawSocketOption(
            (int)SocketOptionLevel.Tcp,
            UserTimeout,
            BitConverter.GetBytes(UserTimeoutMilliseconds)
        );

        // The time-out runs only while a packet is unacknowledged, so an idle connection sends one every second.
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, 1);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, 1);
    }
}
