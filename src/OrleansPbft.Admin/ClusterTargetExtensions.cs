namespace OrleansPbft.Admin;

/// <summary>Gets the status that the replicas of a cluster report.</summary>
internal static class ClusterTargetExtensions
{
    public static Task<StatusDocument> FetchStatusAsync(
        this ClusterTarget target,
        CancellationToken cancellationToken
    ) => target.FetchStatusAsync(keys: null, cancellationToken);

    /// <summary>
    /// Fetches the status. In a federation, <paramref name="keys"/> authenticates the caller, because replicas show
    /// more details to members.
    /// </summary>
    public static async Task<StatusDocument> FetchStatusAsync(
        this ClusterTarget target,
        KeyPair? keys,
        CancellationToken cancellationToken
    )
    {
        if (target.Endpoint is not null)
            return await target.AskAnyAsync(StatusDocument.FetchAsync, cancellationToken);

        // The cluster file lists the replicas of one epoch, and may be out of date. Query those replicas, and check for
        // a newer epoch in parallel. If there is one, query its replicas instead.
        var file = target.LoadFile();
        var status = FederationStatus.FetchAsync(file.Current, keys, dial: null, cancellationToken);
        var newest = await target.FollowAsync(file, keys, cancellationToken);
        if (newest == file)
            return await status;
        await ((Task)status).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return await FederationStatus.FetchAsync(newest.Current, keys, dial: null, cancellationToken);
    }
}
