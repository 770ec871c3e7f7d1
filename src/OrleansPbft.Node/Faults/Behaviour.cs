using System.Runtime.InteropServices;

namespace OrleansPbft.Node;

/// <summary>Alters the input of a correct replica and the envelopes that it sends, so that the replica appears faulty.</summary>
/// <remarks>
/// <para>The replica's state machines stay correct. This base class alters nothing, and each fault mode overrides the
/// methods that it needs.</para>
/// <para>The same calls and the same seed give the same envelopes. A behaviour uses bounded memory. Not
/// thread-safe.</para>
/// <para>Tests, the simulator and silos share these faults, and the core has no code that a correct replica may not
/// run. A behaviour has only its replica's keys. It works on envelopes where it can, to cover new kinds of message too.
/// Damaged states, clocks and disks exist only in the simulator.</para>
/// </remarks>
internal abstract class Behaviour(BehaviourContext context)
{
    /// <summary>Modes that affect messages at random affect 300 in 1,000.</summary>
    protected const int SomePerMille = 300;

    private readonly List<Reply> _replies = [];

    /// <summary>How often the replica has deviated from correct behaviour.</summary>
    public long Acts { get; private set; }

    /// <summary>How long the host delays each envelope to a peer or client. The host preserves their order.</summary>
    public virtual TimeSpan Delay => TimeSpan.Zero;

    /// <summary>True if the host should stop running the replica, as if its process were suspended.</summary>
    public virtual bool IsPaused => false;

    protected BehaviourContext Context { get; } = context;

    public static Behaviour Of(Fault fault, BehaviourContext context) =>
        fault.Mode switch
        {
            FaultMode.Silent => new Silent(context),
            FaultMode.Stuck => new Stuck(context),
            FaultMode.Wrong => new Wrong(context),
            FaultMode.Lie => new Lie(context),
            FaultMode.Equivocate => new Equivocate(context),
            FaultMode.Slow => new Slow(context),
            FaultMode.Censor => new Censor(context, fault.Client),
            FaultMode.Forge => new Forge(context),
            FaultMode.Replay => new Replay(context),
            FaultMode.Corrupt => new Corrupt(context),
            FaultMode.Drop => new Drop(context, fault.Rate),
            FaultMode.Crash => new Crash(context),
            _ => throw new ArgumentException($"{fault.Mode} is not a fault.", nameof(fault)),
        };

    /// <summary>Called for each envelope from a peer or a client, before it is authenticated.</summary>
    public virtual void OnReceived(ReadOnlyMemory<byte> envelope) { }

    /// <summary>False if the input is hidden from the <see cref="Replica"/> and its <see cref="Leader"/>.</summary>
    public virtual bool Accepts(in Input input) => true;

    /// <summary>Adds the envelopes that the faulty replica sends in place of a correct message.</summary>
    /// <param name="to">The receivers of the correct message.</param>
    public void Send(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
    {
        // A replica never lies to itself.
        if (to.Contains(Context.Self))
            envelopes.Add(new(Context.Self, Context.Signer.Sign(effect)));
        var others = to.Without(Context.Self);
        if (others.Count > 0)
            Distort(others, effect, envelopes);
    }

    /// <summary>Adds the envelopes that the faulty replica sends when it should relay another party's envelope.</summary>
    public virtual void Relay(ReplicaId to, ReadOnlyMemory<byte> envelope, ICollection<PeerEnvelope> envelopes) =>
        Post(to, envelope, envelopes);

    /// <summary>
    /// Adds the envelopes that the faulty replica sends in place of correct replies. They are authenticated together.
    /// </summary>
    public void Reply(ReadOnlySpan<Reply> replies, ICollection<ClientEnvelope> envelopes)
    {
        _replies.Clear();
        foreach (var reply in replies)
        {
            if (Distort(reply) is { } distorted)
                _replies.Add(distorted);
        }

        if (_replies.Count == 0)
            return;
        var sent = CollectionsMarshal.AsSpan(_replies);
        var signedReplies = Context.Signer.Sign(sent);
        for (var i = 0; i < signedReplies.Length; i++)
        {
            if (OnLeaving(signedReplies[i]) is { } leaving)
                envelopes.Add(new(sent[i].Request.Client, leaving));
        }

        AddReplies(sent, envelopes);
    }

    /// <summary>Adds the envelopes that the faulty replica sends in place of correct replies to reads.</summary>
    public void Reply(ReadOnlySpan<ReadReply> replies, ICollection<ClientEnvelope> envelopes)
    {
        var sent = new List<ReadReply>(replies.Length);
        foreach (var reply in replies)
        {
            if (Distort(reply) is { } distorted)
                sent.Add(distorted);
        }

        if (sent.Count == 0)
            return;
        var signedReplies = Context.Signer.Sign(CollectionsMarshal.AsSpan(sent));
        for (var i = 0; i < signedReplies.Length; i++)
        {
            if (OnLeaving(signedReplies[i]) is { } leaving)
                envelopes.Add(new(sent[i].Client, leaving));
        }
    }

    /// <summary>Adds the envelopes that go to other replicas instead of a message.</summary>
    protected virtual void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
    {
        var honest = Context.Signer.Sign(effect);
        foreach (var peer in to)
            Post(peer, honest, envelopes);
    }

    /// <summary>What a client receives instead of a reply; null for nothing.</summary>
    protected virtual Reply? Distort(Reply reply) => reply;

    /// <summary>What a client receives instead of a reply to a read; null for nothing.</summary>
    protected virtual ReadReply? Distort(ReadReply reply) => reply;

    /// <summary>Adds envelopes that clients receive in addition to the replies that were just sent.</summary>
    protected virtual void AddReplies(ReadOnlySpan<Reply> sent, ICollection<ClientEnvelope> envelopes) { }

    /// <summary>
    /// Called last for every envelope to a peer or client. Returns the envelope, a replacement, or null to drop the
    /// envelope.
    /// </summary>
    protected virtual ReadOnlyMemory<byte>? OnLeaving(ReadOnlyMemory<byte> envelope) => envelope;

    /// <summary>Sends an envelope, unless <see cref="OnLeaving"/> loses it.</summary>
    protected void Post(ReplicaId to, ReadOnlyMemory<byte> envelope, ICollection<PeerEnvelope> envelopes)
    {
        if (OnLeaving(envelope) is { } leaving)
            envelopes.Add(new(to, leaving));
    }

    /// <summary>The position of a peer among the others, counted from this replica: 1 to n - 1.</summary>
    protected int DistanceTo(ReplicaId peer) =>
        (peer.Index - Context.Self.Index + Context.Cluster.Replicas) % Context.Cluster.Replicas;

    /// <summary>Counts an action that no correct replica takes.</summary>
    protected void Act()
    {
        Acts++;
        Context.OnActed?.Invoke();
    }
}
