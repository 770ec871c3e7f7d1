using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Tests;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Client.Tests;

/// <summary>
/// A client moves to each later epoch for which it gets a valid certificate, and continues its pending calls there.
/// </summary>
public sealed class EpochFollowerTests : IAsyncDisposable
{
    private static readonly ClusterFile Founded = Found();
    private static readonly ClusterFile Replaced = Founded.Then(Founded.Current.ToMembers("a", "b", "c", "e"));

    private readonly ManualTime _time = new();
    private readonly List<ClusterFile> _followed = [];
    private readonly List<long> _entered = [];
    private readonly EpochFollower _follower;

    public EpochFollowerTests()
    {
        _follower = new(
            new(Founded),
            static (_, epoch) => new ScriptedTransport(new(epoch.Configuration!.Options)),
            new(new()),
            _time
        )
        {
            OnFollowed = epoch => _followed.Add(epoch.History!),
        };
        _follower.Add(route => _entered.Add(route.Cluster.Epoch));
    }

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private ScriptedTransport Transport => (ScriptedTransport)_follower.Current.Transport;

    public ValueTask DisposeAsync() => _follower.DisposeAsync();

    /// <summary>
    /// An attacker who answers at a member's address can influence which exception HttpClient throws.
    /// </summary>
    [Fact]
    public async Task Any_exception_from_a_request_for_epochs_counts_as_no_answer()
    {
        var handler = new SocketsHttpHandler();
        handler.Dispose(); // now it throws an exception that is not a network error

        Assert.Empty(
            await EpochSources.FetchAsync(handler, new("http://127.0.0.1:1"), 0, TestContext.Current.CancellationToken)
        );
    }

    [Fact]
    public async Task The_follower_fetches_epochs_page_by_page_and_keeps_the_cluster_id()
    {
        var file = Founded.After(ClusterFile.PageSize + 1);

        await FollowAsync(file);

        Assert.Equal([0, 16, 17], _entered);
        Assert.Equal(file.Certificates, _followed[^1].Certificates);
        Assert.Equal(Founded.Id, _follower.Current.Cluster.Id);
    }

    [Fact]
    public async Task The_follower_stops_at_a_false_certificate_and_continues_with_another_source()
    {
        var hostile = Replaced.End(Replaced.Current.ToMembers("e", "x", "y", "z"), signers: ["e"]);

        await _follower.FollowAsync(
            (_, _) => Task.FromResult<EpochCertificate[]>([.. Replaced.Certificates, hostile]),
            Cancelled
        );
        await FollowAsync(Found(service: "Counter").After(3));
        Assert.Equal([0, 1], _entered);
        await FollowAsync(Replaced.After(1));

        Assert.Equal([0, 1, 2], _entered);
    }

    [Theory]
    [InlineData(1, new long[] { 0, 2 })]
    [InlineData(3, new long[] { 0, 2, 3 })]
    public async Task A_slow_source_causes_no_older_or_repeated_epoch(int slowEpoch, long[] entered)
    {
        var (file, answer) = (Founded.After(3), new TaskCompletionSource<EpochCertificate[]>());
        var slow = _follower.FollowAsync((_, _) => answer.Task, Cancelled);

        await FollowAsync(file.UpTo(2));
        answer.SetResult(file.UpTo(slowEpoch).PageFrom(0));
        await slow;

        Assert.Equal(entered, _entered);
        Assert.Equal(entered[1..], _followed.Select(static followed => followed.Current.Epoch));
    }

    [Fact]
    public async Task A_lying_or_stalling_source_does_not_delay_other_sources()
    {
        var (file, other) = (Founded.After(2 * ClusterFile.PageSize + 1), Found(service: "Counter").After(16));
        var (stalled, asked) = (new TaskCompletionSource<EpochCertificate[]>(), new List<long>());

        var following = EpochSources.FollowAsync(Founded, [StallAsync, SourceOf(other), AnswerAsync], Cancelled);
        Assert.Equal([0, 16, 32], asked);
        stalled.SetResult(file.PageFrom(0)[..3]);

        Assert.Equal(file.Certificates, (await following).Certificates);

        Task<EpochCertificate[]> StallAsync(long from, CancellationToken cancelled) => stalled.Task;

        Task<EpochCertificate[]> AnswerAsync(long from, CancellationToken cancelled)
        {
            asked.Add(from);
            return Task.FromResult(file.PageFrom(from));
        }
    }

    [Fact]
    public async Task A_closed_connection_enters_no_epoch()
    {
        await _follower.DisposeAsync();

        await FollowAsync(Replaced);

        Assert.Equal([0], _entered);
    }

    /// <summary>
    /// If replies of different epochs added up, the removed member d and one faulty member could forge a result
    /// together.
    /// </summary>
    [Fact]
    public async Task A_request_keeps_its_number_and_only_replies_of_the_new_epoch_count()
    {
        await using var client = new PbftClient(_follower, Key("a/client"), options: null, _time);
        var (call, old) = (client.SubmitAsync("op"u8.ToArray(), Cancelled), Transport);
        var first = await old.NextAsync();
        Reply(old, Founded, first, "lie", 0);

        await FollowAsync(Replaced);

        var again = await Transport.NextAsync();
        Assert.Equal(first.Request, again.Request);
        Assert.True(EnvelopeEncoding.IsOf(again.Envelope.Span, Replaced.Current.Membership.Id));
        Reply(old, Founded, first, "lie", 3);
        Reply(Transport, Founded, again, "lie", 3);
        Reply(Transport, Replaced, again, "lie", 1);
        Reply(Transport, Replaced, again, "true", 2, 3);
        Assert.Equal("true", ClientUnderTest.Text(await call.InTime()));
    }

    [Fact]
    public async Task A_read_in_flight_is_ordered_in_the_new_epoch()
    {
        await using var client = new PbftClient(_follower, Key("a/client"), options: null, _time);
        var call = client.QueryAsync("get"u8.ToArray(), Cancelled);
        await Transport.NextAsync();

        await FollowAsync(Replaced);

        var again = await Transport.NextAsync();
        Assert.EndsWith("get", Assert.Single(again.Operations), StringComparison.Ordinal);
        Reply(Transport, Replaced, again, "r", 2, 3);
        Assert.Equal("r", ClientUnderTest.Text(await call.InTime()));
    }

    private static EpochSource SourceOf(ClusterFile file) => (from, _) => Task.FromResult(file.PageFrom(from));

    private static void Reply(ScriptedTransport over, ClusterFile epoch, Sent to, string result, params int[] senders)
    {
        using var replicas = new SignedReplicas(epoch.Current) { DigestOf = over.DigestOf };
        foreach (var i in senders)
            over.Deliver(replicas.Sign(i, to.Request, ReplyStatus.Executed, SignedReplicas.Results(result)));
    }

    private Task FollowAsync(ClusterFile file) => _follower.FollowAsync(SourceOf(file), Cancelled);
}
