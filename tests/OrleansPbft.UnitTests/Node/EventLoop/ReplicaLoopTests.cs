using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Node.Tests.EventLoop.Support;
using OrleansPbft.Spec.Tests;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>What only the loop of a replica does.</summary>
public sealed class ReplicaLoopTests : ILeaderLink
{
    private readonly Watch _watch = new();
    private readonly ScriptedJournal _journal = new();
    private readonly ReplicaLoop _loop;
    private readonly List<LeaderUpdate> _told = [];

    public ReplicaLoopTests()
    {
        var context = Loops.MakeContext(_watch, new RequestVerifier(), new ManualTime(), _journal);
        _loop = new(
            new(new(0), context.Options, new(context.Options, new(7), new KeyValueStore())),
            context,
            sessions: null,
            this
        );
    }

    /// <summary>
    /// A replica holds back what it could not prove after a crash. It must learn that a state was saved, even before it
    /// starts or during a flush.
    /// </summary>
    [Fact]
    public async Task A_replica_is_told_of_every_state_that_its_journal_keeps()
    {
        _journal.OnStateSaved(new(8));
        while (_loop.Advance() is var wait && wait != WaitReason.Input)
        {
            if (wait != WaitReason.Flush)
                continue;
            _journal.OnStateSaved(new(16));
            await _loop.FlushAsync(CancellationToken.None);
        }

        _journal.OnStateSaved(new(24));
        _loop.Advance();

        var kept = _watch
            .Steps.Where(static step => step.Input.Kind == InputKind.StateSaved)
            .Select(static step => step.Input.Saved.Value)
            .ToArray();
        Assert.Equal(_journal.Flushes == 0 ? [8, 24] : [8, 16, 24], kept);
    }

    [Fact]
    public async Task The_end_of_an_epoch_is_told_only_when_the_journal_leads_to_it()
    {
        var context = Loops.MakeContext(_watch, new RequestVerifier(), new ManualTime(), _journal) with
        {
            Options = new() { Cluster = new(1) },
        };
        var machine = new Replica(new(0), context.Options, new(context.Options, new(7), new EpochCounter(0)));
        var loop = new ReplicaLoop(machine, context, sessions: null, this);
        loop.Advance();

        loop.Deliver(new(default, 0, Verified: Make.PrePrepare(1, Make.Request(1))));

        Assert.Equal(WaitReason.Flush, loop.Advance());
        Assert.Equal(machine.FinalState!.Sequence, machine.StableCheckpoint);
        Assert.Null(loop.End);
        await loop.FlushAsync(CancellationToken.None);
        loop.Advance();
        Assert.Equal(new(machine.FinalState, machine.Stable), loop.End);
    }

    [Fact]
    public void The_first_primarys_replica_tells_its_leader_to_lead()
    {
        _loop.Advance();

        Assert.True(Assert.Single(_told).IsPrimary);
    }

    /// <summary>
    /// A link is not read while its peer has no room. Its votes would then wait for what clients made it forward.
    /// </summary>
    [Fact]
    public void Requests_that_a_peer_forwards_do_not_hold_up_its_link()
    {
        var request = new byte[100];
        request[1] = (byte)MessageKind.Request;
        while (!_watch.Dropped.ContainsKey(DropReason.NoRoom))
            _loop.Deliver(new(request, 1));
        Assert.True(_loop.HasRoom(new(1)));

        _watch.Dropped.Clear();
        while (!_watch.Dropped.ContainsKey(DropReason.NoRoom))
            _loop.Deliver(new(new byte[100], 1));
        Assert.False(_loop.HasRoom(new(1)));

        _loop.Forget(new(1));
        Assert.Equal(0, _loop.Inbound.Waiting);
    }

    void ILeaderLink.Order(Request request, string? traceParent) => throw new NotSupportedException();

    void ILeaderLink.Inform(LeaderUpdate update) => _told.Add(update);
}
