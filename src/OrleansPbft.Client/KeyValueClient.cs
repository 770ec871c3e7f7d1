namespace OrleansPbft;

/// <summary>A client of a replicated <see cref="KeyValueStore"/>. Reads are linearizable, ordered or not.</summary>
/// <remarks>
/// Every method throws what
/// <see cref="PbftClient.SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/> throws, and
/// <see cref="PbftOperationException"/> for keys and values that the store does not accept.
/// </remarks>
/// <param name="client">The client of the cluster.</param>
/// <param name="service">The name under which the cluster has the store.</param>
public sealed class KeyValueClient(IPbftClient client, string service = nameof(KeyValueStore))
{
    private readonly IPbftClient _client = client.For(service);

    /// <summary>Reads one entry: Found or NotFound.</summary>
    /// <param name="key">Its key.</param>
    /// <param name="ordered">
    /// Whether to order the read in any case. Otherwise it is ordered only if the answers of the replicas do not
    /// suffice.
    /// </param>
    /// <param name="cancellationToken">Stops waiting.</param>
    public Task<KeyValueAnswer> GetAsync(
        string key,
        bool ordered = false,
        CancellationToken cancellationToken = default
    ) => ReadAsync(KeyValueOperation.Get(key), ordered, cancellationToken);

    /// <summary>Writes one entry: Written, or VersionMismatch.</summary>
    /// <param name="key">Its key.</param>
    /// <param name="value">Its value.</param>
    /// <param name="ifVersion">
    /// Write only if the entry has this version. 0: only if there is no entry. Null: in any case.
    /// </param>
    /// <param name="cancellationToken">Stops waiting.</param>
    public Task<KeyValueAnswer> PutAsync(
        string key,
        ReadOnlyMemory<byte> value,
        long? ifVersion = null,
        CancellationToken cancellationToken = default
    ) => SubmitAsync(KeyValueOperation.Put(key, value.Span, ifVersion), cancellationToken);

    /// <summary>Deletes one entry: Deleted, NotFound or VersionMismatch.</summary>
    public Task<KeyValueAnswer> DeleteAsync(
        string key,
        long? ifVersion = null,
        CancellationToken cancellationToken = default
    ) => SubmitAsync(KeyValueOperation.Delete(key, ifVersion), cancellationToken);

    /// <summary>Adds to an entry that holds a decimal number: Written, NotANumber or Overflow.</summary>
    public Task<KeyValueAnswer> IncrementAsync(
        string key,
        long by = 1,
        CancellationToken cancellationToken = default
    ) => SubmitAsync(KeyValueOperation.Increment(key, by), cancellationToken);

    /// <summary>Reads entries in the order of their keys: Range.</summary>
    /// <param name="prefix">Only keys that start with this.</param>
    /// <param name="after">Only keys after this one; null for all.</param>
    /// <param name="limit">The most entries to list.</param>
    /// <param name="ordered">Whether to order the read in any case.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    public Task<KeyValueAnswer> ListAsync(
        string prefix = "",
        string? after = null,
        int limit = 100,
        bool ordered = false,
        CancellationToken cancellationToken = default
    ) => ReadAsync(KeyValueOperation.Range(prefix, after, limit), ordered, cancellationToken);

    private async Task<KeyValueAnswer> ReadAsync(byte[] operation, bool ordered, CancellationToken cancellationToken) =>
        ordered
            ? await SubmitAsync(operation, cancellationToken)
            : KeyValueAnswer.Of(await _client.QueryAsync([operation], cancellationToken));

    private async Task<KeyValueAnswer> SubmitAsync(byte[] operation, CancellationToken cancellationToken) =>
        KeyValueAnswer.Of(await _client.SubmitAsync([operation], cancellationToken));
}

/// <summary>The answer of a replicated key-value store.</summary>
/// <param name="Result">The result of the operation.</param>
/// <param name="View">The view that the client believes the cluster is in.</param>
/// <param name="Sequence">
/// The sequence number at which it was executed. After a quorum read: the last one whose effects the result includes.
/// </param>
/// <param name="Replicas">The replicas that gave this answer, f + 1 or more.</param>
public readonly record struct KeyValueAnswer(
    KeyValueResult Result,
    View View,
    SequenceNumber Sequence,
    ReplicaSet Replicas
)
{
    /// <summary>How the cluster found the answer.</summary>
    public AnswerPath Path { get; init; }

    /// <inheritdoc cref="OperationResult.LedgerIndex"/>
    public long? LedgerIndex { get; init; }

    /// <summary>The result as text.</summary>
    public override string ToString() => Result.ToString();

    /// <summary>Reads the answer to one operation.</summary>
    /// <param name="outcome">The outcome of a bundle of <see cref="KeyValueOperation"/>s.</param>
    /// <param name="index">Which of them.</param>
    /// <exception cref="PbftOperationException">The store refused the operation.</exception>
    /// <exception cref="PbftFaultyClusterException">
    /// This is not the answer of a key-value store. The cluster replicates another service, or too many replicas are
    /// faulty.
    /// </exception>
    public static KeyValueAnswer Of(BundleOutcome outcome, int index = 0)
    {
        ArgumentNullException.ThrowIfNull(outcome);
        var data = PbftOperationException.ThrowUnlessDone(outcome.Results[index]);
        return KeyValueResult.TryRead(data, out var result)
            ? new(result, outcome.View, outcome.Sequence, outcome.Replicas)
            {
                Path = outcome.Path,
                LedgerIndex = outcome.Results[index].LedgerIndex,
            }
            : throw new PbftFaultyClusterException(
                "The cluster's answer is not that of a key-value store. Which service does it replicate?"
            );
    }
}

/// <summary>Why a replicated key-value store did not carry out an operation. Nothing changed.</summary>
/// <param name="Code">The cause for programs: not-found, conflict, not-a-number or overflow.</param>
/// <param name="Version">
/// The version of the entry, or 0 if a conflict is that there is no entry. Null for not-found.
/// </param>
internal sealed record KeyValueRefusal(string Code, string Message, long? Version)
{
    /// <summary>The <see cref="Code"/> for an entry that does not exist.</summary>
    public const string NotFound = "not-found";

    /// <summary>Explains the result of an operation that was not carried out.</summary>
    /// <param name="result">The result, which is not a success.</param>
    /// <exception cref="PbftFaultyClusterException">No correct store gives this result.</exception>
    public static KeyValueRefusal Of(string key, KeyValueResult result)
    {
        ArgumentNullException.ThrowIfNull(result);
        return result.Outcome switch
        {
            KeyValueOutcome.NotFound => new(NotFound, $"There is no entry '{key}'.", null),
            KeyValueOutcome.VersionMismatch when result.Version == 0 => new(
                "conflict",
                $"There is no entry '{key}'; nothing changed.",
                0
            ),
            KeyValueOutcome.VersionMismatch => new(
                "conflict",
                $"'{key}' has version {result.Version}; nothing changed.",
                result.Version
            ),
            KeyValueOutcome.NotANumber => new(
                "not-a-number",
                $"'{key}' holds no decimal number of 64 bits; nothing changed.",
                result.Version
            ),
            KeyValueOutcome.Overflow => new(
                "overflow",
                $"The sum does not fit into 64 bits; '{key}' did not change.",
                result.Version
            ),
            _ => throw new PbftFaultyClusterException(
                $"The cluster answered {result.Outcome}, which is no answer to this operation."
            ),
        };
    }
}
