namespace OrleansPbft.Node;

/// <summary>One arrow of a diagram. Times are in microseconds since 1970; 0 means unknown.</summary>
internal readonly record struct Arrow(
    string Kind,
    int From,
    int To,
    long Sent,
    long Arrived,
    string? Mark,
    string? Note
);

/// <summary>Builds a diagram's arrows from what senders and receivers recorded about their messages.</summary>
internal sealed class ArrowBuilder(DiagramScope scope)
{
    private readonly List<Arrow> _arrows = [];

    public DiagramScope Scope => scope;

    public IReadOnlyList<Arrow> All => _arrows;

    /// <summary>Adds an arrow, unless it is late.</summary>
    public void Add(string kind, int from, int to, long sent, long arrived, string? mark = null, string? note = null)
    {
        if (Math.Max(sent, arrived) <= scope.LateAfter)
            _arrows.Add(new(kind, from, to, sent, arrived, mark, note));
    }

    /// <summary>
    /// Adds the arrow for a message between two replicas, and marks the arrow if the message was missing, resent or
    /// false. Adds nothing if nothing is known about the message.
    /// </summary>
    /// <param name="sender">The sender's record of such messages; null if this process does not have it.</param>
    /// <param name="receiver">The receiver's record of such messages; null if this process does not have it.</param>
    /// <param name="view">The view that the message must be for.</param>
    /// <param name="dueAt">When a correct sender would have sent the message; 0 if the message was not required.</param>
    /// <param name="findLie">Describes what is false in a received message, or returns null if the message is correct.</param>
    /// <param name="lieMark">The mark of a message that <paramref name="findLie"/> describes.</param>
    public void AddBetween(
        string kind,
        int from,
        int to,
        MessageExchange? sender,
        MessageExchange? receiver,
        long view = 0,
        long dueAt = 0,
        Func<ReceivedMessage, string?>? findLie = null,
        string lieMark = TraceMessageDocument.Lying,
        bool mayBeUnicast = false
    )
    {
        var own = sender?.Own is { } sent && sent.View == view ? sent : default;
        var resentAt = DiagramScope.Earlier(own.ResentAt, sender?.Peers[to].ResentAt ?? 0);
        var sentAt = own.At;
        if (mayBeUnicast && sentAt == 0)
            (sentAt, resentAt) = (resentAt, 0); // without a broadcast, the copy for this peer was no repetition
        var arrival = receiver?.Peers[from] is { } received && received.View == view ? received : default;
        if (scope.InTime(arrival.At) != 0)
            AddArrived(kind, from, to, sentAt, resentAt, arrival, findLie?.Invoke(arrival), lieMark);
        else
            AddAwaited(kind, from, to, sentAt, dueAt, lateAt: arrival.At);
    }

    /// <summary>
    /// Adds a message that is not known to have arrived. It may be on its way, missing, or not due, or its receiver is
    /// in another process.
    /// </summary>
    /// <param name="lateAt">When the message arrived after all; 0 if it has not.</param>
    public void AddAwaited(string kind, int from, int to, long sentAt, long dueAt = 0, long lateAt = 0)
    {
        var note =
            lateAt != 0 ? $"it arrived {Describe(lateAt)}"
            : sentAt > scope.LateAfter ? $"it was sent {Describe(sentAt)}"
            : sentAt != 0 ? "it never arrived"
            : "it was never sent";
        sentAt = scope.InTime(sentAt);
        if (!scope.IsHosted(to) && to != TraceMessageDocument.Client)
        {
            if (sentAt != 0)
                Add(kind, from, to, sentAt, 0, TraceMessageDocument.Unseen);
            return;
        }

        if (!scope.IsHosted(from))
            return;
        if (scope.IsOverdue(sentAt != 0 ? sentAt : dueAt))
            Add(kind, from, to, sentAt, 0, TraceMessageDocument.Missing, note);
        else if (sentAt != 0)
            Add(kind, from, to, sentAt, 0);

        string Describe(long at) =>
            FormattableString.Invariant($"late, {(at - scope.EndedAt) / 1e6:0.0} s after the end");
    }

    private void AddArrived(
        string kind,
        int from,
        int to,
        long sentAt,
        long resentAt,
        in ReceivedMessage arrival,
        string? lie,
        string lieMark
    )
    {
        var isResent = resentAt != 0 && arrival.At >= resentAt;
        var mark =
            lie is not null ? lieMark
            : !scope.IsHosted(from) ? TraceMessageDocument.Unseen
            : isResent ? TraceMessageDocument.Resent
            : null;
        var note = lie ?? (arrival.From != from ? $"relayed by replica {arrival.From}" : null);
        var sent = sentAt <= arrival.At ? sentAt : 0; // a send after the arrival belongs to another copy
        Add(kind, from, to, isResent ? resentAt : sent, arrival.At, mark, note);
    }
}
