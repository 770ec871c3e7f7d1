using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Server;
using OrleansPbft.Services;

namespace OrleansPbft;

/// <summary>Makes clients in programs outside the silos.</summary>
public static class PbftClusterClientExtensions
{
    // Orleans may choose a silo that has just died, and takes half a minute to notice. Another grain is probably on
    // another silo.
    private const int GatewaysAsked = 16;

    private static readonly TimeSpan DescribeTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Makes a client that reaches the replicas through the silos of an Orleans cluster. It counts the equal answers
    /// itself, so no silo can make one up. When a silo dies, it goes on through another one within about a second, and
    /// no request is executed twice.
    /// </summary>
    /// <param name="orleans">The program's Orleans client, which is connected.</param>
    /// <param name="keyPair">The key of the client. Not disposed with it.</param>
    /// <param name="cluster">
    /// The cluster, from a source that you trust. By default a silo is asked, and trusted with that.
    /// </param>
    /// <param name="options">How the client behaves.</param>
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
