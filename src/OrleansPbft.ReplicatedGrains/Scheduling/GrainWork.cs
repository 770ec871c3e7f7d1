namespace OrleansPbft.ReplicatedGrains;

/// <summary>The work that a grain has scheduled, as the readers of its state see it (docs/reference/grain-calls.md).</summary>
/// <remarks>
/// The right to read a state must not reveal who has called, or with what. So this has no caller, no argument, and not
/// the key of a call's receiver.
/// </remarks>
/// <param name="HasMore">True if a list has ended at one of the limits.</param>
internal sealed record GrainWork(List<WaitingReminder> Reminders, List<WaitingCall> OneWayCalls, bool HasMore)
{
    /// <summary>Its name beside the grain's states. It is never stored.</summary>
    public const string Member = "$waiting";

    /// <summary>The longest list. The work shares one result with the state, so it must leave room for that.</summary>
    public const int MaxItems = 20;

    /// <summary>The most stored bytes that are decoded for one list. The arguments of one call can fill a batch.</summary>
    public const int MaxBytes = 256 << 10;
}

/// <param name="Period">Null for a single tick.</param>
/// <param name="Failures">How often the reminder has failed in a row. <paramref name="Due"/> is then the next retry.</param>
internal sealed record WaitingReminder(string Name, DateTimeOffset Due, TimeSpan? Period, int Failures)
{
    public static WaitingReminder Of(Reminder reminder) =>
        new(
            reminder.Name,
            new Instant(reminder.Due).ToDateTimeOffset(),
            reminder.Period == 0 ? null : TimeSpan.FromMicroseconds(reminder.Period),
            reminder.Failures
        );
}

/// <param name="Method">The receiver's grain type and method, such as <c>Inbox.Deliver</c>.</param>
internal sealed record WaitingCall(string Method, DateTimeOffset Due)
{
    public static WaitingCall Of(ScheduledWork call) =>
        new($"{call.Grain}.{call.Method}", new Instant(call.Due).ToDateTimeOffset());
}
