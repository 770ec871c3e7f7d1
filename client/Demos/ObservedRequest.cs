using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Demos;

/// <summary>One request of a demo, with the accepted answer and the reply of each replica.</summary>
/// <param name="What">The request in words.</param>
/// <param name="Elapsed">The time until the answer was accepted, or until the client gave up.</param>
internal sealed record ObservedRequest(string What, Exchange Exchange, int Replicas, TimeSpan Elapsed)
{
    /// <summary>The accepted answer; null if there was none in time.</summary>
    public BundleAnswer? Outcome { get; init; }

    /// <summary>The accepted answer of the key-value store; null if there was none in time.</summary>
    public KeyValueAnswer? Answer { get; init; }

    /// <summary>Why the client gave up; null if it got an answer.</summary>
    public PbftTimeoutException? Timeout { get; init; }

    /// <summary>The accepted answer as a number; null if it is not one.</summary>
    public long? Number =>
        Answer is { } answer && long.TryParse(answer.Result.Value.Span, out var number) ? number : null;

    /// <summary>Compares the reply of one replica with the accepted answer.</summary>
    public ReplyMatch MatchOf(int replica)
    {
        if (!Exchange.TryGetReplyOf(replica, out var reply, out _))
            return ReplyMatch.None;
        if (Outcome is not { } outcome)
            return ReplyMatch.Unsettled;
        var accepted = Exchange
            .Replies.FirstOrDefault(entry =>
                outcome.Replicas.Contains(entry.Reply.Sender)
                && entry.Reply.Status == ReplyStatus.Executed
                && entry.Reply.Sequence == outcome.Sequence
            )
            .Reply;
        return accepted is not null && Exchange.AreEqual(reply, accepted) ? ReplyMatch.Equal : ReplyMatch.Different;
    }
}
