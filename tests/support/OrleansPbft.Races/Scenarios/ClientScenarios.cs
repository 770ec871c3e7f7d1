using System.Diagnostics;
using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Races;

/// <summary>
/// <see cref="RequestDispatcher"/> inside a <see cref="PbftClient"/>. In each scenario every call ends, gets its own
/// result, and is executed at most once. A call that is told that it was not executed is never sent.
/// </summary>
internal static class ClientScenarios
{
    private static readonly TimeSpan Soon = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Never = Timeout.InfiniteTimeSpan;
    private static readonly ClusterFile Founded = TestMembers.Found();
    private static readonly SignedReplicas[] Epochs = [new(Founded.Current), new(Founded.After(epochs: 1).Current)];
    private static readonly KeyPair Key = SignedReplicas.KeyOf(101);
    private static readonly SignatureVerifier Verifier = new(new());

    /// <summary>While the connection is made, calls time out or are cancelled. Another still gets its result.</summary>
    public static string GiveUp()
    {
        var world = new World(TransportState.Disconnected);
        using var cancellation = new CancellationTokenSource();
        world.Call("a", Soon);
        world.Call("b", Never, cancellation.Token);
        JoinAll(); // the window is full now, so the next calls share a request
        Start(() => world.Call("c", Never));
        Start(() => world.Call("d", Soon));
        Start(cancellation.Cancel);
        Start(() => world.Time.Advance(Soon));
        Start(world.Connect);

        var outcomes = world.End();

        Assert(outcomes["c"] == "result", "A call that nobody gave up has failed.");
        return string.Join(' ', outcomes);
    }

    /// <summary>
    /// The epoch changes while two calls are in progress. The old epoch's replicas are silent, and no retransmission
    /// timer fires.
    /// </summary>
    public static string ChangeEpoch()
    {
        var world = new World(TransportState.Connected, firstAnswering: 1);
        Start(() => world.Call("a", Never));
        Start(() => world.Call("b", Never));
        Start(() => world.Follower.Enter(Epochs[1].Cluster));

        var outcomes = world.End();

        Assert(outcomes.Values.All(static outcome => outcome == "result"), "A call has failed.");
        return $"{world.Sends} sends";
    }

    /// <summary>The client is disposed of while two calls are in progress.</summary>
    public static string Dispose()
    {
        var world = new World(TransportState.Connected);
        Start(() => world.Call("a", Never));
        Start(() => world.Call("b", Never));
        Start(() => world.Client.DisposeAsync().AsTask().Wait());
        return string.Join(' ', world.End());
    }

    /// <summary>A client, and a cluster that answers each operation with its text.</summary>
    private sealed class World
    {
        private readonly SortedDictionary<string, Task<OperationAnswer>> _calls = [];
        private readonly Dictionary<string, RequestId> _sent = [];
        private readonly int _firstAnswering;

        public World(TransportState state, int firstAnswering = 0)
        {
            _firstAnswering = firstAnswering;
            Follower = new(
                Epochs[0].Cluster,
                (_, cluster) => new Transport(this, Epochs[cluster.Epoch]) { State = state },
                Verifier,
                Time
            );
            Client = new(Follower, Key, options: null, Time);
        }

        public ManualTime Time { get; } = new();

        public EpochFollower Follower { get; }

        public PbftClient Client { get; }

        public int Sends { get; private set; }

        public void Call(string operation, TimeSpan timeout, CancellationToken cancellationToken = default) =>
            _calls.Add(operation, Client.SubmitAsync(Encoding.UTF8.GetBytes(operation), timeout, cancellationToken));

        public void Connect() => ((Transport)Follower.Current.Transport).Connect();

        /// <summary>Waits for all calls, and says how each has ended.</summary>
        public Dictionary<string, string> End()
        {
            JoinAll();
            WaitUntil(() => _calls.Values.All(static call => call.IsCompleted));
            JoinAll();
            Assert(!Client.IsWaiting, "All calls have ended, but the client still waits.");
            return _calls.ToDictionary(static call => call.Key, call => OutcomeOf(call.Key, call.Value));
        }

        public void OnSent(Request request, SignedReplicas epoch, IEnvelopeReceiver client)
        {
            Sends++;
            // Each operation is one letter, preceded by the index of its service.
            string[] operations = [.. request.Operations.Select(static encoded => $"{(char)encoded.Span[^1]}")];
            foreach (var operation in operations)
                Assert(
                    _sent.TryAdd(operation, request.Id) || _sent[operation] == request.Id,
                    "A call is in two requests."
                );
            if (epoch.Cluster.Epoch < _firstAnswering)
                return;
            var (results, digest) = (SignedReplicas.Results(operations), request.ComputeDigest());
            foreach (var replica in (int[])[0, 1])
                Start(() =>
                    client.OnEnvelope(epoch.Sign(replica, request.Id, ReplyStatus.Executed, results, executed: digest))
                );
        }

        private string OutcomeOf(string operation, Task<OperationAnswer> call)
        {
            switch (call.Exception?.InnerException)
            {
                case null when call.IsCanceled:
                    return "cancelled";
                case PbftException { MayHaveExecuted: true }:
                    return "unknown";
                case PbftException or ObjectDisposedException:
                    Assert(!_sent.ContainsKey(operation), "A call was sent, but was told that it was not executed.");
                    return "not executed";
                default:
                    Assert(
                        Encoding.UTF8.GetString(call.Result.Result.Data.Span) == operation,
                        "A call got another's result."
                    );
                    return "result";
            }
        }
    }

    private sealed class Transport(World world, SignedReplicas epoch) : IClientTransport, IDisposable
    {
        private readonly WireLimits _limits = new(epoch.Options);
        private IEnvelopeReceiver _client = null!;

        public TransportState State { get; set; }

        public string? Problem => null;

        public IDisposable Attach(ClientId client, IEnvelopeReceiver receiver)
        {
            _client = receiver;
            return this;
        }

        public void Connect()
        {
            State = TransportState.Connected;
            _client.OnConnected(epoch.Options.Cluster.All);
        }

        public bool Send(ReplicaSet to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
        {
            Interleave();
            if (State != TransportState.Connected)
                return false;
            EnvelopeFrame.TryRead(envelope, _limits, out var frame);
            if (frame.Kind == MessageKind.SessionKey)
                return true; // these replicas sign their replies
            MessageEncoding.TryReadRequest(frame, _limits, Key.PublicKey.ClientId, out var request);
            Assert(frame.Cluster == epoch.Cluster.Membership.Id, "A request was signed for another epoch.");
            world.OnSent(request!, epoch, _client);
            return true;
        }

        public void Dispose() => State = TransportState.Disconnected;
    }
}
