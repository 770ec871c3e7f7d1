using System.Collections.Concurrent;
using System.Diagnostics;
using System.Threading.Channels;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>
/// A node of four correct replicas behind a port. If one of them gets a request, all of them answer it.
/// </summary>
/// <param name="replicas">Authenticates the replies.</param>
/// <param name="access">Which clients are allowed.</param>
/// <param name="only">The only replica of this node, which alone answers; null for all four.</param>
internal sealed class FakeNode(SignedReplicas replicas, ClientAccess? access = null, int? only = null) : IClientGateway
{
    private readonly ConcurrentDictionary<RequestId, long> _executed = new();
    private readonly ConcurrentDictionary<ClientId, Link> _links = new();
    private long _sequence;
    private int _reads;

    public Membership Membership => replicas.Cluster.Membership;

    public EnvelopeVerifier Verifier { get; } =
        new(replicas.Cluster.Membership, replicas.Options, new SignatureVerifier(new()), access);

    /// <summary>The delivered requests, in order.</summary>
    public Channel<(ReplicaId To, Request Request)> Delivered { get; } =
        Channel.CreateUnbounded<(ReplicaId, Request)>();

    /// <summary>Whether the replicas answer.</summary>
    public bool Answers { get; set; } = true;

    /// <summary>Says how long a client must wait after the port has worked for it.</summary>
    public Func<ClientId, TimeSpan> OnCharged { get; set; } = static _ => TimeSpan.Zero;

    public TimeSpan Charge(ReplicaId replica, ClientId client, TimeSpan cost) => OnCharged(client);

    /// <summary>The trace context of each request and read; null if there was none.</summary>
    public ConcurrentQueue<string?> Traces { get; } = new();

    /// <summary>The clients that are registered now.</summary>
    public ICollection<ClientId> Clients => _links.Keys;

    /// <summary>
    /// The messages that the port has verified and decoded, each with the replica that it was verified for.
    /// </summary>
    public ConcurrentQueue<(ReplicaId To, IClientMessage Message)> Opened { get; } = [];

    /// <summary>How many reads were delivered, to all replicas together.</summary>
    public int Reads => _reads;

    public int Executed => _executed.Count;

    public bool Serves(ReplicaId replica) => only is null || replica.Index == only;

    public IClientLink Attach(IReplyReceiver replies) => new Link(this, replies);

    /// <summary>Sends bytes from a replica to a client.</summary>
    public void Send(ClientId client, int from, ReadOnlyMemory<byte> envelope)
    {
        if (_links.TryGetValue(client, out var link))
            link.Replies.Send(new(from), envelope);
    }

    private void Deliver(Link link, ReplicaId to, ReadOnlyMemory<byte> envelope)
    {
        Assert.Equal(RejectReason.None, Verifier.TryVerify(envelope, out var input));
        if (input.Kind == InputKind.Read)
        {
            Interlocked.Increment(ref _reads);
            if (Answers)
                link.Replies.Send(
                    to,
                    replicas.SignRead(to.Index, input.Read.Client, input.Read.Number, SignedReplicas.Results("read"))
                );
            return;
        }

        Assert.True(Delivered.Writer.TryWrite((to, input.Request)));
        if (!Answers)
            return;
        var request = input.Request.Id;

        var place = _executed.GetOrAdd(request, _ => Interlocked.Increment(ref _sequence));
        for (var i = 0; i < replicas.Cluster.Size.Replicas; i++)
        {
            if (only is not null && only != i)
                continue;
            var results = SignedReplicas.Results([.. input.Request.Operations.Select(static _ => "done")]);
            link.Replies.Send(
                new(i),
                replicas.Sign(
                    i,
                    request,
                    ReplyStatus.Executed,
                    results,
                    sequence: place,
                    executed: input.Request.ComputeDigest()
                )
            );
        }
    }

    private sealed class Link(FakeNode node, IReplyReceiver replies) : IClientLink
    {
        public IReplyReceiver Replies => replies;

        public void Register(ClientId client) => node._links[client] = this;

        public void Unregister(ClientId client) => node._links.TryRemove(KeyValuePair.Create(client, this));

        public void Deliver(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace, IClientMessage? opened)
        {
            if (envelope.Span[1] == (byte)MessageKind.SessionKey)
                return; // these replicas have no session keys, so they sign their replies
            if (opened is not null)
                node.Opened.Enqueue((to, opened));
            node.Traces.Enqueue(trace.ToTraceParent());
            node.Deliver(this, to, envelope);
        }
    }
}
