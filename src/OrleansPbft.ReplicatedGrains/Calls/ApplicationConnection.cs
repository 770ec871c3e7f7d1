using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The cluster, key and options that all processes of an application use for their calls.</summary>
internal sealed record ClientRegistration(ClusterTarget Target, KeyPair Key, PbftClientOptions Options)
{
    /// <summary>Checks the arguments of <c>AddPbftClient</c>, and loads the key.</summary>
    public static ClientRegistration Load(string where, PbftClientOptions? options)
    {
        var target = ClusterTarget.Parse(where) with { KeyPath = options?.KeyFile };
        if (target is { Folder: null, KeyPath: null })
        {
            throw new ArgumentException(
                "With an address, set PbftClientOptions.KeyFile, and give all processes of the application that file. "
                    + "Otherwise each would have a new key, and a call that is repeated with its id would execute again.",
                nameof(options)
            );
        }

        var shared = (options ?? new()) with { KeyFile = null, SharesKey = true };
        return shared.Problems() is { Count: > 0 } problems
            ? throw new ArgumentException(string.Join(' ', problems), nameof(options))
            : new(target, target.CreateKeys(), shared);
    }

    /// <summary>Prepares sockets to the cluster. With an address, this blocks until a silo has answered.</summary>
    public EpochFollower Connect()
    {
        // Dependency injection cannot await. The host runs this code once, while it starts.
        var cluster = Task.Run(() => Target.DescribeAsync(CancellationToken.None)).GetAwaiter().GetResult();
        return Target.Connect(cluster, Key).Follower;
    }
}

/// <summary>The connection that the clients in one process of an application share. Thread-safe.</summary>
internal sealed class ApplicationConnection(
    ClientRegistration registration,
    EpochFollower follower,
    ICallIdGuard? callIds
) : IAsyncDisposable
{
    /// <summary>The cluster, in the newest configuration that this connection has verified.</summary>
    public ClusterInfo Cluster => follower.Current.Cluster;

    /// <param name="key">Signs the requests; null for the application's key.</param>
    public PbftClient CreateClient(KeyPair? key = null, bool isInClientGrain = false) =>
        new(
            follower,
            key ?? registration.Key,
            registration.Options with
            {
                IsInClientGrain = isInClientGrain,
                SharesKey = key is null,
                CallIds = callIds,
            },
            time: null
        );

    public ValueTask DisposeAsync() => follower.DisposeAsync();
}
