using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>The observer of a client sees everything that the client sees, and changes nothing.</summary>
public sealed class ObserverTests : IAsyncDisposable
{
    private readonly RecordingObserver _observer = new();
    private readonly ClientUnderTest _test;

    public ObserverTests() => _test = new(new() { Observer = _observer, RetransmitAfter = TimeSpan.FromSeconds(1) });

    [Fact]
    public async Task An_observer_sees_every_reply_including_wrong_and_late_ones()
    {
        var (task, sent) = await _test.SubmitNextAsync();
        _observer.Seen.Clear();

        _test.Reply(sent, ReplyStatus.Executed, replicas: [3], SignedReplicas.Results("lie"));
        _test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1, 2]); // the third reply is no longer needed

        var outcome = await task.InTime();
        Assert.Equal(("r", "{0,1}"), (ClientUnderTest.Text(outcome), outcome.Replicas.ToString()));
        Assert.Equal(["1: reply of 3", "1: reply of 0", "1: reply of 1", "1: reply of 2"], _observer.Seen);
    }

    [Fact]
    public async Task An_observer_sees_where_a_request_is_sent_and_sent_again()
    {
        var (_, sent) = await _test.SubmitNextAsync();

        _test.Time.Advance(TimeSpan.FromSeconds(1));
        await _test.Transport.NextAsync();

        Assert.Equal(
            [(sent.Request, "{0}"), (sent.Request, "{0,1,2,3}")],
            _observer.Sent.Select(static send => (send.Request, send.To.ToString()))
        );
    }

    [Fact]
    public async Task An_observer_sees_that_a_reply_signed_with_the_wrong_key_is_rejected()
    {
        var (task, sent) = await _test.SubmitNextAsync();
        _observer.Seen.Clear();

        _test.Transport.Deliver(
            _test.Replicas.Sign(2, sent.Request, ReplyStatus.Executed, SignedReplicas.Results("lie"), key: 3)
        );

        Assert.False(task.IsCompleted);
        Assert.StartsWith("1: rejected as ", Assert.Single(_observer.Seen), StringComparison.Ordinal);
    }

    public ValueTask DisposeAsync() => _test.DisposeAsync();

    private sealed class RecordingObserver : IClientObserver
    {
        public List<string> Seen { get; } = [];

        public List<(RequestId Request, ReplicaSet To)> Sent { get; } = [];

        public void OnSent(RequestId request, ReplicaSet to) => Sent.Add((request, to));

        public void OnReply(Reply reply) => Seen.Add($"{reply.Request.Number}: reply of {reply.Sender.Index}");

        public void OnRejected(RequestId request, RejectReason reason) =>
            Seen.Add($"{request.Number}: rejected as {reason}");
    }
}
