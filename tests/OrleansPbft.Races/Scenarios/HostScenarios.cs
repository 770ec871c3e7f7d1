using Microsoft.Extensions.Logging.Abstractions;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.Races;

/// <summary><see cref="MachineHost"/> with its loop and pipelines, around a machine that echoes its inputs.</summary>
internal static class HostScenarios
{
    private static readonly ReplicaSigner Signer = new(default, new(0), SignedReplicas.KeyOf(1));

    /// <summary>Two activations claim the machine while two peers send. Each input is echoed once, in order.</summary>
    public static string TakeOver()
    {
        var world = new World();
        var host = new EchoHost(world);
        var takenOver = 0;
        Start(() => host.Receive(origin: 0, 1, 2));
        Start(() => host.Receive(origin: 1, 3, 4));
        Start(() => host.TakeOver(static _ => { }, () => takenOver++));
        Start(() => host.TakeOver(static _ => { }, () => takenOver++));

        WaitUntil(() => world.Sent.Count >= 4); // a lost wake-up is a deadlock here
        JoinAll();
        host.StopAsync().Wait();
        JoinAll();

        Assert(takenOver == 1, "Both activations believe that they drive the machine.");
        Assert(world.Sent.SequenceEqual(world.Stepped), "The effects did not leave in the order of their steps.");
        Assert(
            world.Sent.OrderBy(static number => number > 2).SequenceEqual([1, 2, 3, 4]),
            "A peer's inputs were lost, repeated or reordered."
        );
        return string.Join(' ', world.Sent);
    }

    /// <summary>Another thread halts the machine, as a leader does with its replica. The host can still stop.</summary>
    public static string Halt()
    {
        var world = new World();
        var host = new EchoHost(world);
        host.TakeOver(static _ => { }, static () => { });
        Start(() => host.Receive(origin: 0, 1));
        Start(() => host.Halt(World.DeliberateFailure));
        Start(() => host.Halt(World.DeliberateFailure));
        JoinAll();

        host.StopAsync().Wait();
        JoinAll();

        Assert(world.Halts == 1, "The halt was not reported exactly once.");
        return $"{world.Stepped.Count} stepped, {world.Sent.Count} sent";
    }

    private sealed class EchoHost : MachineHost
    {
        public EchoHost(World world)
            : base(Signer, new(new ManualTime()), faults: null, world, NullLogger.Instance) =>
            Loop = new EchoLoop(
                world,
                new()
                {
                    Replica = Id,
                    Options = World.Options,
                    Clock = Clock,
                    Journal = world,
                    Verifier = world,
                    Outgoing = world,
                    Faults = null,
                    Observer = this,
                    WakeAt = WakeAt,
                }
            );

        public override RejectCounter Rejects { get; } = new(World.Metrics, replica: 0);

        protected override MachineLoop Loop { get; }

        public void Receive(int origin, params byte[] numbers)
        {
            foreach (var number in numbers)
                Deliver(new(new[] { number }, origin));
        }
    }

    private sealed class EchoLoop(World world, LoopContext context) : MachineLoop(context, [new(8, 8), new(8, 8)])
    {
        protected override int LaneOf(in IncomingEnvelope envelope) => envelope.Origin;

        protected override void Step(Instant now, in Arrival arrival, Outbox outbox)
        {
            if (arrival.Input.Kind != InputKind.Request)
                return;
            world.Stepped.Add(arrival.Input.Request.Envelope.Span[0]);
            outbox.Add(Effect.Persist(JournalRecordKind.Prepared, default, default, default, null));
            outbox.Add(Effect.Relay(new(1), arrival.Input.Request));
        }
    }

    /// <summary>The disk and the network of the machine. An envelope is one byte, its number.</summary>
    private sealed class World : IReplicaJournal, IEnvelopeVerifier, IOutgoingEnvelopes, ILoopObserver
    {
        public static readonly ProtocolOptions Options = new() { Cluster = new(4) };
        public static readonly Node.ReplicaMetrics Metrics = new();
        public static readonly IOException DeliberateFailure = new();

        private int _appended;
        private int _durable;

        public List<int> Stepped { get; } = [];

        public List<int> Sent { get; } = [];

        public int Halts { get; private set; }

        public WireLimits Limits { get; } = new(Options);

        public Action<SequenceNumber> OnStateSaved { get; set; } = static _ => { };

        public void Append(in JournalRecord record) => _appended++;

        public async ValueTask FlushAsync(CancellationToken cancellationToken)
        {
            var appended = _appended;
            await Task.Yield();
            _durable = appended;
        }

        public RejectReason TryVerify(ReadOnlyMemory<byte> envelope, ICollection<Input> inputs)
        {
            inputs.Add(Input.Of(new Request(default, [], envelope)));
            return RejectReason.None;
        }

        public void Relay(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent)
        {
            Sent.Add(envelope.Span[0]);
            Assert(Sent.Count <= _durable, "A message left before its record was durable.");
        }

        public void Send(ReplicaSet to, in Effect effect, string? traceParent) => throw new NotSupportedException();

        public void Answer(ReadOnlySpan<Reply> replies, ReadOnlySpan<ReadReply> reads) =>
            throw new NotSupportedException();

        public void Flush() => Interleave();

        public void OnHalted(Exception reason)
        {
            Assert(reason == DeliberateFailure, "The machine halted: {0}", reason);
            Halts++;
        }
    }
}
