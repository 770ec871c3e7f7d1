namespace OrleansPbft;

/// <summary>Reads pages of replicated grains with their states, which is much faster than one read for each grain.</summary>
/// <remarks>
/// A page shows one moment, except that a state which fits no page is read just afterwards. Calls may change the grains
/// between two pages.
/// </remarks>
public static class GrainStateExtensions
{
    /// <summary>Like <see cref="GrainDataExtensions.ListKeysAsync"/>, with the state of each grain.</summary>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="after"><see cref="StatePage.Next"/> of the previous page; null for the first page.</param>
    /// <param name="limit">The maximum number of grains, from 1 to 1,000.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A page of grains, sorted by the UTF-8 bytes of their keys.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not list the keys, or not read one of the states.</exception>
    /// <exception cref="PbftMigrationPendingException">One of the grains waits for its migration.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static Task<StatePage> ListStatesAsync<TGrain>(
        this IPbftClient client,
        string? after = null,
        int limit = 100,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<TGrain>(client, grain => GrainCall.ListStates(grain, after, limit), cancellationToken);

    /// <summary>Like <see cref="GrainDataExtensions.FindKeysAsync"/>, with the state of each grain.</summary>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="index">The index, as the grain's interface declares it.</param>
    /// <param name="range">The values to find.</param>
    /// <param name="after"><see cref="StatePage.Next"/> of the previous page; null for the first page.</param>
    /// <param name="limit">The maximum number of grains, from 1 to 1,000.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A page of grains, sorted by the indexed value and then by their keys.</returns>
    /// <exception cref="PbftIndexNotReadyException">The index is being filled, or lacks grains.</exception>
    /// <exception cref="UnauthorizedAccessException">The client may not query this range, or not read one of the states.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    /// <exception cref="ArgumentNullException"><paramref name="index"/> or <paramref name="range"/> is null.</exception>
    public static Task<StatePage> FindStatesAsync<TGrain>(
        this IPbftClient client,
        IndexName<TGrain> index,
        ValueRange range,
        string? after = null,
        int limit = 100,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain
    {
        ArgumentNullException.ThrowIfNull(index);
        ArgumentNullException.ThrowIfNull(range);
        return ReadAsync<TGrain>(
            client,
            grain => GrainCall.FindStates(grain, $"{index}", range.Query, after, limit, range.AllowsIncomplete),
            cancellationToken
        );
    }

    private static Task<StatePage> ReadAsync<TGrain>(
        IPbftClient client,
        Func<string, GrainCall> query,
        CancellationToken cancellationToken
    )
    {
        var grain = PrivateGrainGuard.NameOf<TGrain>(client);
        return GrainDataExtensions.AskAsync(client, grains =>
            grains.ReadStatesAsync(grain, query(grain), cancellationToken)
        );
    }
}
