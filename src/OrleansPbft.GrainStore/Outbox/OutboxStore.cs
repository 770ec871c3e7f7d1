namespace OrleansPbft.GrainStore;

/// <summary>A request of the outbox that waits for answers.</summary>
/// <param name="Callback">The name of the grain method that receives the outcome.</param>
/// <param name="Waiting">The members that have not answered.</param>
/// <param name="Needed">How many equal answers decide the request: 1, or f + 1 if all members were asked.</param>
/// <param name="Sent">When the grain sent the request, in the unit of <paramref name="Deadline"/>.</param>
/// <param name="Deadline">When the request expires, in microseconds of agreed time; null for never.</param>
/// <param name="Origin">The <see cref="ScheduledWork.Origin"/> of the callback.</param>
internal sealed record OutboxRequest(
    Guid Id,
    string Grain,
    string Key,
    string Callback,
    EventPosition Position,
    string Name,
    Payload Data,
    string[] Waiting,
    int Needed,
    StoredAnswer[] Answers,
    long Sent,
    long? Deadline,
    string? Origin
) : IStoredRecord<OutboxRequest>
{
    public static OutboxRequest Map(ref RecordCodec c, OutboxRequest? r) =>
        new(
            c.Of("id"u8, r?.Id, Formats.Id),
            c.Of("grain"u8, r?.Grain),
            c.Of("key"u8, r?.Key),
            c.Of("callback"u8, r?.Callback),
            c.Of("position"u8, r?.Position, Formats.PositionText),
            c.Of("name"u8, r?.Name),
            c.Of("data"u8, r?.Data),
            c.Of("waiting"u8, r?.Waiting),
            c.Of("needed"u8, r?.Needed),
            c.Of("answers"u8, r?.Answers),
            c.Of("sent"u8, r?.Sent),
            c.Of("deadline"u8, r?.Deadline, Formats.Int64OrNull),
            c.Of("origin"u8, r?.Origin)
        )
        {
            Class = c.Of("class"u8, r?.Class, Presence.Optional),
            Domain = c.Of("domain"u8, r?.Domain, Presence.Added),
        };

    /// <summary>For a generic class, its full name, which <see cref="Name"/> does not tell.</summary>
    public string? Class { get; init; }

    /// <summary>The domain that the grain has addressed; null if it has named a member, or asked all.</summary>
    public string? Domain { get; init; }

    public OutboxCallback End(long due, AnswerStatus status, StoredAnswer[] answers) =>
        new(Grain, Key, Callback, due, Position, Id, status, answers) { Origin = Origin };
}

/// <summary>
/// Stores the outbox requests that wait for the members' answers. When a request ends, exactly one call of the grain's
/// callback method (an <see cref="OutboxCallback"/>) is scheduled.
/// </summary>
internal sealed class OutboxStore(ServiceState state)
{
    public const string ById = ReportedRows.Outbox;
    public const string ByMember = "~outbox-for/";
    public const string Counts = "~outbox-count/";
    public const int MaxValueBytes = 16 << 10;

    /// <summary>
    /// How many requests of one class may wait for one member. Each class has its own limit, so that the backlog of
    /// one external system does not keep grains from calling another system.
    /// </summary>
    public const int MaxWaiting = 10_000;

    public static RowKind[] Rows =>
        [
            new(ById, OnImport.Refuse, Recovery: OnRecovery.Report),
            new(ByMember, OnImport.Rebuild),
            new(Counts, OnImport.Rebuild),
        ];

    public IEnumerable<OutboxRequest> All =>
        state.Range(OutboxRequest.Format, ById).Select(static entry => entry.Value);

    /// <summary>The request that has waited longest; null if there is none.</summary>
    public WaitingWork? Oldest =>
        state
            .Keys(Counts)
            .Select(MemberIn)
            .Distinct()
            .Select(member => For(member, default).First())
            .Select(static request => new WaitingWork(
                $"{request.Name} for {string.Join(", ", request.Waiting)}",
                request.Sent
            ))
            .MinBy(static waiting => waiting.Since);

    /// <summary>How many requests wait for each member that has any.</summary>
    public ImmutableSortedDictionary<string, int> Waiting =>
        state
            .Range(Formats.Int32, Counts)
            .GroupBy(static entry => MemberIn(entry.Key[Counts.Length..]))
            .ToImmutableSortedDictionary(
                static member => member.Key,
                static member => member.Sum(static entry => entry.Value),
                StringComparer.Ordinal
            );

    /// <exception cref="OperationRejectedException">The request or answer is too large.</exception>
    public static void RequireFits(Payload value, string what, int maxBytes = MaxValueBytes)
    {
        if (value.Bytes.Length > maxBytes)
            throw new OperationRejectedException(
                $"{what} is {value.Bytes.Length} bytes long, and the limit is {maxBytes}."
            );
    }

    public OutboxRequest? Find(Guid id) => state.Get(OutboxRequest.Format, $"{ById}{id}");

    /// <summary>The requests that wait for a member, the oldest first.</summary>
    public IEnumerable<OutboxRequest> For(string member, EventPosition after) =>
        state
            .Keys($"{ByMember}{member}/", after.ToSortable() + '\0')
            .Select(key => state.Get(Formats.Id, $"{ByMember}{member}/{key}"))
            .Select(id =>
                state.GetExisting(OutboxRequest.Format, $"{ById}{id}", "a request that waits for a member is stored")
            );

    /// <summary>A request that waits for somebody who is no longer a member; null if there is none.</summary>
    public (OutboxRequest Request, string Member)? FindOrphan(MemberKeys members) =>
        state.Keys(Counts).Select(MemberIn).FirstOrDefault(name => !members.Names.Contains(name)) is { } gone
            ? (For(gone, default).First(), gone)
            : null;

    /// <exception cref="OperationRejectedException">
    /// The request is too large, or too many requests are waiting. Nothing has changed.
    /// </exception>
    public void Add(OutboxRequest request)
    {
        RequireFits(request.Data, $"The request {request.Name}");
        // Skip members whose backlog is full, so that a member that is down does not block requests to all members. At
        // least 2f + 1 must remain, so that f + 1 correct members can answer.
        var members = Array.FindAll(request.Waiting, member =>
            state.Get(Formats.Int32, CountOf(member, request)) < MaxWaiting
        );
        if (members.Length < Math.Min(request.Waiting.Length, (2 * request.Needed) - 1))
            throw new OperationRejectedException(
                $"{MaxWaiting} requests of the class {request.Name} wait for {string.Join(" and ", request.Waiting.Except(members))}. Try again once they are answered, or have expired."
            );
        state.Put($"{ById}{request.Id}", request with { Waiting = members });
        foreach (var member in members)
        {
            state.Put(Formats.Id, IndexOf(member, request), request.Id);
            state.Put(CountOf(member, request), state.Get(Formats.Int32, CountOf(member, request)) + 1);
        }

        if (request.Deadline is { } deadline)
            new WorkStore(state).Add(request.End(deadline, AnswerStatus.Expired, []));
    }

    /// <summary>
    /// Stops waiting for a member. Schedules the callback if enough answers agree, or if agreement has become
    /// impossible.
    /// </summary>
    public void StopWaiting(OutboxRequest request, string member, Instant now)
    {
        RemoveIndex(member, request);
        request = request with { Waiting = Array.FindAll(request.Waiting, name => name != member) };
        StoredAnswer[] most =
        [
            .. request.Answers.GroupBy(VoteOf).MaxBy(static same => same.Count()) ?? Enumerable.Empty<StoredAnswer>(),
        ];
        Invariant.Require(request.Answers.Count(answer => answer.Member == member) <= 1, "a member answers once");
        if (most.Length < request.Needed && most.Length + request.Waiting.Length >= request.Needed)
        {
            state.Put($"{ById}{request.Id}", request);
            return;
        }

        Remove(request);
        var scheduled = new WorkStore(state);
        if (request.Deadline is { } deadline)
            scheduled.Cancel(request.End(deadline, AnswerStatus.Expired, []));
        scheduled.Add(
            most.Length >= request.Needed
                ? request.End(now.Microseconds, most[0].Status, most)
                : request.End(now.Microseconds, most.Length == 0 ? AnswerStatus.Expired : AnswerStatus.Disagreed, [])
        );
    }

    public void Remove(OutboxRequest request)
    {
        state.DeleteExisting($"{ById}{request.Id}", "a request of the outbox ends once");
        foreach (var member in request.Waiting)
            RemoveIndex(member, request);
    }

    /// <summary>
    /// What must be equal in answers that agree. A grain may act on the reason for a refusal, so that counts. Other
    /// reasons are only for people, and each operator writes a different text.
    /// </summary>
    private static (AnswerStatus, Payload, string?) VoteOf(StoredAnswer answer) =>
        (answer.Status, answer.Value, answer.Status == AnswerStatus.Refused ? answer.Error : null);

    private static string CountOf(string member, OutboxRequest request) => $"{Counts}{member}/{request.Name}";

    /// <summary>Gets the member from a key of <see cref="CountOf"/> that has no prefix.</summary>
    private static string MemberIn(string count) => count.Split('/')[0];

    private static string IndexOf(string member, OutboxRequest request) =>
        $"{ByMember}{member}/{request.Position.ToSortable()}";

    private void RemoveIndex(string member, OutboxRequest request)
    {
        state.DeleteExisting(IndexOf(member, request), "a request stops waiting for a member once");
        if (state.Get(Formats.Int32, CountOf(member, request)) - 1 is > 0 and var count)
            state.Put(CountOf(member, request), count);
        else
            state.DeleteExisting(CountOf(member, request), "each waiting request is counted");
    }
}
