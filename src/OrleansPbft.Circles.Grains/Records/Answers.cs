namespace OrleansPbft.Circles;

/// <summary>The queue at one moment. Each write is answered with one, which saves its sender a read.</summary>
/// <param name="After">The entry with which the slots begin, if that is kept.</param>
/// <param name="Calls">The sealed calls of some waiting entries, in order.</param>
internal sealed record QueueView(QueueState State, long After, Slot[] Slots, WaitingCalls[] Calls)
    : IArrayRecord<QueueView>
{
    public Head Head => State.Head;

    public static QueueView Map(ref RecordCodec c, QueueView? r) =>
        new(c.Of("state"u8, r?.State), c.Of("after"u8, r?.After), c.Of("slots"u8, r?.Slots), c.Of("calls"u8, r?.Calls));

    public Slot? Find(long number) => Array.Find(Slots, slot => slot.Number == number);
}

/// <param name="Signed">The encoded submission.</param>
internal sealed record WaitingCalls(long Number, Bytes Signed) : IArrayRecord<WaitingCalls>
{
    public static WaitingCalls Map(ref RecordCodec c, WaitingCalls? r) =>
        new(c.Of("number"u8, r?.Number), c.OfBytes("signed"u8, r?.Signed));
}

/// <summary>The numbers are sent.</summary>
internal enum AdmissionStatus
{
    Admitted,

    /// <summary>The key has too many waiting entries, or a renewal is under way.</summary>
    Busy,

    /// <summary>The submission was never admitted, and its charter is not in force.</summary>
    OtherCharter,

    /// <summary>The cluster cannot tell whether it has admitted the submission before.</summary>
    Stale,
}

internal sealed record Admission(AdmissionStatus Status, long Number, QueueView View) : IArrayRecord<Admission>
{
    public static Admission Map(ref RecordCodec c, Admission? r) =>
        new((AdmissionStatus)c.Of("status"u8, (int?)r?.Status), c.Of("number"u8, r?.Number), c.Of("view"u8, r?.View));
}

/// <param name="Results">Empty unless the entry is settled, and its last part is still kept.</param>
internal sealed record Report(Slot Slot, Bytes Results) : IArrayRecord<Report>
{
    public static Report Map(ref RecordCodec c, Report? r) =>
        new(c.Of("slot"u8, r?.Slot), c.OfBytes("results"u8, r?.Results));
}

/// <param name="Bodies">Empty if the first is no longer kept.</param>
internal sealed record LogPage(Digest Charter, Bytes[] Bodies) : IArrayRecord<LogPage>
{
    public static LogPage Map(ref RecordCodec c, LogPage? r) =>
        new(c.OfDigest("charter"u8, r?.Charter), c.Of("bodies"u8, r?.Bodies, CircleFormats.Blobs));
}

/// <param name="Cells">Empty after the last row.</param>
internal sealed record RowPage(Digest Charter, long Applied, Cell[] Cells) : IArrayRecord<RowPage>
{
    public static RowPage Map(ref RecordCodec c, RowPage? r) =>
        new(c.OfDigest("charter"u8, r?.Charter), c.Of("applied"u8, r?.Applied), c.Of("cells"u8, r?.Cells));
}
