using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Server;
using OrleansPbft.Services;

namespace OrleansPbft;

/// <summary>Provides PBFT clients to programs that connect to the silos with an Orleans client.</summary>
public static class PbftClusterClientExtensions
{
    // Orleans may route a call to a silo that has just died, and takes half a minute to notice. So a failed call is
    // retried this often with other grain keys, which probably reach other silos.
    private const int GatewaysAsked = 16;

    private static readonly TimeSpan DescribeTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Creates a client that reaches the replicas through the silos of an Orleans cluster.</summary>
    /// <remarks>
    /// The client verifies and counts the replies itself, so no silo can invent a result. When a silo dies, the client
    /// continues through another silo within about a second, and no request is executed twice.
    /// </remarks>
    /// <param name="orleans">The program's Orleans client, which must be connected.</param>
    /// <param name="keyPair">
    /// The key that signs the requests. Disposing of the client does not dispose of the key.
    /// </param>
    /// <param name="cluster">
    /// The cluster's description, from a source that you trust. If null, the description is fetched from one silo,
    /// which is then trusted to name the right replicas.
    /// </param>
    /// <param name="options">The client's options; null for the defaults.</param>
    /// <returns>The client, which the caller must dispose of.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="orleans"/> is null.</exception>
    /// <exception cref="PbftConnectionException">
    /// <paramref name="cluster"/> is null, and no silo has returned a valid description of the cluster.
    /// </exception>
    /// <example>
    /// <code>
    /// using var key = KeyPair.Create();
    /// await using var client = await orleans.CreatePbftClientAsync(key);
    /// await new KeyValueClient(client).PutAsync("greeting", "hello"u8.ToArray());
    /// </code>
    /// </example>
    public static async Task<PbftClient> CreatePbftClientAsync(
        this IClusterClient orleans,
        KeyPair keyPair,
        ClusterInfo? cluster = null,
        PbftClientOptions? options = null
    )
    {
        ArgumentNullException.ThrowIfNull(orleans);
        if (
            cluster is null
            && !ClusterInfo.TryParse(
                Encoding.UTF8.GetBytes(await AskAnyAsync(orleans, static gateway => gateway.Describe())),
                out cluster,
                out var problem
            )
        )
        {
            throw new PbftConnectionException(
                $"The silo's answer does not describe a cluster: {problem}",
                mayHaveExecuted: false
            );
        }

        var follower = new EpochFollower(
            cluster,
            (follower, epoch) => new GatewayTransport(orleans, epoch.Cluster.All, TimeProvider.System, follower),
            new(new()),
            time: null
        )
        {
            Sources = [(from, _) => GetEpochsAsync(orleans, from)],
        };
        return new(follower, keyPair, options, time: null);
    }

    private static async Task<EpochCertificate[]> GetEpochsAsync(IClusterClient orleans, long from) =>
        EpochCertificate.DecodePage(await AskAnyAsync(orleans, gateway => gateway.GetEpochs(from)));

    private static async Task<T> AskAnyAsync<T>(IClusterClient orleans, Func<IGatewayGrain, Task<T>> ask)
    {
        for (var gateway = 0; ; gateway++)
        {
            try
            {
                return await ask(orleans.GetGrain<IGatewayGrain>(gateway)).WaitAsync(DescribeTimeout);
            }
            catch (Exception failure) when (failure is OrleansException or TimeoutException)
            {
                if (gateway == GatewaysAsked)
                    throw new PbftConnectionException(
                        $"No silo says which cluster it serves: {failure.Message}",
                        mayHaveExecuted: false,
                        failure
                    );
            }
        }
    }
}
