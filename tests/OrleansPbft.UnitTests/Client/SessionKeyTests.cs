using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>A client with MACs. Its session keys are made and replaced without its user noticing.</summary>
public sealed class SessionKeyTests : IDisposable
{
    private readonly MacReplicas _replicas = new();
    private readonly KeyPair _key = SignedReplicas.KeyOf(101);

    [Fact]
    public async Task Replies_have_macs_after_the_first_requests()
    {
        await using var client = Client();

        for (var i = 0; i < 5; i++)
            Assert.Equal("r", ClientUnderTest.Text(await SubmitAsync(client)));

        Assert.Equal(TagType.Signature, _replicas.Answers[0]);
        Assert.All(_replicas.Answers.TakeLast(4), static tag => Assert.Equal(TagType.Mac, tag));
        Assert.Empty(_replicas.Rejected);
    }

    [Fact]
    public async Task Replies_to_reads_have_macs()
    {
        await using var client = Client();
        await SubmitAsync(client);
        await SubmitAsync(client);

        var outcome = await client
            .QueryAsync(ClientUnderTest.Bytes("get"), TestContext.Current.CancellationToken)
            .InTime();

        Assert.Equal(AnswerPath.Quorum, outcome.Path);
        Assert.Contains(TagType.Mac, _replicas.Answers);
    }

    [Fact]
    public async Task A_client_gets_new_session_keys_after_replicas_restart()
    {
        await using var client = Client();
        for (var i = 0; i < 3; i++)
            await SubmitAsync(client);

        _replicas.Time.Advance(TimeSpan.FromSeconds(1));
        for (var i = 0; i < 4; i++)
            _replicas.Restart(i);
        var before = _replicas.Answers.Count;
        for (var i = 0; i < 3; i++)
            Assert.Equal("r", ClientUnderTest.Text(await SubmitAsync(client)));

        Assert.Equal(TagType.Signature, _replicas.Answers[before]);
        Assert.Equal(TagType.Mac, _replicas.Answers[^1]);
    }

    /// <summary>
    /// The clients share one mailbox, so that a MAC that covers many replies is verified once. Each client still gets
    /// only its own replies.
    /// </summary>
    [Fact]
    public async Task Clients_with_the_same_key_and_connection_share_one_mailbox()
    {
        await using var follower = new EpochFollower(_replicas.Cluster, (_, _) => _replicas, new(new()), time: null);
        var one = new PbftClient(follower, _key, null, null);
        await using (var two = new PbftClient(follower, _key, null, null))
        {
            for (var i = 0; i < 4; i++)
            {
                Assert.Equal("r", ClientUnderTest.Text(await SubmitAsync(one)));
                Assert.Equal("r", ClientUnderTest.Text(await SubmitAsync(two)));
            }

            Assert.Equal(1, _replicas.Receivers);
            Assert.All(_replicas.Answers.TakeLast(2), static tag => Assert.Equal(TagType.Mac, tag));
        }

        // Still works after the other client was disposed.
        Assert.Equal("r", ClientUnderTest.Text(await SubmitAsync(one)));
        await one.DisposeAsync();
        Assert.Equal(0, _replicas.Receivers);
    }

    [Fact]
    public async Task Two_programs_with_the_same_key_both_get_their_answers()
    {
        await using var one = Client();
        await using var two = Client();

        for (var i = 0; i < 4; i++)
        {
            Assert.Equal("r", ClientUnderTest.Text(await SubmitAsync(one)));
            Assert.Equal("r", ClientUnderTest.Text(await SubmitAsync(two)));
            // Announcements of session keys are rate-limited. Without this pause, a replica would not announce its key
            // to the second program.
            _replicas.Time.Advance(TimeSpan.FromSeconds(1));
        }

        // The last answers are four replies for each program.
        Assert.All(_replicas.Answers.TakeLast(8), static tag => Assert.Equal(TagType.Mac, tag));
    }

    /// <summary>
    /// A replica authenticates its reply with the session key that the request names, even for a retransmission. But
    /// the client discards that key soon after it has made a newer key.
    /// </summary>
    [Fact]
    public async Task A_call_that_is_waiting_when_the_session_keys_change_is_answered()
    {
        var time = new ManualTime();
        await using var client = Client(time);
        for (var i = 0; i < 3; i++)
            await SubmitAsync(client);
        Advance(TimeSpan.FromMinutes(59));
        // Restarting gives the replicas fresh keys. Otherwise their keys would expire together with the client's, and
        // they would fall back to signed replies.
        for (var i = 0; i < 4; i++)
            _replicas.Restart(i);
        for (var i = 0; i < 3; i++)
        {
            await SubmitAsync(client);
            Advance(TimeSpan.FromSeconds(1));
        }

        _replicas.LosesAnswers = true;
        var call = client.SubmitAsync(
            ClientUnderTest.Bytes("op"),
            Timeout.InfiniteTimeSpan,
            TestContext.Current.CancellationToken
        );
        for (var i = 0; i < 180; i++)
        {
            Advance(TimeSpan.FromSeconds(1));
            // A new request makes the client replace its expired session key.
            if (i == 90)
                _ = client.SubmitAsync(ClientUnderTest.Bytes("op"), TestContext.Current.CancellationToken);
        }

        _replicas.LosesAnswers = false;
        Advance(TimeSpan.FromSeconds(10));

        Assert.Equal(TagType.Mac, _replicas.Answers[^1]);
        Assert.Equal("r", ClientUnderTest.Text(await call.InTime()));

        void Advance(TimeSpan by)
        {
            _replicas.Time.Advance(by);
            time.Advance(by);
        }
    }

    /// <summary>
    /// The generation of the new session key is lower than a generation that the client announced before. The replicas
    /// send that earlier announcement back, and the client continues with a higher generation.
    /// </summary>
    [Fact]
    public async Task A_client_whose_clock_went_back_still_gets_session_keys()
    {
        var time = new ManualTime();
        time.Advance(TimeSpan.FromDays(1));
        for (var run = 0; run < 4; run++) // as many keys as a replica keeps for one client
        {
            await using var before = Client(time);
            for (var i = 0; i < 3; i++)
                await SubmitAsync(before);
            time.Advance(TimeSpan.FromHours(1));
            _replicas.Time.Advance(TimeSpan.FromMinutes(5));
        }

        await using var after = Client(new ManualTime());
        for (var i = 0; i < 3; i++)
            Assert.Equal("r", ClientUnderTest.Text(await SubmitAsync(after)));

        Assert.Contains(RejectReason.OldSessionKey, _replicas.Rejected);
        Assert.Equal(TagType.Mac, _replicas.Answers[^1]);
    }

    public void Dispose()
    {
        _replicas.Dispose();
        _key.Dispose();
    }

    private PbftClient Client(TimeProvider? time = null) =>
        new(
            new(_replicas.Cluster, (_, _) => _replicas, new(new()), time),
            _key,
            new() { RequestTimeout = TimeSpan.FromSeconds(30) },
            time
        );

    private static Task<OperationAnswer> SubmitAsync(PbftClient client) =>
        client.SubmitAsync(ClientUnderTest.Bytes("op"), TestContext.Current.CancellationToken).InTime();
}
