using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.EventLoop.Support;

/// <summary>The loop of replica 0, which is the first primary. Its clock stands at noon, and nothing answers it.</summary>
internal sealed class LoopUnderTest : IEnvelopeSink
{
    private static readonly KeyPair[] Keys = [KeyPair.Create(), KeyPair.Create(), KeyPair.Create(), KeyPair.Create()];

    public LoopUnderTest(Func<LoopContext, LoopContext>? configure = null, IReplicatedService? service = null)
    {
        Time.SetWallClock(Make.Noon.ToDateTimeOffset() - Time.GetUtcNow());
        var options = new ProtocolOptions { Cluster = new(4) };
        Context = new()
        {
            Replica = new(0),
            Options = options,
            Clock = new(Time),
            Journal = Journal,
            Verifier = new EnvelopeVerifier(Membership, options, new(new())),
            Outgoing = Sent,
            Observer = Observed,
            Wake = static () => { },
            Faults = new(new(0), this, Time),
        };
        Context = configure?.Invoke(Context) ?? Context;
        Machine = new(Context.Replica, Context.Options, new(Context.Options, new(7), service ?? new KeyValueStore()));
        Loop = new(Machine, Context);
    }

    public static Membership Membership { get; } = new([.. Keys.Select(static key => key.PublicKey)]);

    public ManualTime Time { get; } = new();

    public RecordingLoopObserver Observed { get; } = new();

    public ScriptedJournal Journal { get; } = new();

    public SentMessages Sent { get; } = new();

    public LoopContext Context { get; }

    public Replica Machine { get; }

    public ReplicaLoop Loop { get; }

    public LeaderCall Leader { get; set; } = new AppointedLeader().Order;

    /// <inheritdoc cref="ReplicaLoop.Step"/>
    public bool Step() => Loop.Step(Leader);

    public static ReplicaSigner SignerOf(int replica) => new(Membership.Id, new(replica), Keys[replica]);

    /// <summary>Makes a message that changes nothing.</summary>
    public static IncomingEnvelope HealthOf(int peer) =>
        new(new byte[1], peer, Verified: new HealthMessage(default, default, new(peer)));

    /// <summary>Runs one iteration.</summary>
    public LoopUnderTest Run()
    {
        if (Step())
            Loop.Flush();
        return this;
    }

    /// <summary>Delivers an envelope again and again, until it has to wait. Returns how often it was verified.</summary>
    public int Flood(IncomingEnvelope envelope)
    {
        for (var verified = 0; verified <= 10_000; verified++)
        {
            Loop.Deliver(envelope);
            if (Run().Loop.Inbox.Count > 0)
                return verified;
            Observed.Steps.Clear();
        }

        throw new InvalidOperationException("The peer is never throttled.");
    }

    void IEnvelopeSink.ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) { }

    void IEnvelopeSink.ToClient(ClientId to, ReadOnlyMemory<byte> envelope) { }
}
