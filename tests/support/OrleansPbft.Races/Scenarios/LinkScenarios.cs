using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Reflection;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.Races;

/// <summary>
/// Races in <see cref="ClientPortConnection"/>, between its two loops, its timers and its entry in the connection
/// limiter.
/// </summary>
internal static class LinkScenarios
{
    private const int LargeBytes = 64 << 10;

    private static readonly ClientPortOptions Options = new() { KeepAliveInterval = Timeout.InfiniteTimeSpan };
    private static readonly SignedReplicas Replicas = new();
    private static readonly ServiceProvider Services = new ServiceCollection().AddMetrics().BuildServiceProvider();
    private static readonly ClientPortMetrics Metrics = new(new Meter(nameof(LinkScenarios)));
    private static readonly EnvelopeVerifier Verifier = new(Replicas.Cluster.Membership, Replicas.Options, new(new()));
    private static readonly Request Request = new ClientSigner(
        Replicas.Cluster.Membership.Id,
        SignedReplicas.KeyOf(101),
        Verifier.Limits
    ).SignRequest(new(1), 1, [new byte[1]]);

    /// <summary>
    /// Two replicas reply while a request arrives, and two threads close the connection. Earlier replies must be sent,
    /// and the client must be told the same cause that the port records.
    /// </summary>
    public static string Close()
    {
        using var port = new Port(RequestMessage());
        var (replied, beforeClose) = (new List<int>(), (int[]?)null);
        void ReplyAndClose(byte number, CloseCause cause)
        {
            port.Connection.Send(new(number), new[] { number });
            replied.Add(number);
            beforeClose ??= [.. replied];
            port.Connection.BeginClose(cause);
        }

        Start(() => ReplyAndClose(1, CloseCause.Shutdown));
        Start(() => ReplyAndClose(2, CloseCause.EpochEnded));
        var cause = port.Serve();
        JoinAll();

        var socket = port.Socket;
        Assert(!beforeClose!.Except(socket.Replies).Any(), "A reply from before the close was lost.");
        Assert(socket.Replies.Distinct().Count() == socket.Replies.Count, "A reply was sent twice.");
        Assert(socket.CloseStatusDescription == cause.Reason(), "The client was told another cause.");
        return $"{cause} after {string.Join(' ', socket.Replies)}";
    }

    /// <summary>The client is lost while the port stops and time-outs expire. The connection ends cleanly.</summary>
    public static string Abort()
    {
        using var port = new Port(RequestMessage());
        Start(() => port.Connection.Send(new(1), new byte[] { 1 }));
        Start(port.Socket.Abort);
        Start(() => port.Connection.BeginClose(CloseCause.Shutdown));
        Start(() => port.Time.Advance(Options.FirstRequestTimeout));
        var cause = port.Serve();
        JoinAll();
        return $"{cause}";
    }

    /// <summary>
    /// The reader's buffer grows while large replies wait and the timer fires. Once the replies are sent and the timer
    /// has fired again, the connection must be charged only for the buffer's memory.
    /// </summary>
    public static string Memory()
    {
        using var port = new Port(new byte[20 << 10], isFinished: false);
        Start(() => port.Connection.Send(new(1), new byte[LargeBytes]));
        Start(() => port.Time.Advance(Options.MessageTimeout / 2));
        var serving = Task.Run(port.Serve);
        JoinAll();
        WaitUntil(() => port.Socket is { Replies.Count: 1, IsReceiving: true });
        WaitUntil(() => !IsSending(port.Connection)); // a message counts until the pump has seen its send complete
        var before = port.Place.Bytes;

        port.Time.Advance(Options.MessageTimeout / 2);

        Assert(port.Place.Bytes == 32 << 10, "The place is charged for {0} bytes.", port.Place.Bytes);
        port.Socket.Abort();
        serving.Wait();
        return $"{before}";
    }

    /// <summary>Reads the pump's field directly, because the condition of a wait must not take a lock.</summary>
    private static bool IsSending(ClientPortConnection connection)
    {
        return FieldOf(FieldOf(connection, "_pump"), "_sendingBytes") is not 0;

        static object FieldOf(object owner, string name) =>
            owner.GetType().GetField(name, BindingFlags.Instance | BindingFlags.NonPublic)!.GetValue(owner)!;
    }

    private static byte[] RequestMessage()
    {
        var message = new byte[LinkFrame.BytesOf(Request.Envelope.Length)];
        var writer = new WireWriter(message);
        LinkFrame.Write(ref writer, new(0), Request.Envelope.Span);
        return message;
    }

    /// <summary>A port with one connection, and the node behind it.</summary>
    private sealed class Port : IClientGateway, IClientLink, IDisposable
    {
        private readonly SemaphoreSlim _turns = new(1);
        private readonly HashSet<ClientId> _registered = [];

        public Port(byte[] message, bool isFinished = true)
        {
            new ConnectionLimiter(max: 1, long.MaxValue, Time).TryTake("owner", true, static _ => { }, out var place);
            var context = new DefaultHttpContext { RequestServices = Services };
            context.Features.Set(new ConnectionIdentity { Place = place });
            (Place, Socket) = (place, new(message, isFinished));
            Connection = new(
                Socket,
                Caller.Of(context),
                this,
                Options,
                new(1, 1, Time.TimestampFrequency),
                _turns,
                Metrics,
                Time
            );
        }

        public ManualTime Time { get; } = new();

        public ScriptedSocket Socket { get; }

        public ConnectionLimiter.Place Place { get; }

        public ClientPortConnection Connection { get; }

        public Membership Membership => Replicas.Cluster.Membership;

        EnvelopeVerifier IClientGateway.Verifier => Verifier;

        /// <summary>Does what <see cref="ClientPort"/> does with a connection.</summary>
        public CloseCause Serve()
        {
            var cause = Connection.RunAsync().GetAwaiter().GetResult();
            Connection.Dispose();
            Assert(_registered.Count == 0, "A client is still registered.");
            Assert(_turns.CurrentCount == 1, "The turn was not given back.");
            return cause;
        }

        public bool Serves(ReplicaId replica) => true;

        public IClientLink Attach(IReplyReceiver replies) => this;

        public void Register(ClientId client) => _registered.Add(client);

        public void Unregister(ClientId client) => _registered.Remove(client);

        public void Deliver(
            ReplicaId to,
            ReadOnlyMemory<byte> envelope,
            ActivityContext trace,
            IClientMessage? opened
        ) => Assert(envelope.Span.SequenceEqual(Request.Envelope.Span), "The request was changed.");

        public void Dispose() => _turns.Dispose();
    }
}
