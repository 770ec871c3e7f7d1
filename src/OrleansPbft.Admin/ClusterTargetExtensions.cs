using OrleansPbft.Client;

namespace OrleansPbft.Admin;

/// <summary>Gets the status that the replicas of a cluster report.</summary>
internal static class ClusterTargetExtensions
{
    public static Task<StatusDocument> FetchStatusAsync(
        this ClusterTarget target,
        CancellationToken cancellationToken
    ) => target.FetchStatusAsync(keys: null, cancellationToken);

    /// <summary>
    /// Fetches the status, and authenticates with <paramref name="keys"/> in a federation, whose replicas give members
    /// more details.
    /// </summary>
    public static async Task<StatusDocument> FetchStatusAsync(
        this ClusterTarget target,
        KeyPair? keys,
        CancellationToken cancellationToken
    )
    {
        if (target.Endpoint is not null)
            return await target.AskAnyAsync(StatusDocument.FetchAsync, cancellationToken);

        // Query the members in the cluster file, and check for a newer epoch in parallel. If there is a newer epoch,
        // query its members instead.
        var file = target.LoadFile();
        var status = FederationStatus.FetchAsync(file.Current, keys, cancellationToken);
        var newest = await target.FollowAsync(file, keys, cancellationToken);
        if (newest == file)
            return await status;
        await ((Task)status).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return await FederationStatus.FetchAsync(newest.Current, keys, cancellationToken);
    }
}
