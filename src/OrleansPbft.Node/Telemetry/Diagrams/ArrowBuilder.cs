using OrleansPbft.Admin;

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

/// <summary>Makes arrows from what senders and receivers recorded about their messages.</summary>
internal sealed class ArrowBuilder(DiagramScope scope)
{
    private readonly List<Arrow> _arrows = [];

    public IReadOnlyList<Arrow> All => _arrows;

    public void Add(string kind, int from, int to, long sent, long arrived, string? mark = null, string? note = null) =>
        _arrows.Add(new(kind, from, to, sent, arrived, mark, note));

    /// <summary>
    /// Adds a message from one replica to another, and marks it if it is missing, late or false. Adds nothing if
    /// nothing is known about it.
    /// </summary>
    /// <param name="sender">What its sender recorded about such messages; null if that is not known here.</param>
    /// <param name="receiver">What its receiver recorded; null if that is not known here.</param>
    /// <param name="view">The view that the message must be for.</param>
    /// <param name="dueAt">When a correct sender would have sent it; 0 if it did not have to.</param>
    /// <param name="findLie">Says what is false in a message that arrived; null if nothing is.</param>
    public void AddBetween(
        string kind,
        int from,
        int to,
        MessageExchange? sender,
        MessageExchange? receiver,
        long view = 0,
        long dueAt = 0,
        Func<ReceivedMessage, string?>? findLie = null
    )
    {
        var own = sender?.Own is { } sent && sent.View == view ? sent : default;
        var resentAt = DiagramScope.Earlier(own.ResentAt, sender?.Peers[to].ResentAt ?? 0);
        var arrival = receiver?.Peers[from] is { } received && received.View == view ? received : default;
        if (arrival.At != 0)
            AddArrived(kind, from, to, own.At, resentAt, arrival, findLie?.Invoke(arrival));
        else
            AddAwaited(kind, from, to, own.At, dueAt);
    }

    /// <summary>
    /// Adds a message that is not known to have arrived. It may be on its way, missing, or not due, or its receiver is
    /// in another process.
    /// </summary>
    public void AddAwaited(string kind, int from, int to, long sentAt, long dueAt = 0)
    {
        if (!scope.IsHosted(to))
        {
            if (sentAt != 0)
                Add(kind, from, to, sentAt, 0, TraceMessageDocument.Unseen);
            return;
        }

        if (!scope.IsHosted(from))
            return;
        if (scope.IsOverdue(sentAt))
            Add(kind, from, to, sentAt, 0, TraceMessageDocument.Missing, "it never arrived");
        else if (sentAt != 0)
            Add(kind, from, to, sentAt, 0);
        else if (scope.IsOverdue(dueAt))
            Add(kind, from, to, 0, 0, TraceMessageDocument.Missing, "it was never sent");
    }

    private void AddArrived(
        string kind,
        int from,
        int to,
        long sentAt,
        long resentAt,
        in ReceivedMessage arrival,
        string? lie
    )
    {
        var isResent = resentAt != 0 && arrival.At >= resentAt;
        var mark =
            lie is not null ? TraceMessageDocument.Lying
            : !scope.IsHosted(from) ? TraceMessageDocument.Unseen
            : isResent ? TraceMessageDocument.Resent
            : null;
        var note = lie ?? (arrival.From != from ? $"relayed by replica {arrival.From}" : null);
        var sent = sentAt <= arrival.At ? sentAt : 0; // a later time belongs to another copy
        Add(kind, from, to, isResent ? resentAt : sent, arrival.At, mark, note);
    }
}
