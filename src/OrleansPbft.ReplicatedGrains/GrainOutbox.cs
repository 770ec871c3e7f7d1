using System.Diagnostics.CodeAnalysis;
using System.Text;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft;

/// <summary>Something that a grain asks a member to do. Its class's <c>[Alias]</c>, or else its full name, names it.</summary>
/// <typeparam name="TAnswer">What the member answers. Each of them takes up to 16 KiB as JSON.</typeparam>
[SuppressMessage("Design", "CA1040", Justification = "It names the type of the answer.")]
public interface IOutboxRequest<TAnswer>;

/// <summary>How a request of the outbox has ended.</summary>
public enum OutboxStatus
{
    /// <summary>The member has answered, or f + 1 members have given the same answer.</summary>
    Answered,

    /// <summary>The member has refused, or f + 1 members with the same reason.</summary>
    Refused,

    /// <summary>The deadline has passed, or the member has left the cluster. It may have acted nevertheless.</summary>
    Expired,

    /// <summary>The members have answered so differently that no f + 1 can agree.</summary>
    Disagreed,
}

/// <summary>The outcome of a request of the outbox. The grain gets it once.</summary>
/// <param name="Id">The id of the request, which the member has seen too.</param>
/// <param name="Status">How it has ended.</param>
/// <param name="Answer">The answer; the default unless the status is <see cref="OutboxStatus.Answered"/>.</param>
/// <param name="Error">The reason if it is <see cref="OutboxStatus.Refused"/>; otherwise null.</param>
/// <param name="Members">Whose word that is: the names of the members that have given the answer or the reason.</param>
/// <typeparam name="TAnswer">The type of the answer.</typeparam>
public sealed record OutboxResult<TAnswer>(
    Guid Id,
    OutboxStatus Status,
    TAnswer? Answer,
    string? Error,
    IReadOnlyList<string> Members
);

/// <summary>A member's handler throws this to refuse a request for good. After any other exception it is retried.</summary>
/// <param name="message">The reason that the grain gets, up to 4,000 characters.</param>
public sealed class OutboxRefusedException(string message) : Exception(message);

/// <summary>Lets a grain ask the members of the cluster to do something outside of it (docs/guides/outbox.md).</summary>
/// <remarks>A request commits with its transaction. The member's handler then runs at least once.</remarks>
public sealed class GrainOutbox
{
    private readonly GrainActivation _grain;

    internal GrainOutbox(GrainActivation grain) => _grain = grain;

    /// <summary>The names of the members. In a local cluster they are <c>replica-0</c> and so on.</summary>
    public IReadOnlyList<string> Members => _grain.RequireOpen().Transaction.Members.Names;

    /// <summary>Asks one member. The answer is only that member's word.</summary>
    /// <param name="member">One of <see cref="Members"/>.</param>
    /// <param name="request">What to do.</param>
    /// <param name="callback">A method of the grain, and no lambda. If it throws, it is retried like a reminder.</param>
    /// <param name="timeout">After how long the request expires, up to ten years; null for never.</param>
    /// <returns>The id of the request, which stays the same when the member tries again.</returns>
    /// <exception cref="OperationRejectedException">An argument is invalid, 10,000 requests wait for the member, or this is a read.</exception>
    public Guid Send<TAnswer>(
        string member,
        IOutboxRequest<TAnswer> request,
        Func<OutboxResult<TAnswer>, Task> callback,
        TimeSpan? timeout = null
    ) =>
        Members.Contains(member)
            ? Send([member], needed: 1, request, callback, timeout)
            : throw new OperationRejectedException(
                $"There is no member '{member}', only: {string.Join(", ", Members)}."
            );

    /// <summary>Asks all members, and takes the answer that f + 1 of them give. So a correct one has given it.</summary>
    /// <param name="request">What to do. Every member does it, so it should only read.</param>
    /// <param name="callback">A method of the grain, and no lambda. If it throws, it is retried like a reminder.</param>
    /// <param name="timeout">After how long the request expires, up to ten years.</param>
    /// <inheritdoc cref="Send{TAnswer}(string, IOutboxRequest{TAnswer}, Func{OutboxResult{TAnswer}, Task}, TimeSpan?)"/>
    public Guid SendToAll<TAnswer>(
        IOutboxRequest<TAnswer> request,
        Func<OutboxResult<TAnswer>, Task> callback,
        TimeSpan timeout
    ) => Send([.. Members], new ClusterSize(Members.Count).WeakQuorum, request, callback, timeout);

    internal static Task Deliver(ReplicatedGrain instance, OutboxCallback callback)
    {
        var grain = instance.Activation;
        var (method, codec) = OutboxStore.CallbackOf(grain.Class, callback.Name);
        var first = callback.Answers.FirstOrDefault();
        var answer = first?.Json is { } json
            ? grain.Transaction.Reader.ReadAll(codec, Encoding.UTF8.GetBytes(json), "The answer")
            : null;
        string[] members = [.. callback.Answers.Select(static one => one.Member)];
        return GrainCallbacks.Invoke(
            method,
            instance,
            Activator.CreateInstance(
                method.GetParameters()[0].ParameterType,
                callback.Id,
                callback.Status,
                answer,
                first?.Error,
                members
            )
        );
    }

    private Guid Send<TAnswer>(
        string[] members,
        int needed,
        IOutboxRequest<TAnswer> request,
        Delegate callback,
        TimeSpan? timeout
    )
    {
        ArgumentNullException.ThrowIfNull(request);
        ArgumentNullException.ThrowIfNull(callback);
        var (transaction, type) = (_grain.RequireLoaded().Transaction, request.GetType());
        if (timeout <= TimeSpan.Zero || timeout > Reminder.MaxTime)
            throw new OperationRejectedException($"A request expires within ten years, not in {timeout}.");
        var name = _grain.Class.Callbacks.NameOf(callback, _grain.Instance);
        if (
            Codecs
                .Walk("The answer", OutboxStore.CallbackOf(_grain.Class, name).Answer)
                .FirstOrDefault(static one => one.Codec.Problem is not null) is
            (var path, { } unsupported)
        )
            throw new OperationRejectedException($"{path} {unsupported.Problem}");
        var data = ValueWriter.ToElement(_grain.Class.Codecs.Of(type), request, "The request");
        foreach (var member in members)
            transaction.ChangeReminders(member.Length);
        var id = GrainEnvironment.NewGuid();
        new OutboxStore(transaction.State).Add(
            new(
                id,
                _grain.Path.Name,
                _grain.Path.Key,
                name,
                transaction.Ordered.NextPosition(),
                OutboxHandler.NameOf(type),
                data,
                members,
                needed,
                [],
                timeout is { } time ? transaction.Timestamp.Plus(time).Microseconds : null
            )
        );
        transaction.Ordered.HasChangedOutbox = true;
        return id;
    }
}
