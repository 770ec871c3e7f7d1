namespace OrleansPbft;

/// <summary>Seals values for named domains, and publishes their keys (see <c>pbft docs secrets</c>).</summary>
public static class SealingExtensions
{
    /// <summary>Encrypts and signs a value. The value is not sent.</summary>
    /// <remarks>Each reader's key is checked against its authority in the cluster file, and is then used for a minute.</remarks>
    /// <param name="client">The client that will send the value. For a user of a web server, that of <c>ForUser</c>.</param>
    /// <param name="value">The secret.</param>
    /// <param name="grain">The grain that will be called with the value, through its own interface.</param>
    /// <param name="readers">1 to 64 domains. Include your own if you want to read the value later.</param>
    /// <param name="id">
    /// Lets a call with an id be repeated after a restart: a value that is sealed again with the same id counts as the
    /// same argument. Use the call's id, with a suffix if it has several values. A signing client accepts only null.
    /// </param>
    /// <param name="cancellationToken">Cancels the reading of the keys.</param>
    /// <returns>The sealed value.</returns>
    /// <exception cref="PbftSealingException">
    /// A reader is unknown, or has no key that its authority has signed, or the value cannot be encoded.
    /// </exception>
    public static async Task<Sealed<T>> SealAsync<T>(
        this IPbftClient client,
        T value,
        IReplicatedGrain grain,
        IEnumerable<string> readers,
        string? id = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(value);
        ArgumentNullException.ThrowIfNull(grain);
        ArgumentNullException.ThrowIfNull(readers);
        ReadOnlyMemory<byte> json;
        try
        {
            json = ValueWriter.ToJson(SealedCodec<T>.Content, value, "The secret");
            var isComplete = true;
            if (NullCheck.Of(SealedCodec<T>.Content).FindNull(value, ref isComplete) is { } path)
                throw new OperationRejectedException(
                    $"The secret{path} is null. Pass a value, or declare that part with a question mark."
                );
        }
        catch (OperationRejectedException refusal)
        {
            throw new PbftSealingException(refusal.Message);
        }

        return new(
            await Sealer.SealAsync(client, json, $"{GrainInterface.PathOf(grain)}", readers, id, cancellationToken)
        );
    }

    /// <summary>Signs and publishes the newest key in a domain's key file, as <c>pbft keys sealing</c> does.</summary>
    /// <param name="authority">A client with the key of the domain's authority.</param>
    /// <param name="domain">The domain.</param>
    /// <param name="key">The key, of which only the public half is sent.</param>
    /// <param name="replacesLostKey">True to publish a key whose file lacks the key that was published before.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A task that completes when the key is published. Repeating the call changes nothing.</returns>
    /// <exception cref="PbftSealingException">The file lacks the published key.</exception>
    /// <exception cref="PbftOperationException">The client is not that domain's authority.</exception>
    public static Task PublishSealingKeyAsync(
        this IPbftClient authority,
        string domain,
        SealingKey key,
        bool replacesLostKey = false,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(authority);
        ArgumentNullException.ThrowIfNull(domain);
        ArgumentNullException.ThrowIfNull(key);
        return Sealer.PublishAsync(authority, domain, key, replacesLostKey, cancellationToken);
    }
}
