namespace OrleansPbft;

/// <summary>Looks up what has become of a call with an id.</summary>
public static class CallIdExtensions
{
    /// <summary>Reads the outcome that is recorded under a call id. Unlike a repetition, this never runs the call.</summary>
    /// <remarks>The caller gets the result or the reason. The authority of its domain gets only the status.</remarks>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="id">The id from <see cref="ReplicatedGrainExtensions.WithCallId"/>.</param>
    /// <param name="caller">The name or the id of the key that has signed the call; null for this client's key.</param>
    /// <param name="user">The user for whom that key has called; null for none, or for the user of this client.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>Done, failed or not recorded. The last does not mean that the call has not run, or will not.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not ask for that caller's outcomes.</exception>
    /// <exception cref="PbftOperationException">The id is malformed, or no key has that name.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    /// <exception cref="ArgumentNullException"><paramref name="id"/> is null.</exception>
    /// <example>
    /// <code>
    /// var outcome = await client.GetOutcomeAsync("invoice-4711");
    /// if (outcome.Status == CallIdStatus.Failed)
    ///     Console.WriteLine(outcome.Reason);
    /// </code>
    /// </example>
    public static Task<CallIdOutcome> GetOutcomeAsync(
        this IPbftClient client,
        string id,
        string? caller = null,
        string? user = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(id);
        return GrainDataExtensions.ReadAsync<CallIdOutcome>(
            client,
            GrainCall.GetOutcome(id, caller, user),
            cancellationToken
        );
    }
}
