using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;
using System.Threading.Channels;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>An envelope that a client sent.</summary>
internal sealed record Sent(
    RequestId Request,
    ReplicaSet To,
    ReadOnlyMemory<byte> Envelope,
    bool IsRead = false,
    ActivityContext Trace = default
)
{
    /// <summary>The operations of a request, as texts.</summary>
    public string[] Operations { get; init; } = [];
}

/// <summary>
/// A network in memory. The test sees what is sent, and decides what arrives and when there is a connection.
/// </summary>
internal sealed class ScriptedTransport(WireLimits limits) : IClientTransport
{
    private readonly Channel<Sent> _sent = Channel.CreateUnbounded<Sent>();
    private readonly ConcurrentDictionary<RequestId, Digest> _digests = [];
    private readonly List<IEnvelopeReceiver> _receivers = [];

    public TransportState State { get; set; } = TransportState.Connected;

    public string? Problem { get; set; }

    /// <summary>Sees every request on the sender's thread. The replies that it returns are delivered at once.</summary>
    public Func<Sent, IEnumerable<byte[]>>? Answer { get; set; }

    public bool Send(ReplicaSet to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
    {
        if (State != TransportState.Connected)
            return false;
        Assert.Equal(RejectReason.None, EnvelopeFrame.TryRead(envelope, limits, out var frame));
        if (frame.Kind == MessageKind.SessionKey)
            return true; // session keys are ignored, so these replicas sign their replies
        var sent = (frame.Kind == MessageKind.Read ? ReadOf(frame, to) : RequestOf(frame, to)) with
        {
            Trace = trace,
        };
        if (Answer is null)
            Assert.True(_sent.Writer.TryWrite(sent));
        else
            foreach (var reply in Answer(sent))
                Deliver(reply);
        return true;
    }

    private Sent RequestOf(in EnvelopeFrame frame, ReplicaSet to)
    {
        Assert.Equal(
            RejectReason.None,
            MessageEncoding.TryReadRequest(frame, limits, ClientId.Of(frame.ClientKey.Span), out var request)
        );
        _digests[request!.Id] = request.ComputeDigest();
        return new(request.Id, to, frame.Envelope)
        {
            Operations = [.. request.Operations.Select(static operation => Encoding.UTF8.GetString(operation.Span))],
        };
    }

    private Sent ReadOf(in EnvelopeFrame frame, ReplicaSet to)
    {
        Assert.Equal(
            RejectReason.None,
            MessageEncoding.TryReadRead(frame, limits, ClientId.Of(frame.ClientKey.Span), out var read)
        );
        return new(new(read!.Client, SessionId.None, read.Number), to, frame.Envelope, IsRead: true)
        {
            Operations = [.. read.Operations.Select(static operation => Encoding.UTF8.GetString(operation.Span))],
        };
    }

    public IDisposable Attach(ClientId client, IEnvelopeReceiver receiver)
    {
        _receivers.Add(receiver);
        return new Attachment(() => _receivers.Remove(receiver));
    }

    public void Deliver(params ReadOnlySpan<byte[]> envelopes)
    {
        foreach (var envelope in envelopes)
        {
            foreach (var receiver in _receivers.ToArray())
                receiver.OnEnvelope(envelope);
        }
    }

    /// <summary>Opens the connection to some replicas, or to all.</summary>
    public void Connect(ReplicaSet? replicas = null)
    {
        State = TransportState.Connected;
        foreach (var receiver in _receivers.ToArray())
            receiver.OnConnected(replicas ?? ReplicaSet.FirstN(limits.Replicas));
    }

    public void Lose(int replica)
    {
        foreach (var receiver in _receivers.ToArray())
            receiver.OnLost(ReplicaSet.Empty.With(new(replica)));
    }

    public void SayNotListed()
    {
        foreach (var receiver in _receivers.ToArray())
            receiver.OnNotListed();
    }

    public void Close(string problem)
    {
        (State, Problem) = (TransportState.Closed, problem);
        foreach (var receiver in _receivers.ToArray())
            receiver.OnClosed();
    }

    /// <summary>The next envelope that was sent, in order.</summary>
    public Task<Sent> NextAsync() => _sent.Reader.ReadAsync(TestContext.Current.CancellationToken).InTime();

    /// <summary>Whether another envelope was sent.</summary>
    public bool TryNext(out Sent? sent) => _sent.Reader.TryRead(out sent);

    /// <summary>The digest of a request that was sent; zero for any other.</summary>
    public Digest DigestOf(RequestId request) => _digests.GetValueOrDefault(request);

    public int Receivers => _receivers.Count;

    private sealed class Attachment(Action detach) : IDisposable
    {
        public void Dispose() => detach();
    }
}
