using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Server;

namespace OrleansPbft.Attacks;

/// <summary>Sends the messages of a <see cref="PeerAttack"/> with a running replica's keys, over that replica's links.</summary>
internal sealed class FaultyPeer : IDisposable
{
    /// <summary>A link with a longer queue gets nothing more. The peer does not read it, so that would only cost the sender.</summary>
    private const int MaxQueuedBytes = 256 << 10;

    private readonly IServiceProvider _services;
    private readonly PeerSink _links;
    private readonly Thread _thread;
    private volatile bool _isStopped;

    public FaultyPeer(ReplicaHost host, IServiceProvider services, PeerAttack attack)
    {
        Host = host;
        _services = services;
        _links = new(Id, services.GetRequiredService<IPeers>());
        Signer = Cluster.SignerOf(Id);
        Outgoing = new(Signer, Cluster.Options.Cluster, host.Wire.Sessions, _links);
        var send = attack.Prepare(this);
        _thread = new(() => Repeat(send)) { IsBackground = true };
        _thread.Start();
    }

    public ReplicaHost Host { get; }

    public ReplicaId Id => Host.Id;

    public EpochContext Cluster => _services.GetRequiredService<CurrentEpoch>().Cluster;

    public ReplicaSigner Signer { get; }

    public OutgoingEnvelopes Outgoing { get; }

    /// <summary>The peers whose links have room now.</summary>
    public ReplicaSet Targets { get; private set; }

    public View View => new(Host.Gauges.View);

    public SequenceNumber LastExecuted => new(Host.Gauges.LastExecuted);

    public SequenceNumber Stable => new(Host.Gauges.StableCheckpoint);

    /// <summary>The listed client that every member has.</summary>
    public ClientSigner CreateClient()
    {
        var folder = Environment.GetCommandLineArgs()[^1];
        return new(
            Cluster.Membership.Id,
            KeyFile.Load(Path.Combine(folder, ConfigFolder.ClientKey)),
            new(Cluster.Options)
        );
    }

    /// <summary>Sends a message as a correct replica would: in a PACK under a MAC if its kind allows that, and else signed.</summary>
    public void Send(IPeerMessage message, int copies = 1)
    {
        for (var i = 0; i < copies; i++)
            Outgoing.Send(Targets, message);
    }

    public void Send(ReadOnlyMemory<byte> envelope)
    {
        foreach (var peer in Targets)
            _links.ToReplica(peer, envelope, trace: default);
    }

    public void Dispose()
    {
        _isStopped = true;
        _thread.Join();
    }

    private void Repeat(Action send)
    {
        // The sleep keeps this thread from spinning while all links are full, which would take a core from the silos.
        for (var links = _services.GetRequiredService<ReplicaLinks>(); !_isStopped; Thread.Sleep(1))
        {
            Targets = links
                .GetStatus()
                .Where(static link => link is { IsOpen: true, QueuedBytes: < MaxQueuedBytes })
                .Aggregate(ReplicaSet.Empty, static (targets, link) => targets.With(new(link.Peer)));
            if (Targets.Count > 0)
                send();
            Outgoing.Flush();
        }
    }
}
