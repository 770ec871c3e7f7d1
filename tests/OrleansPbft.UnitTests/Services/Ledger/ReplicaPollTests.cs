using OrleansPbft.Client;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.Ledger.LedgerUnderTest;

namespace OrleansPbft.Services.Tests.Ledger;

/// <summary>Whom a poll asks, when it asks again, and when it gives up.</summary>
public sealed class ReplicaPollTests : IAsyncDisposable
{
    private static readonly PbftClientOptions Defaults = new();

    private readonly ManualTime _time = new();
    private readonly ReceiptCluster _cluster;
    private readonly ReplicaPoll _poll;
    private readonly List<int> _taken = [];

    public ReplicaPollTests()
    {
        _cluster = new(Found(), _time);
        _poll = new(
            new(_cluster.Follower.Current, TestMembers.Key("a/client"), Defaults, new(_time)),
            [ForLedger(new SignCheckpoint(1))]
        );
    }

    public ValueTask DisposeAsync()
    {
        _poll.Dispose();
        return _cluster.DisposeAsync();
    }

    [Fact]
    public async Task Only_replicas_that_have_not_answered_are_asked_again()
    {
        _cluster.Behaviour = static question => question.Replica is 0 or 2 ? question.Answer() : null;

        await AskAsync(wait: Defaults.RetransmitAfter);
        await AskAsync(wait: Defaults.RetransmitAfter);
        _cluster.Transport.Connect(ReplicaSet.FirstN(2));

        Assert.Equal([0, 1, 2, 3, 1, 3, 1], _cluster.Questions.Select(static question => question.Replica));
        Assert.Equal([0, 2], _taken);
    }

    [Fact]
    public async Task A_slow_answer_counts_however_many_rounds_a_faulty_replica_has_ended()
    {
        _cluster.Behaviour = static question => question.Replica == 0 ? question.Refuse() : null;
        for (var round = 0; round < 5; round++)
            await AskAsync(wait: Defaults.RetransmitAfter / 16);

        _cluster.Transport.Deliver(_cluster.Questions.First(static question => question.Replica == 3).Answer());
        await AskAsync(wait: Defaults.RetransmitAfter / 16);

        Assert.Equal([3], _taken);
        Assert.False(_poll.IsRefused);
    }

    [Fact]
    public async Task A_flooding_replica_counts_once()
    {
        _cluster.Behaviour = static _ => null;
        await AskAsync(wait: Defaults.RetransmitAfter);
        var answer = _cluster.Questions.First().Answer();

        _cluster.Transport.Deliver(answer, answer, answer);
        _cluster.Behaviour = _ => answer;
        await AskAsync(wait: Defaults.RetransmitAfter / 16);

        Assert.Equal([0], _taken);
    }

    [Fact]
    public async Task A_poll_fails_only_when_a_correct_replica_is_among_the_refusers()
    {
        _cluster.Behaviour = static question => question.Replica == 0 ? question.Refuse() : question.SayBusy();
        await AskAsync(wait: Defaults.RetransmitAfter / 16);
        Assert.False(_poll.IsRefused);

        _cluster.Behaviour = static question => question.Replica == 1 ? question.Refuse() : null;
        await AskAsync(wait: Defaults.RetransmitAfter / 16);

        Assert.True(_poll.IsRefused);
        Assert.Empty(_taken);
    }

    /// <summary>Runs a round, which must end after exactly this time.</summary>
    private async Task AskAsync(TimeSpan wait)
    {
        var round = _poll.AskAsync<object>(
            (replica, _) =>
            {
                _taken.Add(replica.Index);
                return null;
            },
            TestContext.Current.CancellationToken
        );
        var timers = _time.Armed;
        _time.Advance(wait - TimeSpan.FromMilliseconds(1));
        Assert.Equal(timers, _time.Armed);
        _time.Advance(TimeSpan.FromMilliseconds(1));
        Assert.Null(await round.InTime());
    }
}
