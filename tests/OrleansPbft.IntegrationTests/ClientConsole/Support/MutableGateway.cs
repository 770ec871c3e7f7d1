using OrleansPbft.Security;
using OrleansPbft.Server;

namespace OrleansPbft.ClientConsole.Tests.Support;

/// <summary>A gateway that can drop all replies.</summary>
internal sealed class MutableGateway(IClientGateway gateway) : IClientGateway
{
    private volatile bool _isMute;

    /// <summary>Whether it drops all replies to clients.</summary>
    public bool IsMute
    {
        get => _isMute;
        set => _isMute = value;
    }

    public Membership Membership => gateway.Membership;

    public EnvelopeVerifier Verifier => gateway.Verifier;

    public bool Serves(ReplicaId replica) => gateway.Serves(replica);

    public IClientLink Attach(IReplyReceiver replies) => gateway.Attach(new Receiver(this, replies));

    private sealed class Receiver(MutableGateway gateway, IReplyReceiver replies) : IReplyReceiver
    {
        public void Send(ReplicaId from, ReadOnlyMemory<byte> envelope)
        {
            if (!gateway.IsMute)
                replies.Send(from, envelope);
        }
    }
}
