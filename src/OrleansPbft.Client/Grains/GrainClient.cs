namespace OrleansPbft.Client;

/// <summary>The result of a call, with the fields of its <see cref="BundleAnswer"/>.</summary>
internal readonly record struct GrainAnswer(
    ReadOnlyMemory<byte> Json,
    View View,
    SequenceNumber Sequence,
    ReplicaSet Replicas,
    AnswerPath Path
)
{
    /// <summary>Parses the result, for a caller that does not have its type.</summary>
    public JsonElement Value => ServiceJson.Decode<JsonElement>(Json.Span);
}

/// <summary>Sends calls of replicated grains to the cluster, and decodes their results.</summary>
internal sealed class GrainClient(IPbftClient client)
{
    /// <summary>
    /// In the reason for a refusal, separates the message from the JSON of the optional <see cref="ExceptionDetails"/>.
    /// </summary>
    public const char DetailsSeparator = '\0';

    private const int DescribeAttempts = 5;
    private const int WatchAttempts = 60;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);
    private static readonly ConditionalWeakTable<IPbftClient, PollPacer> Pacers = [];

    private readonly IPbftClient _service = client.For(GrainCall.Service);

    /// <summary>
    /// How often a subscriber asks for new events if it cannot use a long poll, for example because the replicas hold
    /// too many long polls.
    /// </summary>
    public static TimeSpan PollInterval { get; } = TimeSpan.FromMilliseconds(200);

    public IPbftClient Client => client;

    /// <summary>The strict JSON options for calls and arguments, and for writing results.</summary>
    public static JsonSerializerOptions Json => ServiceJson.Options;

    /// <summary>
    /// Gets the contracts of all grain types. The replicas answer this call only as an unordered read. If their replies
    /// do not match in time, the client resubmits the read as an ordered request, which they refuse. So the method
    /// retries several times.
    /// </summary>
    public async Task<GrainContract[]> DescribeAsync(CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return await ReadAsync<GrainContract[]>(GrainCall.Describe, cancellationToken);
            }
            catch (PbftOperationException) when (attempt < DescribeAttempts) // the last failure goes to the caller
            { }
        }
    }

    /// <summary>
    /// Refuses a read of a type that the cluster lacks, as the replicas would. The type may be private, and they must not
    /// see its keys.
    /// </summary>
    public static void RefuseUnlessStream(string unknown, string hint = "")
    {
        if (!unknown.StartsWith('~'))
            throw new PbftOperationException(
                ExecutionStatus.Rejected,
                $"There is no grain {ErrorText.Abridge(unknown)}.{hint}"
            );
    }

    /// <summary>Sends a scheduler poll, which runs at most that many due items of scheduled work.</summary>
    public Task<BundleAnswer> PollAsync(int items, CancellationToken cancellationToken) =>
        _service.SubmitAsync([.. Enumerable.Repeat(GrainCall.Remind.Encode(), items)], cancellationToken);

    public async Task<GrainHistoryPage> ReadHistoryAsync(
        string grain,
        string key,
        HistoryQuery query,
        CancellationToken cancellationToken
    )
    {
        var read = GrainCall.ReadHistory(grain, key, query).InFull();
        return HistoryJson.Decode((await AskAsync(read, isReadOnly: true, cancellationToken)).Json.Span);
    }

    /// <summary>Splits the reason for a refusal into the message and the JSON of the exception's details, if any.</summary>
    public static (string Message, string? Details) SplitDetails(string reason) =>
        reason.Split(DetailsSeparator, 2) is [var message, var details] ? (message, details) : (reason, null);

    /// <summary>Creates the exception for a refusal that has details (see <see cref="SplitDetails"/>).</summary>
    public static PbftException ToException(ExecutionStatus status, string message, string details)
    {
        var thrown = JsonSerializer.Deserialize<ExceptionDetails>(details, ServiceJson.Answers)!;
        return thrown.ClassName == typeof(PbftCallIdConflictException).FullName
                ? new PbftCallIdConflictException(message)
            : thrown.ClassName == typeof(PbftResultDroppedException).FullName
                ? new PbftResultDroppedException(message, sequence: default)
            : thrown.ClassName == typeof(PbftIndexNotReadyException).FullName ? new PbftIndexNotReadyException(message)
            : thrown.ClassName == typeof(PbftMigrationPendingException).FullName
                ? new PbftMigrationPendingException(message)
            : new PbftOperationException(status, message) { Details = thrown };
    }

    /// <summary>Sends a call as a query or as an ordered request, and throws if the replicas refuse the call.</summary>
    /// <remarks>This is one attempt. For a call with an id, use it with <see cref="CallRetry"/>.</remarks>
    public async Task<GrainAnswer> AskAsync(GrainCall call, bool isReadOnly, CancellationToken cancellationToken)
    {
        if (call.Id is not null && GrainCall.FindIdProblem(call.Id) is { } problem)
            throw new PbftOperationException(ExecutionStatus.Rejected, problem) { IsFinal = true };
        // Only an ordered call sees the row of its id, which an earlier version of a read-only method may have written.
        var outcome = await (
            isReadOnly && call.Id is null
                ? _service.QueryAsync([call.Encode()], cancellationToken)
                : _service.SubmitAsync([call.Encode()], cancellationToken)
        );
        var result = outcome.Results[0];
        if (result.Status is ExecutionStatus.NotAgreed or ExecutionStatus.NotFinished)
            throw result.Data.IsEmpty // only a circle gives a reason
                ? PbftOperationException.WithoutOutcome(result.Status, GrainCall.NameIn(call.Encode()) ?? call.Call)
                : new(result.Status, Encoding.UTF8.GetString(result.Data.Span));
        try
        {
            return new(ValueOf(result), outcome.View, outcome.Sequence, outcome.Replicas, outcome.Path);
        }
        catch (PbftException failure)
        {
            failure.IsFinal = call.Id is not null && result.Status == ExecutionStatus.Rejected;
            throw;
        }
    }

    /// <summary>Returns the JSON of a call's result, or throws its refusal with the details of the grain's exception.</summary>
    public static ReadOnlyMemory<byte> ValueOf(OperationResult result)
    {
        try
        {
            return PbftOperationException.ThrowUnlessDone(result);
        }
        catch (PbftOperationException refusal) when (SplitDetails(refusal.Message) is (var message, { } details))
        {
            throw ToException(refusal.Status, message, details);
        }
    }

    /// <summary>Sends a built-in read-only call, such as <see cref="GrainCall.ListKeys"/>, and deserializes the result.</summary>
    public async Task<T> ReadAsync<T>(GrainCall call, CancellationToken cancellationToken) =>
        ServiceJson.DecodeAnswer<T>((await AskAsync(call, isReadOnly: true, cancellationToken)).Json.Span);

    /// <summary>Lists all clients that have a name, in the order of their ids.</summary>
    public async Task<IReadOnlyList<ClientInfo>> ListClientsAsync(CancellationToken cancellationToken)
    {
        List<ClientInfo> all = [];
        while (
            await ReadAsync<ClientInfo[]>(
                GrainCall.ListClients(all is [.., var last] ? $"{last.Id}" : ""),
                cancellationToken
            )
                is [_, ..] page
        )
            all.AddRange(page);
        return all;
    }

    /// <summary>Streams pages of events until cancelled. At least f + 1 replicas agree on each page. A page may be empty.</summary>
    /// <exception cref="PbftEventsExpiredException">The position is too old, or the log never contained it.</exception>
    public async IAsyncEnumerable<EventPage> WatchAsync(
        string log,
        string? key,
        EventPosition? after,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        for (var hasWaited = false; ; )
        {
            var page = await ReadPatientlyAsync<EventPage>(
                GrainCall.ReadEvents(log, key, after).InFull(),
                cancellationToken
            );
            yield return page.IsExpired ? throw PbftEventsExpiredException.Of(log.TrimStart('~'), page) : page;
            after = page.Position;
            if (!page.HasMore)
                await WaitAsync(
                    log,
                    key,
                    page.Position,
                    wasInVain: hasWaited && page.Events.Count == 0,
                    cancellationToken
                );
            hasWaited = !page.HasMore;
        }
    }

    /// <summary>Waits until a log may have events after a position.</summary>
    /// <param name="wasInVain">
    /// True if the previous wait ended without new events. The method then pauses first, to avoid a busy loop.
    /// </param>
    public async Task WaitAsync(
        string log,
        string? key,
        EventPosition after,
        bool wasInVain,
        CancellationToken cancellationToken
    )
    {
        if (wasInVain)
            await Task.Delay(
                Pacers.GetValue(client.Signer, static _ => new(TimeProvider.System)).Reserve(),
                cancellationToken
            );
        await _service.WaitAsync(GrainCall.WaitForEvents(log, key, after).Encode(), cancellationToken);
    }

    /// <summary>
    /// Reads with up to 60 attempts, in order to outlast a restart or a view change. If all attempts fail, the caller
    /// gets the last exception.
    /// </summary>
    public async Task<T> ReadPatientlyAsync<T>(GrainCall call, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return await ReadAsync<T>(call, cancellationToken);
            }
            catch (PbftException failure)
                when (attempt < WatchAttempts
                    && failure is not (PbftOperationException or PbftNotListedException or PbftFaultyClusterException)
                )
            {
                await Task.Delay(RetryInterval, cancellationToken);
            }
        }
    }
}
