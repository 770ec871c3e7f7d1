using Microsoft.Extensions.Logging.Abstractions;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.Races;

/// <summary><see cref="NodeThread"/> with its poller, around the loop of a backup.</summary>
/// <remarks>The clock stands still and no wait times out, so a lost wake-up is a deadlock.</remarks>
internal static class NodeScenarios
{
    /// <summary>Two threads each leave work and wake the poller, whose thread must see both.</summary>
    public static string Wake()
    {
        using var poller = new SocketPoller();
        var (work, polls) = (0, 0);
        void Add()
        {
            work++;
            poller.Wake();
        }

        Start(Add);
        Start(Add);
        for (; work < 2; polls++)
            poller.Poll(TimeSpan.MaxValue);
        JoinAll();
        return $"{polls}";
    }

    /// <summary>Two peers and the host give inputs while the node steps and flushes. Each is stepped once.</summary>
    public static string Deliver(bool usesThreadPool)
    {
        var node = new Backup(usesThreadPool);
        node.Thread.Attach(NodeRole.Replica);
        node.Thread.Attach(NodeRole.Leader);
        node.Thread.Start("node");
        Start(() => node.Receive(origin: 0, 1, 2));
        Start(() => node.Receive(origin: 2, 3, 4));
        Start(node.Replica.Resign);

        WaitUntil(() => node is { Stepped.Count: >= 4, Prepares.Count: >= 2, Resignations: > 0 });
        node.StopAndJoin();

        Assert(
            node.Stepped.OrderBy(static number => number > 2).SequenceEqual([1, 2, 3, 4]),
            "A peer's envelopes were lost, repeated or reordered."
        );
        Assert(node is { Prepares: [1, 2], Resignations: 1 }, "A vote or the host's input was repeated or reordered.");
        return string.Join(' ', node.Stepped);
    }

    /// <summary>
    /// Activations come and go, also two at once, while proposals arrive. The node asks for those that it lacks, and
    /// votes once for each proposal.
    /// </summary>
    public static string Activate()
    {
        var node = new Backup();
        node.Thread.Start("node");
        Start(() => node.Receive(origin: 0, 1, 2));
        var ended = 0;
        for (var i = 0; i < 2; i++)
        {
            Start(() =>
            {
                node.Thread.Attach(NodeRole.Replica).Dispose();
                ended++;
            });
        }

        WaitUntil(() => ended == 2 && node.Activations > 0);
        Assert(node.Stepped.Count == 0, "The node has run without its leader's grain.");
        var leader = node.Thread.Attach(NodeRole.Leader);
        Assert(!node.Thread.IsActive, "An activation that has ended still counts.");
        node.Thread.Attach(NodeRole.Replica);
        leader.Dispose();
        var early = node.Stepped.Count;
        node.Thread.Attach(NodeRole.Leader);
        WaitUntil(() => node.Prepares.Count >= 2);
        node.StopAndJoin();

        Assert(node.Prepares is [1, 2], "A vote was repeated or reordered.");
        return $"{early} {node.Activations}";
    }

    /// <summary>The node is started, stopped and halted at once. Nothing runs after the stop has completed.</summary>
    public static string Stop()
    {
        var node = new Backup();
        node.Thread.Attach(NodeRole.Replica);
        node.Thread.Attach(NodeRole.Leader);
        node.Receive(origin: 0, 1);
        Start(() => node.Thread.Start("node"));
        Start(() => node.Replica.Loop.Halt(Backup.DeliberateFailure));
        Start(() => node.Replica.Loop.Halt(Backup.DeliberateFailure));
        Start(() => node.Thread.StopAsync());
        var wasHalted = node.Halts > 0;

        node.StopAndJoin();

        Assert(node.Halts == 1, "The halt was not reported exactly once.");
        return $"{node.Stepped.Count} stepped, halted: {wasHalted}";
    }

    /// <summary>
    /// Replica 1 with its disk and network. An envelope is one byte: 1 and 2 are the primary's proposals, and 3 and 4
    /// the COMMITs of replica 2.
    /// </summary>
    private sealed class Backup : IReplicaJournal, IEnvelopeVerifier, IOutgoingEnvelopes, ILoopObserver
    {
        public static readonly IOException DeliberateFailure = new();

        private static readonly ProtocolOptions Options = new() { Cluster = new(4) };

        private readonly Batch _batch;
        private int _unflushed;
        private bool _hasStopped;

        public Backup(bool usesThreadPool = false)
        {
            var clock = new HostClock(new ManualTime());
            _batch = BatchEncoding.Encode(clock.WallNow, []);
            Thread = new(clock, _ => Activations++) { UsesThreadPool = usesThreadPool };
            var context = new LoopContext
            {
                Replica = new(1),
                Options = Options,
                Clock = clock,
                Journal = this,
                Verifier = this,
                Outgoing = this,
                Observer = this,
                Wake = Thread.Wake,
            };
            var state = new ReplicatedState(Options, default, new KeyValueStore());
            Replica = new(new(context.Replica, Options, state), context, NullLogger.Instance);
            Thread.Node = new(Replica);
        }

        public NodeThread Thread { get; }

        public ReplicaHost Replica { get; }

        public List<int> Stepped { get; } = [];

        /// <summary>The sequence numbers of the PREPAREs that have left.</summary>
        public List<long> Prepares { get; } = [];

        /// <summary>How often the node has called its grains.</summary>
        public int Activations { get; private set; }

        public int Resignations { get; private set; }

        public int Halts { get; private set; }

        public WireLimits Limits { get; } = new(Options);

        public Action<SequenceNumber> OnStateSaved { get; set; } = static _ => { };

        public void Receive(int origin, params byte[] numbers)
        {
            foreach (var number in numbers)
                Replica.Deliver(new(new[] { number }, origin));
        }

        public void StopAndJoin()
        {
            Thread.StopAsync().Wait();
            _hasStopped = true;
            JoinAll();
        }

        public void Append(in JournalRecord record) => _unflushed++;

        void IReplicaJournal.Flush()
        {
            Interleave();
            _unflushed = 0;
        }

        public RejectReason TryVerify(ReadOnlyMemory<byte> envelope, ICollection<Input> inputs)
        {
            var number = envelope.Span[0];
            Stepped.Add(number);
            inputs.Add(
                number <= 2
                    ? Input.Of(new PrePrepare(View.Initial, new(number), _batch, new(0), envelope))
                    : Input.Of(new Vote(VotePhase.Commit, View.Initial, new(number - 2), _batch.Digest, new(2)))
            );
            return RejectReason.None;
        }

        public void Send(ReplicaSet to, in Effect effect, string? traceParent)
        {
            Assert(_unflushed == 0, "A message left before its record was durable.");
            if (effect.IsVote)
                Prepares.Add(effect.Vote.Sequence.Value);
        }

        public void Relay(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent) =>
            throw new NotSupportedException();

        public void Answer(ReadOnlySpan<Reply> replies, ReadOnlySpan<ReadReply> reads) =>
            throw new NotSupportedException();

        void IOutgoingEnvelopes.Flush() => Assert(!_hasStopped, "The node sends after it has stopped.");

        public void OnStepping(in Arrival arrival) => Resignations += arrival.Input.Kind == Input.Resign.Kind ? 1 : 0;

        public void OnHalted(Exception reason)
        {
            Assert(reason == DeliberateFailure, "The replica halted: {0}", reason);
            Halts++;
        }
    }
}
