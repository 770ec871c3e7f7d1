using System.Reflection;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The result of a request of the <see cref="GrainOutbox"/>, on its way back to the grain. The callback is retried
/// until it succeeds.
/// </summary>
/// <param name="Name">The name of the grain's method.</param>
/// <param name="Answers">
/// The equal answers that decided the request; empty if it expired or the members disagreed.
/// </param>
internal sealed record OutboxCallback(
    string Grain,
    string Key,
    string Name,
    long Due,
    EventPosition Position,
    Guid Id,
    OutboxStatus Status,
    StoredAnswer[] Answers,
    int Failures = 0
) : QueuedWork(Grain, Key, Name, Due, Position, null)
{
    public override OperationEffects Effects => OperationEffects.ChangedOutbox;

    public override string Describe() => "callback of the outbox";

    public override void Run(GrainTransaction transaction) => transaction.RunCallback(sender: null, Deliver);

    public override string? FindLoss(StoredStateCheck check) =>
        check.FindLoss(Path, grain => OutboxFeature.ReadAnswers(check, grain, Name, Answers));

    public override ScheduledWork AfterFailure(Instant now, string error) =>
        (this with { Failures = Failures + 1 }).BackOff(now, Failures);

    /// <remarks>
    /// Answered requests are removed at once. So if the request still exists, the callback is due because the request has
    /// timed out. No late answer may be accepted, even if the callback fails.
    /// </remarks>
    public override ScheduledWork OnDequeued(ServiceState state)
    {
        var outbox = new OutboxStore(state);
        if (outbox.Find(Id) is { } expired)
            outbox.Remove(expired);
        return this;
    }

    private Task Deliver(ReplicatedGrain instance)
    {
        var grain = instance.Activation;
        var (method, codec) = OutboxStore.CallbackOf(grain.Class, Name);
        var (first, answer) = Answers is [var stored, ..] ? stored.Read(grain.Transaction.Reader, codec) : default;
        var status = first?.Status ?? Status;
        string[] members = [.. Answers.Select(static reply => reply.Member)];
        return GrainCallbacks.Invoke(
            method,
            instance,
            Activator.CreateInstance(
                method.GetParameters()[0].ParameterType,
                BindingFlags.Instance | BindingFlags.NonPublic,
                binder: null,
                [Id, status, answer, first?.Error, members],
                culture: null
            )
        );
    }
}
