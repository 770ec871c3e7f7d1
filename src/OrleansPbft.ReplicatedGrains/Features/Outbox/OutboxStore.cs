using System.Collections.Immutable;
using System.Reflection;
using System.Text;
using System.Text.Json;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>What a member reports about a request that a grain has put in the outbox.</summary>
/// <param name="Text">The JSON of the answer for <see cref="OutboxStatus.Answered"/>; otherwise the reason.</param>
internal sealed record MemberAnswer(string Member, OutboxStatus Status, string Text)
{
    /// <summary>The bytes that the member signs to authenticate its answer.</summary>
    public SigningInput InputFor(Guid request) => SigningInput.OutboxAnswer(request, ServiceJson.Encode(this));

    public bool IsSigned(MemberKeys members, Guid request, byte[] signature) =>
        members.HasSigned(Member, InputFor(request), signature);
}

/// <summary>A <see cref="MemberAnswer"/> that the replicas have accepted.</summary>
/// <param name="Error">The reason for the status; null if the member has answered with the value.</param>
internal sealed record StoredAnswer(string Member, OutboxStatus Status, Payload Value, string? Error)
{
    /// <summary>
    /// True if the value is the member's JSON in the stored form. No type has checked it, because an upgrade had
    /// removed the callback.
    /// </summary>
    public bool IsJson { get; init; }

    /// <exception cref="JsonException">The text is not JSON.</exception>
    public static StoredAnswer FromJson(string member, ReadOnlySpan<byte> json) =>
        new(member, OutboxStatus.Answered, new(StoredForm.FromJson(json)), Error: null) { IsJson = true };

    /// <summary>Describes a failure alike at each replica.</summary>
    public static string Describe(Exception failure) =>
        failure is OperationRejectedException
            ? failure.Message
            : $"Reading the answer has failed with {failure.GetType().Name}.";

    /// <summary>Returns this answer and its value, or an unusable answer in place of JSON that the type cannot read.</summary>
    /// <remarks>Otherwise a faulty member could block the answers of others, and the upgrade that restores the callback.</remarks>
    /// <exception cref="OperationRejectedException">An earlier version could read the value, and this one cannot.</exception>
    public (StoredAnswer Answer, object? Value) Read(ValueReader reader, Codec codec)
    {
        try
        {
            var use = IsJson ? ValueUse.Json : ValueUse.Message;
            return (this, Error is null ? reader.ReadStored(codec, Value.Bytes, use, "The answer") : null);
        }
        catch (Exception failure) when (IsJson && !ReplicatedState.IsOfThisMachine(failure))
        {
            return (
                new(Member, OutboxStatus.AnswerUnusable, Payload.Null, GrainFailure.Shorten(Describe(failure))),
                null
            );
        }
    }
}

/// <summary>A request of the outbox that waits for answers.</summary>
/// <param name="Callback">The name of the grain method that receives the outcome.</param>
/// <param name="Name">The name of the request's class.</param>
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
)
{
    /// <summary>
    /// For a generic class, its <see cref="KnownTypes.NameOf"/>, which <see cref="Name"/> does not tell.
    /// </summary>
    public string? Class { get; init; }

    public OutboxCallback End(long due, OutboxStatus status, StoredAnswer[] answers) =>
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

    /// <summary>JSON takes up to six characters for a stored byte, as in <c>\u003C</c>.</summary>
    private const int MaxJsonChars = 6 * MaxValueBytes;

    /// <summary>An answer that fits can be larger as <see cref="StoredAnswer.IsJson"/>, where bytes are in Base64.</summary>
    private const int MaxStoredJsonBytes = 2 * MaxValueBytes;

    public IEnumerable<OutboxRequest> All => state.Range<OutboxRequest>(ById).Select(static entry => entry.Value);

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
            .Range<int>(Counts)
            .GroupBy(static entry => MemberIn(entry.Key[Counts.Length..]))
            .ToImmutableSortedDictionary(
                static member => member.Key,
                static member => member.Sum(static entry => entry.Value),
                StringComparer.Ordinal
            );

    /// <summary>Gets a grain's method that takes an <see cref="OutboxResult{TAnswer}"/>.</summary>
    /// <inheritdoc cref="GrainCallbacks.Get"/>
    public static (MethodInfo Method, Codec Answer) CallbackOf(GrainClass grain, string name)
    {
        var method = grain.Callbacks.Get(name, parameters: 1);
        return
            method.GetParameters()[0].ParameterType is { IsGenericType: true } result
            && result.GetGenericTypeDefinition() == typeof(OutboxResult<>)
            ? (method, grain.Codecs.Of(result.GenericTypeArguments[0]))
            : throw new OperationRejectedException($"{grain.Type.Name}.{name} must take an OutboxResult");
    }

    /// <exception cref="OperationRejectedException">The request or answer is too large.</exception>
    public static void RequireFits(Payload value, string what, int maxBytes = MaxValueBytes)
    {
        if (value.Bytes.Length > maxBytes)
            throw new OperationRejectedException(
                $"{what} is {value.Bytes.Length} bytes long, and the limit is {maxBytes}."
            );
    }

    public OutboxRequest? Find(Guid id) => state.Get<OutboxRequest>($"{ById}{id}");

    /// <summary>The requests that wait for a member, the oldest first.</summary>
    public IEnumerable<OutboxRequest> For(string member, EventPosition after) =>
        state
            .Keys($"{ByMember}{member}/", after.ToSortable() + '\0')
            .Select(key => state.Get<Guid>($"{ByMember}{member}/{key}"))
            .Select(id =>
                state.GetExisting<OutboxRequest>($"{ById}{id}", "a request that waits for a member is stored")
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
        var members = Array.FindAll(request.Waiting, member => state.Get<int>(CountOf(member, request)) < MaxWaiting);
        if (members.Length < Math.Min(request.Waiting.Length, (2 * request.Needed) - 1))
            throw new OperationRejectedException(
                $"{MaxWaiting} requests of the class {request.Name} wait for {string.Join(" and ", request.Waiting.Except(members))}. Try again once they are answered, or have expired."
            );
        state.Put($"{ById}{request.Id}", request with { Waiting = members });
        foreach (var member in members)
        {
            state.Put(IndexOf(member, request), request.Id);
            state.Put(CountOf(member, request), state.Get<int>(CountOf(member, request)) + 1);
        }

        if (request.Deadline is { } deadline)
            new WorkStore(state).Add(request.End(deadline, OutboxStatus.Expired, []));
    }

    /// <summary>Records a member's answer. Returns false if the request is not waiting for that member.</summary>
    /// <exception cref="OperationRejectedException">
    /// The signature is invalid, or the answer is malformed or cannot be deserialized.
    /// </exception>
    public bool Answer(GrainTransaction transaction, Guid id, MemberAnswer answer, byte[] signature)
    {
        if (Find(id) is not { } request || !request.Waiting.Contains(answer.Member))
            return false;
        GrainMeter.Charge(GrainPrices.StepsPerSignature);
        if (!answer.IsSigned(transaction.Members, id, signature))
            throw new OperationRejectedException($"The answer is not signed with the voting key of {answer.Member}.");
        var maxChars = answer.Status switch
        {
            OutboxStatus.Answered => MaxJsonChars,
            OutboxStatus.Refused or OutboxStatus.AnswerUnusable or OutboxStatus.Cancelled => MaxValueBytes,
            _ => throw new OperationRejectedException($"A member cannot report the status {answer.Status}."),
        };
        if (answer.Text.Length > maxChars)
            throw new OperationRejectedException($"The answer has more than {maxChars} characters.");
        var answers = Normalize(transaction, request, answer);
        transaction.Ordered.IsExemptFromQuota = true; // the request was accepted earlier
        transaction.Ordered.ChargeTo(WorkOrigin.Parse(request.Origin)?.Member); // who is credited when the callback runs
        transaction.Ordered.Effects |= OperationEffects.ChangedOutbox | OperationEffects.Scheduled;
        StopWaiting(request with { Answers = answers }, answer.Member, transaction.Timestamp);
        return true;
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
            scheduled.Cancel(request.End(deadline, OutboxStatus.Expired, []));
        scheduled.Add(
            most.Length >= request.Needed
                ? request.End(now.Microseconds, most[0].Status, most)
                : request.End(now.Microseconds, most.Length == 0 ? OutboxStatus.Expired : OutboxStatus.Disagreed, [])
        );
    }

    public void Remove(OutboxRequest request)
    {
        state.DeleteExisting($"{ById}{request.Id}", "a request of the outbox ends once");
        foreach (var member in request.Waiting)
            RemoveIndex(member, request);
    }

    /// <summary>
    /// Returns a request's answers with a new answer, each as the current class writes it. This gives equal values equal
    /// bytes, also if an upgrade came between them, and proves that the grain can read the new answer.
    /// </summary>
    /// <remarks>If an upgrade has removed the callback, all are kept as JSON for a version that has it again.</remarks>
    private static StoredAnswer[] Normalize(GrainTransaction transaction, OutboxRequest request, MemberAnswer answer)
    {
        if (answer.Status != OutboxStatus.Answered)
            return [.. request.Answers, new(answer.Member, answer.Status, Payload.Null, answer.Text)];
        var codec =
            transaction.Classes.Find(request.Grain) is { } grain
            && grain.Callbacks.FindInput(request.Callback) is var (input, parameter)
            && parameter.ParameterType != input
                ? grain.Codecs.Of(input)
                : null;
        try
        {
            var json = Encoding.UTF8.GetBytes(answer.Text);
            var stored = codec is null
                ? StoredAnswer.FromJson(answer.Member, json)
                : Store(answer.Member, transaction.Reader.ReadAll(codec, json, "The answer"));
            RequireFits(stored.Value, "The answer", stored.IsJson ? MaxStoredJsonBytes : MaxValueBytes);
            return [.. request.Answers.Select(Rewrite), stored];
        }
        catch (Exception failure)
            when (failure is not OperationRejectedException && !ReplicatedState.IsOfThisMachine(failure))
        {
            throw new OperationRejectedException(StoredAnswer.Describe(failure), failure);
        }

        StoredAnswer Rewrite(StoredAnswer earlier)
        {
            if (codec is null)
                return earlier is { Error: null, IsJson: false }
                    ? StoredAnswer.FromJson(earlier.Member, StoredForm.ToJson(earlier.Value.Bytes, dropsLabels: true))
                    : earlier;
            var (read, value) = earlier.Read(transaction.Reader, codec);
            return read.Error is null ? Store(read.Member, value) : read;
        }

        StoredAnswer Store(string member, object? value) =>
            new(member, OutboxStatus.Answered, ValueWriter.ToPayload(codec!, value, "The answer"), Error: null);
    }

    /// <summary>
    /// What must be equal in answers that agree. A grain may act on the reason for a refusal, so that counts. Other
    /// reasons are only for people, and each operator writes a different text.
    /// </summary>
    private static (OutboxStatus, Payload, string?) VoteOf(StoredAnswer answer) =>
        (answer.Status, answer.Value, answer.Status == OutboxStatus.Refused ? answer.Error : null);

    private static string CountOf(string member, OutboxRequest request) => $"{Counts}{member}/{request.Name}";

    /// <summary>Gets the member from a key of <see cref="CountOf"/> that has no prefix.</summary>
    private static string MemberIn(string count) => count.Split('/')[0];

    private static string IndexOf(string member, OutboxRequest request) =>
        $"{ByMember}{member}/{request.Position.ToSortable()}";

    private void RemoveIndex(string member, OutboxRequest request)
    {
        state.DeleteExisting(IndexOf(member, request), "a request stops waiting for a member once");
        if (state.Get<int>(CountOf(member, request)) - 1 is > 0 and var count)
            state.Put(CountOf(member, request), count);
        else
            state.DeleteExisting(CountOf(member, request), "each waiting request is counted");
    }
}
