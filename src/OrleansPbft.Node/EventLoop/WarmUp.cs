using System.Buffers;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Storage;

namespace OrleansPbft.Node;

/// <summary>
/// Plays a view change among four replicas that exist only for that, so that its code is compiled before a client waits
/// for it (ADR 0031).
/// </summary>
/// <remarks>
/// It runs on the calling thread, with keys of its own. Nothing leaves the process, and nothing is kept. Only the
/// metrics of signatures count it.
/// </remarks>
internal sealed class WarmUp : ILoopObserver
{
    private readonly ProtocolOptions _options = new() { Cluster = new(4), MaxBatchDelay = TimeSpan.Zero };
    private readonly Queue<IThreadPoolWorkItem> _work = [];
    private readonly List<Member> _members = [];

    private WarmUp() { }

    /// <summary>Has a request executed, the primary resign, and another request executed in the next view.</summary>
    /// <returns>Where the replicas stand afterwards.</returns>
    /// <exception cref="InvalidOperationException">
    /// A replica halted. The real one would fail in the same way.
    /// </exception>
    public static ReplicaSnapshot[] Run()
    {
        KeyPair[] keys = [KeyPair.Create(), KeyPair.Create(), KeyPair.Create(), KeyPair.Create()];
        using var client = KeyPair.Create();
        try
        {
            return new WarmUp().Play(keys, client);
        }
        finally
        {
            foreach (var key in keys)
                key.Dispose();
        }
    }

    void ILoopObserver.OnHalted(Exception reason) =>
        throw new InvalidOperationException("A replica halted in the rehearsal of a view change.", reason);

    private ReplicaSnapshot[] Play(KeyPair[] keys, KeyPair clientKey)
    {
        var membership = new Membership([.. keys.Select(static key => key.PublicKey)]);
        var verifier = new EnvelopeVerifier(membership, _options, new(new SignatureCache()));
        var clock = new HostClock(TimeProvider.System);
        foreach (var id in _options.Cluster.All)
            _members.Add(new(this, new(membership.Id, id, keys[id.Index]), verifier, clock));

        var client = new ClientSigner(membership.Id, clientKey, verifier.Limits);
        var session = new SessionIdSource(_options.MaxSessionLifetime).Next(clock.WallNow, random: 1);
        Ask(client.SignRequest(session, 1, [new byte[1]]));
        _members[0].Loop.Resign();
        Ask(client.SignRequest(session, 2, [new byte[1]]));
        return [.. _members.Select(static member => member.Machine.Snapshot())];
    }

    /// <summary>Gives a request to all replicas, and runs them until nothing is left to do.</summary>
    private void Ask(Request request)
    {
        foreach (var member in _members)
            member.Loop.Deliver(new(request.Envelope, IncomingEnvelope.FromClients));
        while (_work.TryDequeue(out var work))
            work.Execute();
    }

    /// <summary>A replica and its leader, with everything that they need from a host.</summary>
    private sealed class Member : IEnvelopeSink, ILeaderLink, IStateMachine, IThreadPoolWorkItem
    {
        private readonly WarmUp _stage;
        private readonly LeaderLoop _leader;

        public Member(WarmUp stage, ReplicaSigner signer, EnvelopeVerifier verifier, HostClock clock)
        {
            _stage = stage;
            var context = new LoopContext
            {
                Replica = signer.Replica,
                Options = stage._options,
                Clock = clock,
                Journal = new NullJournal(),
                Verifier = verifier,
                Outgoing = new OutgoingEnvelopes(signer, stage._options.Cluster, sessions: null, this),
                Faults = null,
                Observer = stage,
                WakeAt = static _ => { }, // nothing is lost here, so no timer is needed
                Run = stage._work.Enqueue,
                OnPosted = () => stage._work.Enqueue(this),
            };
            Machine = new(signer.Replica, stage._options, new(stage._options, signer.Cluster, this));
            _leader = new(new(signer.Replica, stage._options), context);
            Loop = new(Machine, context, sessions: null, this);
        }

        public Replica Machine { get; }

        public ReplicaLoop Loop { get; }

        public string Name => "WarmUp/1";

        public StateTree State { get; } = new();

        public void Execute()
        {
            Drive(Loop);
            Drive(_leader);
        }

        public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent) =>
            _stage._members[to.Index].Loop.Deliver(new(envelope, Loop.Id.Index));

        public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope) { }

        public void Order(Request request, string? traceParent) =>
            _leader.Deliver(new(request.Envelope, Loop.Id.Index, Verified: request));

        public void Inform(LeaderUpdate update) => _leader.Update(update);

        public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result) =>
            result.Write(operation);

        public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) => result.Write(operation);

        public bool Restore(StateTree state) => false;

        private static void Drive(MachineLoop loop)
        {
            for (var wait = loop.Advance(); wait is WaitReason.Flush or WaitReason.Turn; wait = loop.Advance())
            {
                if (wait != WaitReason.Flush)
                    continue;
                var flush = loop.FlushAsync(CancellationToken.None);
                if (!flush.IsCompletedSuccessfully)
                    throw new InvalidOperationException("Without a journal, a flush has nothing to wait for.");
            }
        }
    }
}
