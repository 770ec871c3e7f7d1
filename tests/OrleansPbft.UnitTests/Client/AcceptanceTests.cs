using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>Tests which replies a client accepts from four replicas, of which one is faulty.</summary>
public sealed class AcceptanceTests : IAsyncDisposable
{
    private readonly ClientUnderTest _test = new();

    /// <summary>
    /// The first request also creates its session, so the first write needs only one round of agreement.
    /// </summary>
    [Fact]
    public async Task The_first_request_carries_the_operation_and_goes_to_the_primary()
    {
        var task = _test.Submit();

        var sent = await _test.Transport.NextAsync();
        Assert.Equal(("op", 1L, "{0}"), (Assert.Single(sent.Operations), sent.Request.Number, sent.To.ToString()));
        _test.Reply(sent, ReplyStatus.Executed, replicas: [1, 3], sequence: 9);

        var outcome = await task.InTime();
        Assert.Equal(
            ("r", new SequenceNumber(9), "{1,3}"),
            (ClientUnderTest.Text(outcome), outcome.Sequence, outcome.Replicas.ToString())
        );
    }

    /// <summary>One replica counts once, however many replies it sends.</summary>
    [Fact]
    public async Task Repeated_replies_of_a_Byzantine_replica_count_once()
    {
        var (task, sent) = await _test.SubmitNextAsync();

        for (var i = 0; i < 10; i++)
            _test.Reply(sent, ReplyStatus.Executed, replicas: [3], SignedReplicas.Results("lie"));
        _test.Reply(sent, ReplyStatus.Executed, replicas: [0]);
        Assert.False(task.IsCompleted);
        _test.Reply(sent, ReplyStatus.Executed, replicas: [1]);

        var outcome = await task.InTime();
        Assert.Equal(("r", "{0,1}"), (ClientUnderTest.Text(outcome), outcome.Replicas.ToString()));
    }

    /// <summary>Two replies match only if their sequence numbers, statuses and results are all equal.</summary>
    [Fact]
    public async Task Replies_that_differ_do_not_add_up()
    {
        var (task, sent) = await _test.SubmitNextAsync();

        _test.Reply(sent, ReplyStatus.Executed, replicas: [0], sequence: 5);
        _test.Reply(sent, ReplyStatus.Executed, replicas: [1], sequence: 6);
        _test.Reply(sent, ReplyStatus.ResultDropped, replicas: [2], sequence: 5);
        _test.Reply(sent, ReplyStatus.Executed, replicas: [3], SignedReplicas.Results("s"), sequence: 5);

        await Assert.ThrowsAnyAsync<PbftException>(() => task.InTime()); // all have replied, and no two replies match
    }

    /// <summary>A reply does not count if its replica signs in another's name.</summary>
    [Fact]
    public async Task A_reply_that_another_key_signed_does_not_count()
    {
        var (task, sent) = await _test.SubmitNextAsync();
        _test.Reply(sent, ReplyStatus.Executed, replicas: [3], SignedReplicas.Results("lie"));

        _test.Transport.Deliver(
            _test.Replicas.Sign(2, sent.Request, ReplyStatus.Executed, SignedReplicas.Results("lie"), key: 3)
        );
        Assert.False(task.IsCompleted);

        _test.Reply(sent, ReplyStatus.Executed, replicas: [2], SignedReplicas.Results("lie"));
        await task.InTime(); // the same reply with the right signature counts
    }

    /// <summary>
    /// Of 3f + 1 replies, f + 1 are needed. The rest, and replies to unknown requests, are not verified.
    /// </summary>
    [Fact]
    public async Task Only_replies_to_pending_requests_are_verified()
    {
        var (task, sent) = await _test.SubmitNextAsync();
        _test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1]);
        await task.InTime();
        var verified = _test.Verifier.Signatures.Count;

        _test.Reply(sent, ReplyStatus.Executed, replicas: [2, 3]);
        _test.Transport.Deliver(_test.Replicas.Sign(0, sent.Request with { Number = 77 }, ReplyStatus.Executed));
        _test.Transport.Deliver(_test.Replicas.Sign(0, sent.Request with { Session = new(9) }, ReplyStatus.Executed));
        _test.Transport.Deliver(_test.Replicas.Sign(0, sent.Request with { Client = new(1) }, ReplyStatus.Executed));

        Assert.Equal(verified, _test.Verifier.Signatures.Count);
    }

    /// <summary>A replica signs a batch of replies once, and the client verifies it once.</summary>
    [Fact]
    public async Task One_signature_under_many_replies_is_verified_once()
    {
        var (first, sentFirst) = await _test.SubmitNextAsync();
        var (second, sentSecond) = await _test.SubmitNextAsync();
        var verified = _test.Verifier.Signatures.Count;

        _test.Transport.Deliver(_test.Replicas.AuthenticateTogether(1, sentFirst.Request, sentSecond.Request));
        _test.Transport.Deliver(_test.Replicas.AuthenticateTogether(2, sentFirst.Request, sentSecond.Request));

        await Task.WhenAll(first, second).InTime();
        Assert.Equal(verified + 2, _test.Verifier.Signatures.Count);
    }

    /// <summary>
    /// The client adopts a newer view only when f + 1 replicas report it, because f replicas may lie.
    /// </summary>
    [Fact]
    public async Task The_client_moves_to_a_newer_view_once_f_plus_1_replicas_report_it()
    {
        var (first, sentFirst) = await _test.SubmitNextAsync();
        _test.Reply(sentFirst, ReplyStatus.Executed, replicas: [0], view: 9);
        _test.Reply(sentFirst, ReplyStatus.Executed, replicas: [1], view: 0);
        await first.InTime();

        var (second, sentSecond) = await _test.SubmitNextAsync();
        Assert.Equal("{0}", sentSecond.To.ToString());
        _test.Reply(sentSecond, ReplyStatus.Executed, replicas: [2, 3], view: 2);
        var outcome = await second.InTime();

        var (_, sentThird) = await _test.SubmitNextAsync();
        Assert.Equal((new View(2), "{2}"), (outcome.View, sentThird.To.ToString()));
    }

    /// <summary>A bundle's results come back in the order of its operations.</summary>
    [Fact]
    public async Task A_bundle_has_one_result_for_each_operation_in_order()
    {
        var task = _test.Client.SubmitAsync(
            [ClientUnderTest.Bytes("a"), ClientUnderTest.Bytes("b"), ClientUnderTest.Bytes("c")],
            TestContext.Current.CancellationToken
        );
        var sent = await _test.Transport.NextAsync();

        _test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1], SignedReplicas.Results("1", "2", "3"));

        var outcome = await task.InTime();
        Assert.Equal(
            ["1", "2", "3"],
            outcome.Results.Select(static result => System.Text.Encoding.UTF8.GetString(result.Data.Span))
        );
    }

    /// <summary>More than f faulty replicas can agree on nonsense. The client reports that and continues.</summary>
    [Fact]
    public async Task A_wrong_number_of_results_is_reported_as_a_faulty_cluster()
    {
        var (task, sent) = await _test.SubmitNextAsync();

        _test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1], SignedReplicas.Results("1", "2"));

        await Assert.ThrowsAsync<PbftFaultyClusterException>(() => task.InTime());
        var (_, next) = await _test.SubmitNextAsync();
        Assert.Equal(2, next.Request.Number);
    }

    /// <summary>Whatever bytes arrive, nothing is thrown and no reply is lost.</summary>
    [Fact]
    public async Task Invalid_replies_are_dropped_without_an_error()
    {
        var (task, sent) = await _test.SubmitNextAsync();
        var honest = _test.Replicas.Sign(0, sent.Request, ReplyStatus.Executed, SignedReplicas.Results("r"));
        var random = new Random(4711);

        for (var i = 0; i < 200; i++)
        {
            var garbage = new byte[random.Next(300)];
            random.NextBytes(garbage);
            var altered = (byte[])honest.Clone();
            altered[random.Next(altered.Length)] ^= (byte)(1 << random.Next(8));
            _test.Transport.Deliver(garbage, altered, honest[..random.Next(honest.Length)], sent.Envelope.ToArray());
        }

        Assert.False(task.IsCompleted);
        _test.Transport.Deliver(honest);
        _test.Reply(sent, ReplyStatus.Executed, replicas: [1]);
        await task.InTime();
    }

    public ValueTask DisposeAsync() => _test.DisposeAsync();
}
