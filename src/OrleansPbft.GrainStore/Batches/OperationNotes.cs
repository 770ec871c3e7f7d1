using System.Buffers;

namespace OrleansPbft.GrainStore;

/// <summary>What an ordered operation has done. Replicas exchange and sign these values, so never renumber them.</summary>
[Flags]
internal enum OperationEffects : byte
{
    None = 0,

    /// <summary>The operation has changed more than the stored results of calls with ids.</summary>
    Privileged = 1,

    ChangedOutbox = 2,

    /// <summary>The operation has changed a reminder, or queued work.</summary>
    Scheduled = 4,

    /// <summary>The operation was a poll for scheduled work.</summary>
    Polled = 8,

    /// <summary>That poll has found work that was due.</summary>
    RanScheduled = 16,
}

/// <summary>Freed bytes that are credited to the member who has paid for them, and not to the operation's member.</summary>
/// <param name="Member">Null if they were charged to nobody.</param>
internal sealed record Refund(string? Member, long Bytes);

/// <summary>What a replica must know of an operation that it applies without running it.</summary>
/// <remarks>
/// Encoded: effects (u8) ‖ count ‖ topic* ‖ the member, if any. From FormatVersion 2 on, a refund may follow: its member
/// ‖ its bytes. A missing member is then empty. An operation that has failed without writes has no bytes.
/// </remarks>
/// <param name="Topics">The logs of events that were appended to, and the keys in them. They wake subscribers.</param>
/// <param name="Member">The <see cref="OperationContext.Member"/>.</param>
internal readonly record struct OperationNotes(
    OperationEffects Effects,
    IReadOnlyCollection<string> Topics,
    string? Member = null,
    Refund? Refund = null
)
{
    public static OperationNotes None => new(OperationEffects.None, []);

    public static OperationNotes Read(ReadOnlyMemory<byte> bytes)
    {
        var reader = new WireReader(bytes);
        if (!reader.TryReadByte(out var effects))
            return None;
        var topics = new string[reader.ReadVarint()];
        for (var i = 0; i < topics.Length; i++)
            topics[i] = Encoding.UTF8.GetString(reader.ReadPrefixed().Span);
        return new(
            (OperationEffects)effects,
            topics,
            reader.Remaining > 0 ? ReadMember(ref reader) : null,
            reader.Remaining > 0 ? new(ReadMember(ref reader), reader.ReadVarint()) : null
        );
    }

    public void Write(ArrayBufferWriter<byte> bytes)
    {
        bytes.Write([(byte)Effects]);
        bytes.WriteVarint(Topics.Count);
        foreach (var topic in Topics)
            bytes.WritePrefixed(Encoding.UTF8.GetBytes(topic));
        if (Member is not null || Refund is not null)
            bytes.WritePrefixed(Encoding.UTF8.GetBytes(Member ?? ""));
        if (Refund is null)
            return;
        bytes.WritePrefixed(Encoding.UTF8.GetBytes(Refund.Member ?? ""));
        bytes.WriteVarint(Refund.Bytes);
    }

    private static string? ReadMember(ref WireReader reader) =>
        reader.ReadPrefixed() is { IsEmpty: false } name ? Encoding.UTF8.GetString(name.Span) : null;
}
