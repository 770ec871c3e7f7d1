using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The work that a grain has scheduled, or that is held or has failed, as the readers of its state see it
/// (docs/guides/grain-calls.md#waiting-work).
/// </summary>
/// <remarks>
/// The right to read a state must not reveal who has called, or with what. So this record omits the caller, the
/// arguments, and the key of a call's receiver.
/// </remarks>
/// <param name="HasMore">True if a list was truncated at one of the limits.</param>
internal sealed record GrainWork(
    List<WaitingReminder> Reminders,
    List<WaitingCall> OneWayCalls,
    List<HeldCall> Held,
    List<FailedCall> Failed,
    List<StreamGap> Gaps,
    bool HasMore
)
{
    /// <summary>Its name beside the grain's states. It is never stored.</summary>
    public const string Member = GrainStates.Waiting;

    /// <summary>The longest list.</summary>
    public const int MaxItems = 20;

    /// <summary>The most stored bytes that are decoded for one list. The arguments of one call can fill a batch.</summary>
    public const int MaxBytes = 256 << 10;

    public bool IsEmpty => this is { Reminders: [], OneWayCalls: [], Held: [], Failed: [], Gaps: [] };

    /// <summary>
    /// Adds the work to a state's JSON object. It halves the lists until the result fits, and adds nothing if even empty
    /// lists do not fit.
    /// </summary>
    public byte[] AddTo(byte[] state, int maxBytes)
    {
        var record = GrainRecord.Join([(Member, Encode())]);
        var own = ValueWriter.ConvertToJson(record, dropsLabels: true, "The waiting work");
        byte[] both = "{}"u8.SequenceEqual(state) ? own : [.. state[..^1], (byte)',', .. own[1..]];
        if (both.Length <= maxBytes)
            return both;
        return IsEmpty
            ? state
            : new GrainWork(
                Reminders[..(Reminders.Count / 2)],
                OneWayCalls[..(OneWayCalls.Count / 2)],
                Held[..(Held.Count / 2)],
                Failed[..(Failed.Count / 2)],
                Gaps[..(Gaps.Count / 2)],
                HasMore: true
            ).AddTo(state, maxBytes);
    }

    /// <remarks>Without failed work, the result is the one that all builds of FormatVersion 1 agree on.</remarks>
    private byte[] Encode()
    {
        List<(string, ReadOnlyMemory<byte>)> members =
        [
            ("reminders", StoredRecords.Encode(Reminders)),
            ("oneWayCalls", StoredRecords.Encode(OneWayCalls)),
            ("held", StoredRecords.Encode(Held)),
        ];
        if (Failed is not [])
            members.Add(("failed", StoredRecords.Encode(Failed)));
        if (Gaps is not [])
            members.Add(("gaps", StoredRecords.Encode(Gaps)));
        return GrainRecord.Join([.. members, ("hasMore", StoredRecords.Encode(HasMore))]);
    }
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

/// <summary>The first held work of one sender or stream.</summary>
/// <param name="WaitsFor">See <see cref="Hold.Cause"/>.</param>
internal sealed record HeldCall(string Method, string WaitsFor, DateTimeOffset Since)
{
    public static HeldCall Of(HeldHead head) =>
        new(head.Method, head.Cause, new Instant(head.Since).ToDateTimeOffset());
}
