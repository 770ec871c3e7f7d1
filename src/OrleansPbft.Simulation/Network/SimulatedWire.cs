using OrleansPbft.Core;
using OrleansPbft.Cryptography;

namespace OrleansPbft.Simulation.Network;

/// <summary>Converts between messages and the bytes of the real wire format.</summary>
internal abstract class SimulatedWire : IEnvelopeOpener, IDisposable
{
    public abstract ClusterId Cluster { get; }

    public abstract WireLimits Limits { get; }

    /// <summary>True if seals are real, so that damage and forgery are noticed.</summary>
    public abstract bool IsSigned { get; }

    public abstract ClientId ClientOf(int client);

    public abstract byte[] Seal(in Vote vote);

    /// <summary>Seals a message to peers in its sender's name.</summary>
    public abstract byte[] Seal(IPeerMessage message);

    public abstract byte[][] Seal(ReadOnlySpan<Reply> replies);

    public abstract byte[][] Seal(ReadOnlySpan<ReadReply> replies);

    /// <summary>Seals a client's read.</summary>
    public abstract Read SealRead(int client, long number, ReadOnlySpan<ReadOnlyMemory<byte>> operations);

    /// <summary>Seals a client's request. Without operations it opens a session.</summary>
    public abstract Request SealRequest(
        int client,
        SessionId session,
        long number,
        ReadOnlySpan<ReadOnlyMemory<byte>> operations
    );

    /// <summary>Seals a vote in its sender's name, but with the key of <paramref name="forger"/>.</summary>
    public abstract byte[] Forge(ReplicaId forger, in Vote vote);

    /// <summary>The same for a reply.</summary>
    public abstract byte[] Forge(ReplicaId forger, Reply reply);

    public abstract RejectReason TryOpen(ReadOnlyMemory<byte> envelope, out Input input);

    /// <summary>Opens an envelope that reached a client.</summary>
    public virtual RejectReason TryOpenAtClient(int client, ReadOnlyMemory<byte> envelope, ICollection<Input> inputs) =>
        TryOpen(envelope, inputs);

    /// <summary>Makes what a replica needs to seal and open envelopes. Called each time it starts.</summary>
    /// <param name="replica">The replica.</param>
    /// <param name="time">Its clocks.</param>
    /// <param name="sink">Sends its envelopes.</param>
    public abstract WireEnd Boot(ReplicaId replica, TimeProvider time, IEnvelopeSink sink);

    /// <summary>Sets the network for what clients send on their own: announcements of session keys.</summary>
    public virtual void Attach(SimulatedNetwork network) { }

    public byte[] Seal(in Effect effect) => effect.IsVote ? Seal(effect.Vote) : Seal(effect.Message);

    public abstract void Dispose();

    /// <summary>Opens an envelope with a single message.</summary>
    public RejectReason TryOpen(ReadOnlyMemory<byte> envelope, ICollection<Input> inputs)
    {
        var reason = TryOpen(envelope, out var input);
        if (reason == RejectReason.None)
            inputs.Add(input);
        return reason;
    }
}
