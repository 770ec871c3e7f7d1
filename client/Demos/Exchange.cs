using System.Collections.Immutable;
using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Demos;

/// <summary>
/// The messages of one request as its client saw them: when it was sent to whom, and when each replica answered what.
/// </summary>
internal sealed class Exchange(RequestId request, int replicas, TimeProvider time)
{
    private const int MaxReplies = 1024; // a replica that lies may send many

    private readonly Lock _gate = new(); // only for writers, because each property is read in one piece
    private readonly long _began = time.GetTimestamp();
    private readonly TaskCompletionSource _allReplied = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public RequestId Request => request;

    /// <summary>Each transmission of the request with its recipients. Times are relative to the first transmission.</summary>
    public ImmutableArray<(TimeSpan At, ReplicaSet To)> Sent { get; private set; } = [];

    /// <summary>The authenticated replies, in the order of arrival. Their content may be false.</summary>
    public ImmutableArray<(TimeSpan At, Reply Reply)> Replies { get; private set; } = [];

    /// <summary>How many replies failed authentication.</summary>
    public int Rejected { get; private set; }

    /// <summary>Completes when every replica has sent a reply.</summary>
    public Task AllReplied => _allReplied.Task;

    public TimeSpan Elapsed => time.GetElapsedTime(_began);

    public void OnSent(ReplicaSet to)
    {
        lock (_gate)
            Sent = Sent.Add((Elapsed, to));
    }

    public void OnReply(Reply reply)
    {
        lock (_gate)
        {
            if (Replies.Length < MaxReplies)
                Replies = Replies.Add((Elapsed, reply));
            if (Replies.Select(static entry => entry.Reply.Sender).Distinct().Count() == replicas)
                _allReplied.TrySetResult();
        }
    }

    public void OnRejected()
    {
        lock (_gate)
            Rejected++;
    }

    /// <summary>Gets the time at which the last of these replicas had answered.</summary>
    public TimeSpan TimeOfLast(ReplicaSet answered) =>
        Replies
            .Where(entry => entry.Reply.Status == ReplyStatus.Executed && answered.Contains(entry.Reply.Sender))
            .DistinctBy(static entry => entry.Reply.Sender)
            .Max(static entry => (TimeSpan?)entry.At)
        ?? Elapsed; // the replies were not recorded if a faulty replica filled the list first

    public bool TryGetReplyOf(int replica, [NotNullWhen(true)] out Reply? reply, out TimeSpan at)
    {
        (at, reply) = Replies.LastOrDefault(entry => entry.Reply.Sender.Index == replica);
        return reply is not null;
    }

    /// <summary>True if a client counts two replies as the same answer.</summary>
    public static bool AreEqual(Reply reply, Reply other) =>
        reply.Sequence == other.Sequence
        && reply.Status == other.Status
        && reply.Results.Span.SequenceEqual(other.Results.Span);
}
