using System.Buffers;
using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Node.Tests.EventLoop.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>Each peer and each client gets a share of the loop's time, whatever its messages cost.</summary>
/// <remarks>The clock is manual. Costly work is work during which the test moves the clock.</remarks>
public sealed class TimeShareTests
{
    private static readonly TimeSpan Millisecond = TimeSpan.FromMilliseconds(1);

    private readonly CostlyWork _work = new();
    private readonly LoopUnderTest _node;

    public TimeShareTests()
    {
        _node = new(context => context with { Observer = _work }, _work);
        _work.Time = _node.Time;
    }

    private ClientShares Clients => _node.Loop.Shares.Clients;

    [Theory]
    [InlineData(2)]
    [InlineData(100)]
    public void A_peer_that_fetches_gets_a_fifth_of_the_time_and_its_other_messages_do_not_wait(int milliseconds)
    {
        _work.OfInput = (InputKind.FetchChunks, milliseconds * Millisecond);

        var share = MeasureShare(() =>
        {
            Deliver(new FetchChunks(new(128), [ChunkId.Range(0)], new(1)));
            Assert.True(
                _node.Loop.Shares.ThrottledUntil(new(AccountKind.PeerMessages, new(1))) < _node.Context.Clock.Now
            );
        });

        Assert.InRange(share, 0.18, 0.22);
    }

    [Fact]
    public void A_peer_that_repeats_messages_gets_a_twentieth_of_the_time()
    {
        _work.OfInput = (InputKind.Vote, 10 * Millisecond);

        Assert.InRange(MeasureShare(() => DeliverCommit(1, Digest.Zero, peer: 1)), 0.04, 0.06);
    }

    [Fact]
    public void Votes_that_count_never_wait_however_slow_the_machine_is()
    {
        _work.OfInput = (InputKind.Vote, 100 * Millisecond);

        for (var sequence = 1; sequence <= 200; sequence++)
        {
            DeliverCommit(sequence, Digest.Zero, peer: 1);
            Assert.Equal(0, _node.Run().Loop.Inbox.Count);
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_peer_does_not_pay_for_relaying_new_proposals_that_get_no_vote(bool isUnauthenticated)
    {
        var backup = new LoopUnderTest(context => context with { Replica = new(2), Observer = _work }, _work);
        _work.Time = backup.Time;
        _work.OfInput = (InputKind.PrePrepare, 200 * Millisecond);
        var batch = Make.Batch(isUnauthenticated ? Make.Noon : Make.Noon.Plus(TimeSpan.FromDays(1)), Make.Request(1));

        for (var sequence = 1; sequence <= 10; sequence++)
        {
            var proposal = new PrePrepare(View.Initial, new(sequence), batch, new(0))
            {
                IsUnauthenticated = isUnauthenticated,
            };
            backup.Loop.Deliver(new(new byte[1], Origin: 1, Verified: proposal));
            Assert.Equal(0, backup.Run().Loop.Inbox.Count);
        }
    }

    [Theory]
    [InlineData(false, 0.9, 1)]
    [InlineData(true, 0.22, 0.28)]
    public void A_client_with_costly_reads_is_limited_only_while_another_client_is_busy(
        bool isOtherBusy,
        double least,
        double most
    )
    {
        var share = MeasureShare(() =>
        {
            Deliver(Make.Read(1, client: 2, "100"));
            if (isOtherBusy)
                KeepFirstClientBusy();
        });

        Assert.InRange(share, least, most);
    }

    [Fact]
    public void Committed_batches_are_executed_in_several_iterations_and_their_cause_is_named()
    {
        for (var sequence = 3; sequence >= 1; sequence--)
            Commit(Make.PrePrepare(sequence, Make.Request(sequence, client: 7, operations: "600")));

        for (var sequence = 1; sequence <= 3; sequence++)
        {
            Assert.Equal(new(sequence), _node.Run().Machine.LastExecuted);
            Assert.Equal(new(600 * Millisecond, WorkloadKind.Request, Account.Of(Make.Client(7))), _work.LastIteration);
        }
    }

    [Fact]
    public void Reads_that_waited_for_one_batch_are_not_answered_in_one_iteration()
    {
        var proposal = Make.PrePrepare(1, Make.Request(1, operations: "0"));
        Deliver(proposal);
        Deliver(Make.Prepare(proposal, 1));
        Deliver(Make.Prepare(proposal, 2));
        _node.Run();
        for (var number = 1; number <= 5; number++)
            Deliver(Make.Read(number, 1, "30"));
        _node.Run();
        Assert.Equal(TimeSpan.Zero, _work.Spent);

        Commit(proposal);

        for (var answered = 1; answered <= 5; answered++)
        {
            _node.Run();
            Assert.Equal(answered * 30 * Millisecond, _work.Spent);
        }
    }

    [Fact]
    public void The_leader_holds_back_a_costly_client_and_shows_progress_with_an_empty_batch()
    {
        RunFor(300 * Millisecond, KeepFirstClientBusy);
        Deliver(Make.Request(1, client: 1, operations: "0"));
        Deliver(Make.Request(1, client: 2, operations: "3000"));
        _node.Run();
        Deliver(Make.Request(2, client: 2, operations: "0"));
        _node.Run();
        Commit(_work.Proposals.Dequeue());
        _node.Run();

        Deliver(Make.Request(2, client: 1, operations: "0"));
        RunFor(100 * Millisecond);
        Assert.Equal(Make.Client(1), Assert.Single(_work.Proposals.Peek().Batch.Requests).Id.Client);

        Commit(_work.Proposals.Dequeue());
        RunFor(450 * Millisecond);
        Assert.Empty(_work.Proposals);
        RunFor(100 * Millisecond);
        Assert.Empty(Assert.Single(_work.Proposals).Batch.Requests);
    }

    [Fact]
    public void The_leader_holds_back_a_queued_request_for_as_long_as_its_client_is_throttled()
    {
        RunFor(100 * Millisecond, KeepFirstClientBusy);
        for (var number = 1; number <= 2; number++)
        {
            Deliver(Make.Request(number, client: 2, operations: "0"));
            _node.Run();
        }

        Clients.Charge(Make.Client(2), 900 * Millisecond);
        Commit(_work.Proposals.Dequeue());

        RunFor(300 * Millisecond, KeepFirstClientBusy);
        Assert.Empty(_work.Proposals);
        Clients.Clear();
        RunFor(100 * Millisecond);
        Assert.Single(_work.Proposals);
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(2, false)]
    public void Only_the_proposer_charges_a_client_for_a_request_that_is_not_executed(int replica, bool isCharged)
    {
        var node = new LoopUnderTest(context => context with { Replica = new(replica) });
        var repeated = new Request(Make.Id(1, client: 2), [new byte[1]], new byte[256 << 10]);

        for (var sequence = 1; sequence <= 20; sequence++)
        {
            node.Time.Advance(Millisecond);
            var proposal = Make.PrePrepare(sequence, Make.Request(sequence, client: 1), repeated);
            node.Loop.Deliver(new(new byte[1], Origin: 0, Verified: proposal));
            foreach (var peer in Enumerable.Range(0, 4).Except([replica]))
                node.Loop.Deliver(new(new byte[1], peer, Verified: new VerifiedVote(Make.Commit(proposal, peer))));
            Assert.Equal(new(sequence), node.Run().Machine.LastExecuted);
        }

        Assert.Equal(isCharged, node.Loop.Shares.Clients.ThrottledUntil(Make.Client(2)) > node.Context.Clock.Now);
    }

    [Fact]
    public void Two_clients_with_costly_reads_still_use_all_the_time_of_the_node()
    {
        var share = MeasureShare(() =>
        {
            Deliver(Make.Read(1, 1, "100"));
            Deliver(Make.Read(1, 2, "100"));
        });

        Assert.InRange(share, 0.9, 1);
    }

    [Fact]
    public void Scheduled_work_is_charged_to_a_poller_only_if_the_poll_comes_too_early()
    {
        KeepFirstClientBusy();
        Commit(Make.PrePrepare(1, Make.Request(1, client: 2, operations: "+2000")));
        _node.Run();
        Assert.True(Clients.ScheduledWorkDelay > TimeSpan.Zero);
        Assert.False(IsThrottled(2));

        KeepFirstClientBusy();
        Commit(Make.PrePrepare(2, Make.Request(2, client: 2, operations: "+2000")));
        _node.Run();
        Assert.True(IsThrottled(2));
    }

    [Fact]
    public void Scheduled_work_is_free_while_clients_only_poll()
    {
        Commit(
            Make.PrePrepare(
                1,
                Make.Request(1, client: 1, operations: "+2000"),
                Make.Request(1, client: 2, operations: "+2000")
            )
        );
        _node.Run();

        Assert.Equal(4000 * Millisecond, _work.Spent);
        Assert.True(Clients.ScheduledWorkDelay <= TimeSpan.Zero);
        Assert.False(IsThrottled(2));
    }

    [Theory]
    [InlineData(250, true)] // as fast as a correct backup forwards
    [InlineData(1, false)]
    public void The_link_of_a_peer_is_not_read_if_too_many_of_its_forwarded_requests_are_dropped(
        int milliseconds,
        bool isRead
    )
    {
        var request = new byte[256 << 10];
        request[0] = EnvelopeEncoding.Version;
        request[1] = (byte)MessageKind.Request;

        for (var sent = 0; sent < 1000; sent++)
        {
            _node.Time.Advance(milliseconds * Millisecond);
            _node.Loop.Deliver(new(request, Origin: 1));
        }

        Assert.Equal(isRead, _node.Loop.Inbox.HasRoom(new(1)));
        Assert.True(_node.Loop.Inbox.HasRoom(new(2)));
    }

    /// <summary>Leaves a message of client 1 waiting, which has followed its last answer at once.</summary>
    private void KeepFirstClientBusy()
    {
        for (var call = 0; call < 5; call++)
        {
            Clients.OnAnswered(Make.Client(1), _node.Context.Clock.Now);
            Clients.OnArrived(Make.Client(1));
        }
    }

    private bool IsThrottled(int client) => Clients.ThrottledUntil(Make.Client(client)) > _node.Context.Clock.Now;

    private void Deliver(IMessage message) =>
        _node.Loop.Deliver(
            new(new byte[1], (message as IPeerMessage)?.Sender.Index ?? IncomingEnvelope.FromClients, Verified: message)
        );

    private void Deliver(Vote vote) =>
        _node.Loop.Deliver(new(new byte[1], vote.Sender.Index, Verified: new VerifiedVote(vote)));

    private void DeliverCommit(long sequence, Digest digest, int peer) =>
        Deliver(new Vote(VotePhase.Commit, View.Initial, new(sequence), digest, new(peer)));

    private void Commit(PrePrepare proposal)
    {
        Deliver(proposal);
        for (var peer = 1; peer <= 3; peer++)
            Deliver(Make.Commit(proposal, peer));
    }

    private void RunFor(TimeSpan time, Action? send = null)
    {
        for (
            var end = _node.Context.Clock.Now.Plus(time);
            _node.Context.Clock.Now < end;
            _node.Time.Advance(5 * Millisecond)
        )
        {
            send?.Invoke();
            _node.Run();
        }
    }

    /// <summary>Returns the share of the time that costly work takes, after the first burst.</summary>
    private double MeasureShare(Action send)
    {
        RunFor(TimeSpan.FromSeconds(2), send);
        var (began, spent) = (_node.Context.Clock.Now, _work.Spent);
        RunFor(TimeSpan.FromSeconds(10), send);
        return (_work.Spent - spent) / _node.Context.Clock.Now.Since(began);
    }

    private sealed class VerifiedVote(Vote vote) : IMessage
    {
        public Input AsInput() => Input.Of(vote);
    }

    /// <summary>Makes one kind of input costly. As a service, it takes as many milliseconds as an operation says.</summary>
    private sealed class CostlyWork : ILoopObserver, IStateMachine
    {
        public ManualTime Time { get; set; } = null!;

        public (InputKind Kind, TimeSpan Cost) OfInput { get; set; }

        public TimeSpan Spent { get; private set; }

        public IterationCost LastIteration { get; private set; }

        public Queue<PrePrepare> Proposals { get; } = [];

        public string Name => "Costly/1";

        public StateTable State { get; } = new();

        public void OnStepping(in Arrival arrival) =>
            Spend(arrival.Input.Kind == OfInput.Kind ? OfInput.Cost : TimeSpan.Zero);

        public void OnSending(Instant now, ReplicaSet to, in Effect effect)
        {
            if (effect.AsInput() is { Kind: InputKind.PrePrepare } sent)
                Proposals.Enqueue(sent.PrePrepare);
        }

        public void OnIterated(in IterationCost cost) => LastIteration = cost;

        public void OnHalted(Exception reason) => Assert.Fail(reason.ToString());

        public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result) =>
            Query(operation, result);

        public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) =>
            Spend(int.Parse(operation, provider: null) * Millisecond);

        bool IReplicatedService.IsPoll(ReadOnlySpan<byte> operation) => operation[0] == '+';

        public bool Restore(StateTable state) => false;

        private void Spend(TimeSpan cost)
        {
            Spent += cost;
            Time.Advance(cost);
        }
    }
}
