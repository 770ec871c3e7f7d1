namespace OrleansPbft;

/// <summary>A client of a replicated key-value store. All reads and writes are linearizable.</summary>
/// <remarks>
/// Every method throws what
/// <see cref="PbftClient.SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/> throws, and
/// <see cref="PbftOperationException"/> for keys and values that the store does not accept.
/// </remarks>
/// <param name="client">The client of the cluster.</param>
/// <param name="service">The store's name in <see cref="ClusterInfo.Services"/>.</param>
/// <exception cref="ArgumentException">The cluster has no service with that name.</exception>
/// <example>
/// A compare-and-swap, which writes only if nobody has changed the entry since the read:
/// <code>
/// var store = new KeyValueClient(client);
/// var read = await store.GetAsync("owner");
/// var write = await store.PutAsync("owner", "alice"u8.ToArray(), ifVersion: read.Result.Version);
/// if (write.Result.Outcome == KeyValueStatus.VersionMismatch)
///     Console.WriteLine("Another client wrote first.");
/// </code>
/// </example>
public sealed class KeyValueClient(IPbftClient client, string service = nameof(KeyValueStore))
{
    private readonly IPbftClient _client = client.For(service);

    /// <summary>Reads the value and the version of a key.</summary>
    /// <param name="key">The key: 1 to 1,024 bytes in UTF-8, without ASCII control characters.</param>
    /// <param name="ordered">
    /// True to order the read like a write. By default, the read is ordered only if the replicas' direct replies do not
    /// match in time.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait for the answer.</param>
    /// <returns>
    /// <see cref="KeyValueStatus.Found"/> with the value and its version, or <see cref="KeyValueStatus.NotFound"/>
    /// with version 0.
    /// </returns>
    /// <exception cref="PbftOperationException">The key is invalid.</exception>
    /// <exception cref="PbftException">No result was accepted. The derived type indicates the cause.</exception>
    public Task<KeyValueAnswer> GetAsync(
        string key,
        bool ordered = false,
        CancellationToken cancellationToken = default
    ) => ReadAsync(KeyValueOperation.Get(key), ordered, cancellationToken);

    /// <summary>Creates or replaces the value of a key.</summary>
    /// <param name="key">The key: 1 to 1,024 bytes in UTF-8, without ASCII control characters.</param>
    /// <param name="value">The value, at most 64 KiB.</param>
    /// <param name="ifVersion">
    /// The version that the entry must have. 0 requires that the key does not exist. Null writes unconditionally.
    /// </param>
    /// <param name="cancellationToken">
    /// Cancels the wait. An operation that was already sent may still be executed, at most once.
    /// </param>
    /// <returns>
    /// <see cref="KeyValueStatus.Written"/> with the new version, or <see cref="KeyValueStatus.VersionMismatch"/>
    /// with the current version if the condition failed.
    /// </returns>
    /// <exception cref="PbftOperationException">
    /// The key is invalid, the value is too long, the version is negative, or the replicated state has reached its size
    /// limit.
    /// </exception>
    /// <exception cref="ArgumentException">The key or the value is too large even for a request.</exception>
    /// <exception cref="PbftException">No result was accepted. The derived type indicates the cause.</exception>
    public Task<KeyValueAnswer> PutAsync(
        string key,
        ReadOnlyMemory<byte> value,
        long? ifVersion = null,
        CancellationToken cancellationToken = default
    ) => WriteAsync(KeyValueOperation.Put(key, value.Span, ifVersion), cancellationToken);

    /// <summary>Deletes a key and its value.</summary>
    /// <param name="key">The key: 1 to 1,024 bytes in UTF-8, without ASCII control characters.</param>
    /// <param name="ifVersion">The version that the entry must have. Null deletes unconditionally.</param>
    /// <param name="cancellationToken">
    /// Cancels the wait. An operation that was already sent may still be executed, at most once.
    /// </param>
    /// <returns>
    /// <see cref="KeyValueStatus.Deleted"/> with the version that the entry had,
    /// <see cref="KeyValueStatus.VersionMismatch"/> with the current version if the condition failed, or else
    /// <see cref="KeyValueStatus.NotFound"/>.
    /// </returns>
    /// <exception cref="PbftOperationException">The key is invalid, or the version is negative.</exception>
    /// <exception cref="PbftException">No result was accepted. The derived type indicates the cause.</exception>
    public Task<KeyValueAnswer> DeleteAsync(
        string key,
        long? ifVersion = null,
        CancellationToken cancellationToken = default
    ) => WriteAsync(KeyValueOperation.Delete(key, ifVersion), cancellationToken);

    /// <summary>
    /// Atomically adds <paramref name="by"/> to a 64-bit integer that is stored as decimal text. A missing key counts
    /// as 0.
    /// </summary>
    /// <param name="key">The key: 1 to 1,024 bytes in UTF-8, without ASCII control characters.</param>
    /// <param name="by">The amount to add, which may be negative.</param>
    /// <param name="cancellationToken">
    /// Cancels the wait. An operation that was already sent may still be executed, at most once.
    /// </param>
    /// <returns>
    /// <see cref="KeyValueStatus.Written"/> with the sum as text and the new version. Otherwise nothing changed, and
    /// the outcome is <see cref="KeyValueStatus.NotANumber"/> if the stored value is not such an integer, or
    /// <see cref="KeyValueStatus.Overflow"/> if the sum does not fit in 64 bits.
    /// </returns>
    /// <exception cref="PbftOperationException">
    /// The key is invalid, or the replicated state has reached its size limit.
    /// </exception>
    /// <exception cref="PbftException">No result was accepted. The derived type indicates the cause.</exception>
    public Task<KeyValueAnswer> IncrementAsync(
        string key,
        long by = 1,
        CancellationToken cancellationToken = default
    ) => WriteAsync(KeyValueOperation.Increment(key, by), cancellationToken);

    /// <summary>Reads one page of entries, sorted by the UTF-8 bytes of their keys.</summary>
    /// <param name="prefix">The prefix that the keys must have. An empty prefix matches all keys.</param>
    /// <param name="after">The key after which the page starts, or null for the first page.</param>
    /// <param name="limit">
    /// The maximum number of entries, 1 to 1,000. A page also ends at 96
    /// KiB.
    /// </param>
    /// <param name="ordered">True to order the read like a write, as in <see cref="GetAsync"/>.</param>
    /// <param name="cancellationToken">Cancels the wait for the answer.</param>
    /// <returns>
    /// <see cref="KeyValueStatus.Range"/>, with the entries in <see cref="KeyValueResult.Items"/>. Unless
    /// <see cref="KeyValueResult.Next"/> is null, pass that key as <paramref name="after"/> to get the next page.
    /// </returns>
    /// <exception cref="PbftOperationException">The limit is out of range.</exception>
    /// <exception cref="PbftException">No result was accepted. The derived type indicates the cause.</exception>
    /// <example>
    /// <code>
    /// string? after = null;
    /// do
    /// {
    ///     var page = (await store.ListAsync("users/", after)).Result;
    ///     foreach (var item in page.Items)
    ///         Console.WriteLine(item.Key);
    ///     after = page.Next;
    /// } while (after is not null);
    /// </code>
    /// </example>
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

    private Task<KeyValueAnswer> WriteAsync(byte[] operation, CancellationToken cancellationToken) =>
        OrleansTransaction.IsActive
            ? Task.FromException<KeyValueAnswer>(OrleansTransaction.Refuse(nameof(KeyValueClient)))
            : SubmitAsync(operation, cancellationToken);

    private async Task<KeyValueAnswer> SubmitAsync(byte[] operation, CancellationToken cancellationToken) =>
        KeyValueAnswer.Of(await _client.SubmitAsync([operation], cancellationToken));
}

/// <summary>The answer of a replicated key-value store.</summary>
public readonly record struct KeyValueAnswer
{
    /// <summary>The result of the operation.</summary>
    public KeyValueResult Result { get; internal init; }

    /// <summary>The client's estimate of the cluster's current view.</summary>
    public View View { get; internal init; }

    /// <summary>
    /// The sequence number at which the operation was executed. For a quorum read (<see cref="AnswerPath.Quorum"/>), the
    /// last sequence number whose effects the result includes.
    /// </summary>
    public SequenceNumber Sequence { get; internal init; }

    /// <summary>The replicas that returned this answer, f + 1 or more.</summary>
    public ReplicaSet Replicas { get; internal init; }

    /// <summary>Whether the operation was ordered, or answered by a quorum read.</summary>
    public AnswerPath Path { get; internal init; }

    /// <inheritdoc cref="OperationResult.LedgerIndex"/>
    public long? LedgerIndex { get; internal init; }

    /// <inheritdoc cref="KeyValueResult.ToString"/>
    public override string ToString() => Result.ToString();

    /// <summary>Decodes the result of one operation of a bundle.</summary>
    /// <param name="answer">The answer of a bundle of <see cref="KeyValueOperation"/>s.</param>
    /// <param name="index">The index of the operation in the bundle, from 0.</param>
    /// <returns>The decoded result, with the bundle's view, sequence number and replicas.</returns>
    /// <exception cref="IndexOutOfRangeException">The bundle has no operation at that index.</exception>
    /// <exception cref="PbftOperationException">The store refused the operation.</exception>
    /// <exception cref="PbftFaultyClusterException">
    /// This is not the answer of a key-value store. The cluster replicates another service, or too many replicas are
    /// faulty.
    /// </exception>
    public static KeyValueAnswer Of(BundleAnswer answer, int index = 0)
    {
        ArgumentNullException.ThrowIfNull(answer);
        var data = PbftOperationException.ThrowUnlessDone(answer.Results[index]);
        return KeyValueResult.TryRead(data, out var result)
            ? new()
            {
                Result = result,
                View = answer.View,
                Sequence = answer.Sequence,
                Replicas = answer.Replicas,
                Path = answer.Path,
                LedgerIndex = answer.Results[index].LedgerIndex,
            }
            : throw new PbftFaultyClusterException(
                "The cluster's answer is not that of a key-value store. Which service does it replicate?"
            );
    }
}

/// <summary>Why a replicated key-value store did not carry out an operation. Nothing changed.</summary>
/// <param name="Code">The machine-readable cause: not-found, conflict, not-a-number or overflow.</param>
/// <param name="Version">
/// The entry's current version. For a missing entry, this is 0 with the code conflict, and null with not-found.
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
        return result.Status switch
        {
            KeyValueStatus.NotFound => new(NotFound, $"There is no entry '{key}'.", null),
            KeyValueStatus.VersionMismatch when result.Version == 0 => new(
                "conflict",
                $"There is no entry '{key}'; nothing changed.",
                0
            ),
            KeyValueStatus.VersionMismatch => new(
                "conflict",
                $"'{key}' has version {result.Version}; nothing changed.",
                result.Version
            ),
            KeyValueStatus.NotANumber => new(
                "not-a-number",
                $"'{key}' does not hold a 64-bit decimal integer; nothing changed.",
                result.Version
            ),
            KeyValueStatus.Overflow => new(
                "overflow",
                $"The sum does not fit into 64 bits; '{key}' did not change.",
                result.Version
            ),
            _ => throw new PbftFaultyClusterException(
                $"The cluster answered {result.Status}, which is not a valid result of this operation."
            ),
        };
    }
}
