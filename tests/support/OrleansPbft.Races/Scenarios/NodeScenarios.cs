using System.Diagnostics;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Services;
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
        node.Activate();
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

    /// <summary>Activations come and go while messages arrive. They never overlap, and the last serves what is left.</summary>
    public static string Activate()
    {
        var node = new Backup(usesThreadPool: true);
        Start(() => node.Receive(origin: 0, 1, 2));
        var activated = 0;
        for (var i = 0; i < 2; i++)
        {
            Start(() =>
            {
                node.Activate().Revoke();
                node.Activate();
                activated++;
            });
        }

        WaitUntil(() => activated == 2 && node.Prepares.Count >= 2);
        node.StopAndJoin();
        Assert(node.Prepares is [1, 2], "A vote was repeated or reordered.");
        return $"{node.Activations}";
    }

    /// <summary>
    /// The node is started, stopped and halted concurrently. Nothing runs after the stop has completed.
    /// </summary>
    public static string Stop()
    {
        var node = new Backup();
        node.Receive(origin: 0, 1);
        Start(() => node.Activate());
        Start(() => node.Replica.Loop.Halt(Backup.DeliberateFailure));
        Start(() => node.Replica.Loop.Halt(Backup.DeliberateFailure));
        Start(() => node.Hosted.StopAsync());
        var wasHalted = node.Halts > 0;

        node.StopAndJoin();

        Assert(node.Halts == 1, "The halt was not reported exactly once.");
        return $"{node.Stepped.Count} stepped, halted: {wasHalted}";
    }

    /// <summary>
    /// Replica 1 with its disk and network. An envelope is one byte: 1 and 2 are the primary's proposals, and 3 and 4
    /// the COMMITs of replica 2.
    /// </summary>
    private sealed class Backup : IReplicaEpoch, IReplicaJournal, IEnvelopeVerifier, IOutgoingEnvelopes, ILoopObserver
    {
        public static readonly IOException DeliberateFailure = new();

        private static readonly ProtocolOptions Options = new() { Cluster = new(4) };

        private readonly Batch _batch;
        private readonly Func<PbftNode, NodeLease, Task> _run;
        private bool _isHeld;
        private int _unflushed;
        private bool _hasStopped;

        public Backup(bool usesThreadPool = false)
        {
            var clock = new HostClock(new ManualTime());
            _batch = BatchEncoding.Encode(clock.WallNow, []);
            _run = usesThreadPool
                ? (node, lease) => RunOnPoolAsync(node, lease, clock)
                : new NodeThread(clock).RunAsync;
            Hosted = new(
                static () => 1,
                wake =>
                {
                    var resources = new ReplicaResources
                    {
                        Clock = clock,
                        Network = null!,
                        Wake = wake,
                        Observe = _ => this,
                    };
                    return new(
                        new ReplicaHost(
                            this,
                            new(1),
                            [new KeyValueStore()],
                            new(this, new MemoryStateStorage()),
                            resources
                        )
                    );
                }
            );
        }

        public HostedNode Hosted { get; }

        public ReplicaHost Replica => Hosted.Replica!;

        ClusterId IReplicaEpoch.Id => default;

        ProtocolOptions IReplicaEpoch.Options => Options;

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
            Hosted.StopAsync().Wait();
            _hasStopped = true;
            JoinAll();
        }

        public NodeLease Activate() => Hosted.Lease(HoldAsync);

        public ReplicaWire Connect(ReplicaId replica, IEnvelopeSink network, ReplicaResources resources) =>
            new(this, this);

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

        public void Send(ReplicaSet to, in Effect effect, ActivityContext trace)
        {
            Assert(_unflushed == 0, "A message left before its record was durable.");
            if (effect.IsVote)
                Prepares.Add(effect.Vote.Sequence.Value);
        }

        public void Relay(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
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

        /// <summary>The loop of a replica grain at a backup. The grain itself needs Orleans, which Coyote cannot control.</summary>
        private static async Task RunOnPoolAsync(PbftNode node, NodeLease lease, HostClock clock)
        {
            using var work = new WorkSignal(clock);
            lease.WakeWith(work.Set);
            while (!lease.IsRevoked)
            {
                if (node.Step(static _ => null))
                    node.Flush();
                await work.WaitAsync(node.WakeAt);
            }
        }

        private async Task HoldAsync(PbftNode node, NodeLease lease)
        {
            Assert(!_isHeld, "Two activations hold the node at once.");
            _isHeld = true;
            Activations++;
            await _run(node, lease);
            _isHeld = false;
        }
    }
}
