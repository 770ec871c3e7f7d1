using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Simulator.Network;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>Authenticates the messages of a faulty replica on a simulated wire.</summary>
internal sealed class WireSigner(SimulatedWire wire, ReplicaId self) : IFaultSigner
{
    public byte[] Sign(in Effect effect) => wire.Sign(effect);

    public byte[] Sign(in Vote vote) => wire.Sign(vote);

    public byte[] Sign(IPeerMessage message) => wire.Sign(message);

    public byte[][] Sign(ReadOnlySpan<Reply> replies) => wire.Sign(replies);

    public byte[][] Sign(ReadOnlySpan<ReadReply> replies) => wire.Sign(replies);

    public byte[] Forge(in Vote vote) => wire.Forge(self, vote);

    public byte[] Forge(Reply reply) => wire.Forge(self, reply);
}
