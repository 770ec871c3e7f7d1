namespace OrleansPbft.GrainStore;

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

    public const int MaxItems = 20;

    /// <summary>The most stored bytes that are decoded for one list. The arguments of one call can fill a batch.</summary>
    public const int MaxBytes = 256 << 10;

    public bool IsEmpty => this is { Reminders: [], OneWayCalls: [], Held: [], Failed: [], Gaps: [] };

    /// <remarks>Without failed work, the result is the one that all builds of FormatVersion 1 agree on.</remarks>
    public byte[] Encode()
    {
        List<(string, ReadOnlyMemory<byte>)> members =
        [
            ("reminders", Formats.ArrayOf<WaitingReminder>().Encode([.. Reminders])),
            ("oneWayCalls", Formats.ArrayOf<WaitingCall>().Encode([.. OneWayCalls])),
            ("held", Formats.ArrayOf<HeldCall>().Encode([.. Held])),
        ];
        if (Failed is not [])
            members.Add(("failed", Formats.ArrayOf<FailedCall>().Encode([.. Failed])));
        if (Gaps is not [])
            members.Add(("gaps", Formats.ArrayOf<StreamGap>().Encode([.. Gaps])));
        return GrainRecord.Join([.. members, ("hasMore", Formats.Boolean.Encode(HasMore))]);
    }

    /// <summary>The first half of each list.</summary>
    public GrainWork Halve() =>
        new(
            Reminders[..(Reminders.Count / 2)],
            OneWayCalls[..(OneWayCalls.Count / 2)],
            Held[..(Held.Count / 2)],
            Failed[..(Failed.Count / 2)],
            Gaps[..(Gaps.Count / 2)],
            HasMore: true
        );
}

/// <param name="Period">Null for a single tick.</param>
/// <param name="Failures">How often the reminder has failed in a row. <paramref name="Due"/> is then the next retry.</param>
internal sealed record WaitingReminder(string Name, DateTimeOffset Due, TimeSpan? Period, int Failures)
    : IStoredRecord<WaitingReminder>
{
    public static WaitingReminder Map(ref RecordCodec c, WaitingReminder? r) =>
        new(
            c.Of("name"u8, r?.Name),
            c.Of("due"u8, r?.Due, Formats.Time),
            c.Of("period"u8, r?.Period, Formats.DurationOrNull),
            c.Of("failures"u8, r?.Failures)
        );

    public static WaitingReminder Of(Reminder reminder) =>
        new(
            reminder.Name,
            new Instant(reminder.Due).ToDateTimeOffset(),
            reminder.Period == 0 ? null : TimeSpan.FromMicroseconds(reminder.Period),
            reminder.Failures
        );
}

/// <param name="Method">The receiver's grain type and method, such as <c>Inbox.Deliver</c>.</param>
internal sealed record WaitingCall(string Method, DateTimeOffset Due) : IStoredRecord<WaitingCall>
{
    public static WaitingCall Map(ref RecordCodec c, WaitingCall? r) =>
        new(c.Of("method"u8, r?.Method), c.Of("due"u8, r?.Due, Formats.Time));

    public static WaitingCall Of(ScheduledWork call) =>
        new($"{call.Grain}.{call.Method}", new Instant(call.Due).ToDateTimeOffset());
}

/// <summary>The first held work of one sender or stream.</summary>
/// <param name="WaitsFor">See <see cref="Hold.Cause"/>.</param>
internal sealed record HeldCall(string Method, string WaitsFor, DateTimeOffset Since) : IStoredRecord<HeldCall>
{
    public static HeldCall Map(ref RecordCodec c, HeldCall? r) =>
        new(c.Of("method"u8, r?.Method), c.Of("waitsFor"u8, r?.WaitsFor), c.Of("since"u8, r?.Since, Formats.Time));

    public static HeldCall Of(HeldHead head) =>
        new(head.Method, head.Cause, new Instant(head.Since).ToDateTimeOffset());
}
