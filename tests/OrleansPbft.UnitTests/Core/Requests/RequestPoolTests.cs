using static OrleansPbft.Core.Tests.Claims;

namespace OrleansPbft.Core.Tests;

/// <summary>A backup forwards requests at a limited rate, and tells their clients who the primary is.</summary>
public sealed class RequestPoolTests
{
    private static readonly TimeSpan Ms = TimeSpan.FromMilliseconds(1);

    private readonly ReplicaUnderTest _backup = new(self: 3);

    [Theory]
    [InlineData(100, 64, 256)]
    [InlineData(16_000, 16, 64)]
    [InlineData(256 << 10, 1, 4)]
    public void After_a_burst_a_backup_forwards_256_small_requests_in_a_second(int bytes, int burst, int rate)
    {
        var envelope = new byte[bytes];

        var atOnce = Enumerable
            .Range(1, 4 * rate)
            .Sum(client =>
                Forwarded(_backup.Step(new Request(Make.Id(1, client: client), [new byte[1]], envelope))).Length
            );

        Assert.InRange(atOnce, burst, burst + 1);
        Assert.InRange(Forwarded(_backup.Tick(1000 * Ms)).Length, rate - 1, rate + 1);
    }

    [Fact]
    public void A_primary_hands_all_requests_to_its_leader_at_once()
    {
        var primary = new ReplicaUnderTest(self: 0);

        Assert.All(Enumerable.Range(1, 500), client =>
            Assert.Single(primary.Step(Make.Ping(client)), static effect => effect.Kind == EffectKind.Order)
        );
        Assert.Empty(primary.AllReplies);
    }

    [Fact]
    public void Clients_take_turns_however_many_sessions_they_use()
    {
        for (var session = 1; session <= 1000; session++)
            _backup.Step(Make.Request(1, session));
        for (var number = 1; number <= 3; number++)
            _backup.Step(Make.Request(number, client: 2));

        var next = Forwarded(_backup.Tick(100 * Ms));

        Assert.Equal([1, 2, 1, 2, 1, 2, 1, 1], next[..8].Select(static id => (int)id.Client.Value));
        Assert.Equal([1L, 2L, 3L], next.Where(static id => id.Client == Make.Client(2)).Select(static id => id.Number));
    }

    [Fact]
    public void A_request_is_forwarded_again_each_second_until_it_is_executed_however_often_its_client_asks()
    {
        var request = Make.Request(1);
        Assert.Single(Forwarded(_backup.Step(request)));

        for (var second = 0; second < 3; second++)
        {
            Assert.Empty(Forwarded([.. _backup.Step(request), .. _backup.Tick(999 * Ms)]));
            Assert.Equal([request.Id], Forwarded(_backup.Tick(Ms)));
        }

        _backup.Execute(Make.PrePrepare(1, request));
        Assert.Empty(Forwarded(_backup.Tick(5000 * Ms)));
    }

    [Fact]
    public void Only_the_client_itself_is_told_that_a_backup_is_not_the_primary()
    {
        _backup.Step(Make.Request(1));
        var hint = Assert.Single(_backup.AllReplies);
        Assert.Equal((ReplyStatus.NotPrimary, View.Initial, Make.Id(1)), (hint.Status, hint.View, hint.Request));

        _backup.Step(Input.Of(Make.Request(2), new(2)));

        Assert.Empty(_backup.AllReplies);
        Assert.Equal(2, _backup.Replica.Pending);
    }

    [Fact]
    public void Only_the_client_itself_is_sent_a_cached_reply()
    {
        _backup.Execute(Make.PrePrepare(1, Make.Request(1)));

        _backup.Step(Input.Of(Make.Request(1), new(2)));
        Assert.Empty(_backup.AllReplies);

        _backup.Step(Make.Request(1));
        Assert.Equal(ReplyStatus.Executed, Assert.Single(_backup.AllReplies).Status);
    }

    [Fact]
    public void Requests_wait_during_a_view_change_and_then_go_to_the_new_primary()
    {
        _backup.Step(Make.Request(1));
        ViewChangeTests.Leave(_backup, 0, 2);
        Assert.Empty(Forwarded(_backup.Step(Make.Request(2))));
        Assert.Empty(_backup.AllReplies);
        Assert.Empty(Forwarded(_backup.Tick(1500 * Ms)));

        _backup.Step(NewView(_backup.Options.Cluster, Of(0, view: 1), Of(1, view: 1), Of(2, view: 1)));

        Assert.Equal([Make.Id(1), Make.Id(2)], Forwarded(_backup.Effects, to: 1));
        Assert.Equal(
            [(ReplyStatus.NotPrimary, 1L), (ReplyStatus.NotPrimary, 1L)],
            _backup.AllReplies.Select(static hint => (hint.Status, hint.View.Number))
        );
    }

    [Fact]
    public void A_request_that_the_new_view_proposes_again_is_not_forwarded()
    {
        var proposal = Make.PrePrepare(1, Make.Request(1));
        _backup.Step(Make.Request(1));
        _backup.Step(Make.Request(2));
        _backup.Step(proposal);
        LogEntry entry = new(new(1), proposal.Digest, View.Initial);

        _backup.Step(
            NewView(
                _backup.Options.Cluster,
                [
                    .. Enumerable
                        .Range(0, 3)
                        .Select(i => Of(i, view: 1) with { Prepared = [entry], PrePrepared = [entry] }),
                ]
            )
        );

        Assert.Equal([Make.Id(2)], Forwarded(_backup.Effects, to: 1));
    }

    private static RequestId[] Forwarded(Effect[] effects, int to = 0) =>
        [
            .. effects
                .Where(effect => effect.Kind == EffectKind.Relay && effect.To.Index == to)
                .Select(static effect => effect.Request!.Id),
        ];
}
