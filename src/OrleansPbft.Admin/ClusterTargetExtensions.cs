using OrleansPbft.Client;

namespace OrleansPbft.Admin;

/// <summary>Gets the status that the replicas of a cluster report.</summary>
internal static class ClusterTargetExtensions
{
    public static Task<StatusDocument> FetchStatusAsync(
        this ClusterTarget target,
        CancellationToken cancellationToken
    ) => target.FetchStatusAsync(keys: null, cancellationToken);

    /// <summary>Also proves <paramref name="keys"/> to the replicas of a federation, which tell members more.</summary>
    public static async Task<StatusDocument> FetchStatusAsync(
        this ClusterTarget target,
        KeyPair? keys,
        CancellationToken cancellationToken
    )
    {
        if (target.Endpoint is not null)
            return await target.AskAnyAsync(StatusDocument.FetchAsync, cancellationToken);

        // Asks the members in the file, and meanwhile whether there are others by now.
        var file = target.LoadFile();
        var status = FederationStatus.FetchAsync(file.Current, keys, cancellationToken);
        var newest = await target.FollowAsync(file, keys, cancellationToken);
        if (newest == file)
            return await status;
        await ((Task)status).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return await FederationStatus.FetchAsync(newest.Current, keys, cancellationToken);
    }
}
