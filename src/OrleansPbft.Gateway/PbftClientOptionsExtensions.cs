using OrleansPbft.Gateway;

namespace OrleansPbft;

/// <summary>Lets a client use Orleans as its transport to the replicas.</summary>
public static class PbftClientOptionsExtensions
{
    /// <summary>Makes the client send its requests through Orleans, to replicas in that Orleans cluster.</summary>
    /// <remarks>
    /// The client verifies and counts the replies itself, so no silo can invent a result. When a silo dies, the client
    /// continues through another within about a second, and no request is executed twice. Without a
    /// <see cref="PbftClientOptions.Folder"/> or a <see cref="PbftClientOptions.Cluster"/>, one silo is trusted to name
    /// the replicas' keys.
    /// </remarks>
    /// <param name="options">The options to change.</param>
    /// <param name="orleans">
    /// A connected Orleans client. With <c>AddPbftClient</c>, null stands for the host's own silo or Orleans client.
    /// </param>
    /// <returns><paramref name="options"/>, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="options"/> is null.</exception>
    /// <example>
    /// <code>
    /// var options = new PbftClientOptions { KeyFile = "me.pem" }.UseOrleans(orleans);
    /// await using var client = await PbftClient.ConnectAsync(options);
    /// </code>
    /// </example>
    public static PbftClientOptions UseOrleans(this PbftClientOptions options, IClusterClient? orleans = null)
    {
        ArgumentNullException.ThrowIfNull(options);
        options.Gateway = new OrleansGateway(orleans);
        return options;
    }
}
