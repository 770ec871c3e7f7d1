using System.Collections.Immutable;
using System.Reflection;
using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The current members of the cluster, which are the organisations that run the replicas. Through the outbox, grains
/// ask members to call external systems.
/// </summary>
/// <param name="Keys">
/// The public keys that verify the members' votes and outbox answers. Empty in unit tests of grains, which do not check
/// the signatures of answers.
/// </param>
internal sealed record MemberKeys(ImmutableArray<string> Names, ImmutableArray<PublicKey> Keys)
{
    public static MemberKeys None { get; } = new([], []);

    /// <summary>The member name of a replica in a local cluster, which runs all replicas in one process.</summary>
    public static string LocalName(int replica) => FormattableString.Invariant($"replica-{replica}");

    /// <summary>The bytes that a member signs to authenticate its answer.</summary>
    public static SigningInput InputOf(Guid request, MemberAnswer answer) =>
        SigningInput.OutboxAnswer(request, ServiceJson.Encode(answer));

    public bool HasSigned(Guid request, MemberAnswer answer, byte[] signature) =>
        Names.IndexOf(answer.Member) is >= 0 and var i
        && (Keys.IsEmpty || InputOf(request, answer).IsSignedBy(Keys[i], signature));
}

/// <summary>A <see cref="MemberAnswer"/> that the replicas have accepted.</summary>
/// <param name="Error">The reason for a refusal; null if the member has answered with the value.</param>
internal sealed record StoredAnswer(string Member, Payload Value, string? Error);

/// <summary>A request of the outbox that waits for answers.</summary>
/// <param name="Callback">The name of the grain method that receives the outcome.</param>
/// <param name="Name">The name of the request's class.</param>
/// <param name="Waiting">The members that have not answered.</param>
/// <param name="Needed">How many equal answers decide the request: 1, or f + 1 if all members were asked.</param>
/// <param name="Deadline">
/// When the request expires, in microseconds of the time that the replicas agree on; null for never.
/// </param>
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
    public const string ById = "~outbox/";
    public const int MaxWaiting = 10_000;
    public const int MaxValueBytes = 16 << 10;

    private const string ByMember = "~outbox-for/";
    private const string Counts = "~outbox-count/";
    private const int StepsPerSignature = 50_000;

    public IEnumerable<OutboxRequest> All => state.Range<OutboxRequest>(ById).Select(static entry => entry.Value);

    /// <summary>How many requests wait for each member that has any.</summary>
    public ImmutableSortedDictionary<string, int> Waiting =>
        state
            .Range<int>(Counts)
            .ToImmutableSortedDictionary(
                static entry => entry.Key[Counts.Length..],
                static entry => entry.Value,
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

    public OutboxRequest? Find(Guid id) => state.Get<OutboxRequest>($"{ById}{id}");

    /// <summary>The requests that wait for a member, the oldest first.</summary>
    public IEnumerable<OutboxRequest> For(string member, EventPosition after) =>
        state
            .Keys($"{ByMember}{member}/", after.ToSortable() + '\0')
            .Select(key => Find(state.Get<Guid>($"{ByMember}{member}/{key}"))!);

    /// <summary>A request that waits for somebody who is no longer a member; null if there is none.</summary>
    public (OutboxRequest Request, string Member)? FindOrphan(MemberKeys members) =>
        state.Keys(Counts).FirstOrDefault(name => !members.Names.Contains(name)) is { } gone
            ? (For(gone, default).First(), gone)
            : null;

    /// <exception cref="OperationRejectedException">
    /// The request is too large, or too many requests are waiting. Nothing has changed.
    /// </exception>
    public void Add(OutboxRequest request)
    {
        if (request.Data.Bytes.Length > MaxValueBytes)
            throw new OperationRejectedException($"The request {request.Name} takes more than {MaxValueBytes} bytes.");
        // Skip members whose backlog is full, so that a member that is down does not block requests to all members. At
        // least 2f + 1 must remain, so that f + 1 correct members can answer.
        var members = Array.FindAll(request.Waiting, member => state.Get<int>(Counts + member) < MaxWaiting);
        if (members.Length < Math.Min(request.Waiting.Length, (2 * request.Needed) - 1))
            throw new OperationRejectedException(
                $"{MaxWaiting} requests wait for {string.Join(" and ", request.Waiting.Except(members))}. Try again once they are answered, or have expired."
            );
        state.Put($"{ById}{request.Id}", request with { Waiting = members });
        foreach (var member in members)
        {
            state.Put(IndexOf(member, request), request.Id);
            state.Put(Counts + member, state.Get<int>(Counts + member) + 1);
        }

        if (request.Deadline is { } deadline)
            new Reminders(state).Add(request.End(deadline, OutboxStatus.Expired, []));
    }

    /// <summary>Records a member's answer. Returns false if the request is not waiting for that member.</summary>
    /// <exception cref="OperationRejectedException">
    /// The signature is invalid, or the answer is malformed or cannot be deserialized.
    /// </exception>
    public bool Answer(GrainTransaction transaction, Guid id, MemberAnswer answer, byte[] signature)
    {
        if (Find(id) is not { } request || !request.Waiting.Contains(answer.Member))
            return false;
        GrainMeter.Charge(StepsPerSignature);
        if (!transaction.Members.HasSigned(id, answer, signature))
            throw new OperationRejectedException($"The answer is not signed with the voting key of {answer.Member}.");
        if (answer.Json is null == answer.Error is null || (answer.Json ?? answer.Error)!.Length > MaxValueBytes)
            throw new OperationRejectedException(
                $"A member gives an answer or a reason, of up to {MaxValueBytes} bytes."
            );
        var answers = Normalize(transaction, request, answer);
        (transaction.Ordered.HasChangedOutbox, transaction.Ordered.HasScheduled) = (true, true);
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
            .. request.Answers.GroupBy(static answer => (answer.Value, answer.Error)).MaxBy(static same => same.Count())
                ?? Enumerable.Empty<StoredAnswer>(),
        ];
        if (most.Length < request.Needed && most.Length + request.Waiting.Length >= request.Needed)
        {
            state.Put($"{ById}{request.Id}", request);
            return;
        }

        Remove(request);
        var scheduled = new Reminders(state);
        if (request.Deadline is { } deadline)
            scheduled.Cancel(request.End(deadline, OutboxStatus.Expired, []));
        scheduled.Add(
            most.Length >= request.Needed
                ? request.End(
                    now.Microseconds,
                    most[0].Error is not null ? OutboxStatus.Refused : OutboxStatus.Answered,
                    most
                )
                : request.End(now.Microseconds, most.Length == 0 ? OutboxStatus.Expired : OutboxStatus.Disagreed, [])
        );
    }

    public void Remove(OutboxRequest request)
    {
        state.Delete($"{ById}{request.Id}");
        foreach (var member in request.Waiting)
            RemoveIndex(member, request);
    }

    /// <summary>
    /// Returns a request's answers with a new answer, each as the current class writes it. This gives equal values equal
    /// bytes, also if an upgrade came between them, and proves that the grain can read the new answer.
    /// </summary>
    private static StoredAnswer[] Normalize(GrainTransaction transaction, OutboxRequest request, MemberAnswer answer)
    {
        if (answer.Json is not { } json)
            return [.. request.Answers, new(answer.Member, Payload.Null, answer.Error)];
        var codec = CallbackOf(transaction.Classes.Get(request.Grain), request.Callback).Answer;
        try
        {
            var value = transaction.Reader.ReadAll(codec, Encoding.UTF8.GetBytes(json), "The answer");
            return
            [
                .. request.Answers.Select(earlier =>
                    earlier.Error is null
                        ? Store(
                            earlier.Member,
                            transaction.Reader.ReadPayload(codec, earlier.Value, "An earlier answer")
                        )
                        : earlier
                ),
                Store(answer.Member, value),
            ];
        }
        catch (Exception failure)
            when (failure is not (OperationRejectedException or ResultTooLargeException)
                && !ReplicatedState.IsOfThisMachine(failure)
            )
        {
            throw new OperationRejectedException(
                $"Reading the answer has failed with {failure.GetType().Name}.",
                failure
            );
        }

        StoredAnswer Store(string member, object? value) =>
            new(member, ValueWriter.ToPayload(codec, value, "The answer"), Error: null);
    }

    private static string IndexOf(string member, OutboxRequest request) =>
        $"{ByMember}{member}/{request.Position.ToSortable()}";

    private void RemoveIndex(string member, OutboxRequest request)
    {
        state.Delete(IndexOf(member, request));
        if (state.Get<int>(Counts + member) - 1 is > 0 and var count)
            state.Put(Counts + member, count);
        else
            state.Delete(Counts + member);
    }
}
