using System.Collections.Immutable;

namespace OrleansPbft.Core.Tests;

/// <summary>C-6: what was passed on to a replica while it was the primary keeps nobody out once it is a backup.</summary>
public sealed class FormerPrimaryTests
{
    private const int Room = 256, Victim = 1, Hoarder = 2, Friends = 24;

    private ReplicaUnderTest _replica = null!; // set by the test
    private long _sequence, _view;
    private bool _suspected;

    /// <summary>Replicas 0 and 1 were primaries, and faulty replica 2 passed on requests of one faulty client to them. Now it leads, and censors.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_former_primary_suspects_a_censor(int self)
    {
        _replica = new(self, configure: static o => o with { PendingMax = Room });

        // Session k belongs to client k; the last four are the hoarder's.
        Commit(Propose([.. Enumerable.Range(1, 2 + Friends).Select(static c => Make.Open(c)), .. Enumerable.Range(101, 4).Select(static k => Make.Open(Hoarder, k))]));
        for (var i = 0; i < 3; i++) Commit(Propose());
        Assert.Equal(4, _replica.Replica.StableCheckpoint.Value);
        var digest = _replica.State.ComputeDigest();
        ViewChange ViewChangeOf(int view, int from) => new(new(view), new(4), [new(new(4), digest)], [], [], new(from), Make.Bytes($"vc {view} {from}"));
        if (self == 1) _replica.StepAll(ViewChangeOf(1, 2), ViewChangeOf(1, 3));

        for (var i = 0; i < Room; i++) _replica.Step(Input.Of(Make.Request(1 + (i % 64), 3 + Friends + (i / 64), Hoarder), passedOnBy: new(2)));

        ImmutableArray<ViewChange> set = [ViewChangeOf(2, 1 - self), ViewChangeOf(2, 2), ViewChangeOf(2, 3)];
        _replica.Step(new NewView(new(2), set, ViewChangeDecision.Decide(_replica.Options.Cluster, _replica.Options.LogWindow, set)!, new(2), Make.Bytes("nv")));
        _view = 2;
        Assert.True(_replica.Replica.IsActive && _replica.Replica.View.Number == 2);

        // Its friends keep the room full. The hoarder gets a turn in each batch, but not for what was passed on, so it stays the client with the most.
        var numbers = new long[3 + Friends];
        var (began, refused) = (_replica.Now, 0);
        for (var step = 1; step <= 5 && !_suspected; step++)
        {
            List<Request> held = [];
            for (var friend = 3; friend < 3 + Friends; friend++)
            {
                for (var i = 0; i < 40 && held.Count < Room; i++)
                {
                    var request = Make.Request(numbers[friend] + 1, friend, friend);
                    _replica.Step(request);
                    if (_replica.Replies.Any(reply => reply.Request == request.Id)) break;
                    numbers[friend]++;
                    held.Add(request);
                }
            }

            if (step == 1) Assert.Equal(Room, held.Count);
            _replica.Step(Make.Request(1, Victim, Victim));
            if (_replica.Replies.Any(static reply => reply.Request.Client == Make.Client(Victim) && reply.Status == ReplyStatus.Busy)) refused++;
            held.Add(Make.Request(++numbers[Hoarder], Hoarder, Hoarder));
            var open = Propose([.. held]);
            Note(_replica.Tick(TimeSpan.FromMilliseconds(900)));
            Commit(open);
        }

        Assert.True(_suspected, $"not suspected in {_replica.Now.Since(began)}; the victim was refused {refused} times");
    }

    private PrePrepare Propose(params Request[] requests)
    {
        _sequence++;
        var proposal = Make.PrePrepare(_sequence, Make.Batch(_replica.Now.Plus(TimeSpan.FromMicroseconds(_sequence)), requests), sender: (int)_view, view: _view);
        Note(_replica.Step(proposal));
        return proposal;
    }

    private void Commit(PrePrepare proposal)
    {
        for (var i = 0; i < 4; i++)
        {
            if (i != _view) Note(_replica.Step(Make.Prepare(proposal, i)));
        }

        for (var i = 0; i < 4; i++) Note(_replica.Step(Make.Commit(proposal, i)));
        Assert.Equal(proposal.Sequence, _replica.Replica.LastExecuted);
        for (var i = 0; i < 4 && proposal.Sequence.Value % 4 == 0; i++) Note(_replica.Step(new Checkpoint(proposal.Sequence, _replica.State.ComputeDigest(), new(i))));
    }

    private void Note(Effect[] effects) => _suspected |= effects.Any(static e => e is { Kind: EffectKind.Broadcast, IsVote: false, Message: Suspect });
}
