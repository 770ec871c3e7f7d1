using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// A client can ask an idle cluster to advance to its next checkpoint, but cannot force checkpoints continuously.
/// </summary>
public sealed class RequestedCheckpointTests
{
    private const int Interval = 16;

    private readonly ClusterUnderTest _cluster = new(
        configure: static options => options with { CheckpointInterval = Interval, LogWindow = 2 * Interval },
        createSecond: static _ => new ConfigurationService(TestMembers.Found().Current, clients: null)
    );

    private int _requests;

    private TimeSpan Pause => _cluster[0].Options.CheckpointRequestPause;

    [Fact]
    public void Empty_batches_lead_to_the_checkpoint_and_no_further()
    {
        Submit(new ReadMember("a"));
        AssertPosition(executed: 1, stable: 0);

        Submit(new RequestCheckpoint("a"));
        _cluster.Pass(2 * Pause);

        AssertPosition(executed: Interval, stable: Interval);
        Assert.Equal(2, _cluster.BroadcastBy<PrePrepare>(0).Sum(static proposal => proposal.Batch.Requests.Length));
    }

    [Fact]
    public void A_second_checkpoint_request_waits_for_a_pause_and_other_calls_do_not()
    {
        Submit(new RequestCheckpoint("a"));

        Submit(new RequestCheckpoint("a"));
        Submit(new ReadMember("a"));
        _cluster.Pass(Pause / 2);

        AssertPosition(executed: Interval + 2, stable: Interval);
        _cluster.Pass(Pause);
        AssertPosition(executed: 2 * Interval, stable: 2 * Interval);
    }

    [Fact]
    public void The_next_primary_completes_a_requested_checkpoint()
    {
        _cluster.Loses = static (from, _, input) =>
            from == 0 && input is { Kind: InputKind.PrePrepare, PrePrepare.Sequence.Value: > 5 };
        Submit(new RequestCheckpoint("a"));
        AssertPosition(executed: 5, stable: 0);

        _cluster.Suspect(View.Initial, 1, 2, 3);
        _cluster.Pass(Pause);

        AssertPosition(executed: Interval, stable: Interval);
    }

    private void Submit(ConfigurationCommand command)
    {
        var request = Make.Request(++_requests);
        _cluster.Submit(new Request(request.Id, [ServiceAddress.Add(command.Encode(), 1, 2)], request.Envelope));
        _cluster.Pass(Pause / 20);
    }

    private void AssertPosition(long executed, long stable) =>
        Assert.All(_cluster.Members, member =>
            Assert.Equal((executed, stable), (member.Replica.LastExecuted.Value, member.Replica.StableCheckpoint.Value))
        );
}
