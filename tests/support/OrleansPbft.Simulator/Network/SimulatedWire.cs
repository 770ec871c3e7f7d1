using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;

namespace OrleansPbft.Simulator.Network;

/// <summary>Converts between messages and the bytes of the real wire format.</summary>
internal abstract class SimulatedWire : IEnvelopeVerifier, IDisposable
{
    public abstract ClusterId Cluster { get; }

    public abstract WireLimits Limits { get; }

    public abstract ClientId ClientOf(int client);

    public abstract byte[] Sign(in Vote vote);

    /// <summary>Authenticates a message to peers in its sender's name.</summary>
    public abstract byte[] Sign(IPeerMessage message);

    public abstract byte[][] Sign(ReadOnlySpan<Reply> replies);

    public abstract byte[][] Sign(ReadOnlySpan<ReadReply> replies);

    /// <summary>Authenticates a client's read.</summary>
    public abstract Read SignRead(int client, long number, ReadOnlySpan<ReadOnlyMemory<byte>> operations);

    /// <summary>Authenticates a client's request.</summary>
    public abstract Request SignRequest(
        int client,
        SessionId session,
        long number,
        ReadOnlySpan<ReadOnlyMemory<byte>> operations
    );

    /// <summary>Authenticates a vote in its sender's name, but with the key of <paramref name="forger"/>.</summary>
    public abstract byte[] Forge(ReplicaId forger, in Vote vote);

    /// <summary>Authenticates a reply in its sender's name, but with the key of <paramref name="forger"/>.</summary>
    public abstract byte[] Forge(ReplicaId forger, Reply reply);

    public abstract RejectReason TryVerify(ReadOnlyMemory<byte> envelope, out Input input);

    /// <summary>Verifies an envelope that reached a client.</summary>
    public virtual RejectReason TryVerifyAtClient(
        int client,
        ReadOnlyMemory<byte> envelope,
        ICollection<Input> inputs
    ) => TryVerify(envelope, inputs);

    /// <summary>Makes what a replica needs to authenticate and verify envelopes. Called each time it starts.</summary>
    /// <param name="replica">The replica.</param>
    /// <param name="time">Its clocks.</param>
    /// <param name="sink">Sends its envelopes.</param>
    public abstract ReplicaWire Boot(ReplicaId replica, TimeProvider time, IEnvelopeSink sink);

    /// <summary>Sets the network for what clients send on their own: announcements of session keys.</summary>
    public virtual void Attach(SimulatedNetwork network) { }

    public byte[] Sign(in Effect effect) => effect.IsVote ? Sign(effect.Vote) : Sign(effect.Message);

    public abstract void Dispose();

    /// <summary>Verifies an envelope with a single message.</summary>
    public RejectReason TryVerify(ReadOnlyMemory<byte> envelope, ICollection<Input> inputs)
    {
        var reason = TryVerify(envelope, out var input);
        if (reason == RejectReason.None)
            inputs.Add(input);
        return reason;
    }
}
