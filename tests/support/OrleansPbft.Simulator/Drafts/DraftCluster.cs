using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Network;

namespace OrleansPbft.Simulator.Drafts;

/// <summary>
/// A cluster with the default time-outs and a timely network, for promises about how long drafts may take. Its first
/// service is the key-value store, and its second service needs endorsements.
/// </summary>
internal sealed class DraftCluster : Observer, IDisposable
{
    /// <summary>How many correct clients there are. One further client belongs to the attacker.</summary>
    public const int Clients = 8;

    private const int MaxInFlight = 4;

    private readonly SimulatedCluster _cluster;
    private readonly SimulatedClient[] _clients;
    private readonly Dictionary<(int Client, bool IsRead), Queue<Action<ExecutionStatus>>> _onAnswered = [];
    private readonly ReadOnlyMemory<byte> _call;
    private int _sessions; // of the attacker's client

    /// <param name="seed">Consecutive seeds have 4, 5, 6 and 7 replicas.</param>
    /// <param name="call">Any deterministic operation of the service, with the service's address.</param>
    /// <param name="areDraftsLarge">True to ask only f + 1 replicas first, even for a single call.</param>
    /// <param name="delay">How long every message takes; null for a local network.</param>
    public DraftCluster(
        ulong seed,
        Func<IEndorsedService> service,
        ReadOnlyMemory<byte> call,
        bool areDraftsLarge = false,
        TimeSpan? delay = null
    )
    {
        _call = call;
        Random = new(seed);
        Options = new() { Cluster = new(4 + (int)(seed % 4)) };
        if (areDraftsLarge)
            Options = Options with { LargeDraftCalls = 1 };
        var report = new SimulationReport();
        _cluster = new(
            Options,
            Time,
            new PlainWire(Options),
            delay is { } each
                ? new EvenLinks(each)
                : new RandomLinks(Random.Fork(), NetworkConditions.Good, Size.Replicas + Clients + 1, report),
            Clients + 1,
            this,
            report,
            static _ => new KeyValueStore(),
            static _ => new(),
            endorsedService: replica =>
                (service(), new TimedServiceThread(Time, client => TimingOf(replica.Index, NumberOf(client))))
        );
        var session = new ClientSessionOptions { Cluster = Size, Window = Options.SessionWindow };
        _clients =
        [
            .. Enumerable
                .Range(0, Clients)
                .Select(number => new SimulatedClient(
                    _cluster,
                    number,
                    session,
                    delay is null ? MaxInFlight : session.Window
                )),
        ];
        _cluster.Start();
    }

    public Prng Random { get; }

    public VirtualTime Time { get; } = new();

    public ProtocolOptions Options { get; }

    public ClusterSize Size => Options.Cluster;

    public SimulatedWire Wire => _cluster.Wire;

    public IList<SimulatedReplica> Replicas => _cluster.Replicas;

    /// <summary>Decides how a call goes, by the numbers of the replica and the client.</summary>
    public Func<int, int, CallTiming> TimingOf { get; set; } = static (_, _) => default;

    /// <summary>The executed batches in order, each with the time at which the first replica executed it.</summary>
    public List<(Batch Batch, Instant At)> Executed { get; } = [];

    /// <summary>The causes for which replicas have suspected their views.</summary>
    public HashSet<SuspicionCause> Suspicions { get; } = [];

    /// <summary>When a replica last sent its peers anything but the periodic STATUS and HEALTH.</summary>
    public Instant LastActivity { get; private set; }

    /// <summary>The latest view of any replica.</summary>
    public View View => Replicas.Max(static replica => replica.Machine.View);

    public static void Require(bool holds, string violation)
    {
        if (!holds)
            throw new SimulationFailedException(violation);
    }

    /// <summary>Has a client make a call.</summary>
    public void Call(int client, Action<ExecutionStatus> onAnswered) =>
        Call(client, [_call], isRead: false, onAnswered);

    /// <summary>Has a client send a request or a read. Its answers reach the callbacks in the order of the calls.</summary>
    public void Call(int client, ReadOnlyMemory<byte>[] operations, bool isRead, Action<ExecutionStatus> onAnswered)
    {
        CallbacksOf(client, isRead).Enqueue(onAnswered);
        if (isRead)
            _clients[client].Read(operations);
        else
            _clients[client].Submit(operations);
    }

    /// <summary>Has the first client make a call, and waits for the answer.</summary>
    public (ExecutionStatus Status, TimeSpan Latency) CallAndWait()
    {
        ExecutionStatus? answer = null;
        var began = Time.Now;
        Call(0, status => answer = status);
        while (answer is null)
            Require(Time.RunNext(began.Plus(TimeSpan.FromMinutes(1))), "Liveness: a call does not end.");
        return (answer.Value, Time.Now.Since(began));
    }

    /// <summary>Has the first client make a call, and waits until the time-outs of all correct replicas run for it.</summary>
    public void CallAllReplicas(Action<ExecutionStatus> onAnswered)
    {
        Call(0, onAnswered);
        while (Replicas.Any(static replica => replica is { Behaviour: null, Machine.Pending: 0 }))
            Require(
                Time.RunNext(Time.Now.Plus(Options.RequestTimeout)),
                "Liveness: a call does not reach the backups."
            );
    }

    /// <summary>Makes a batch with a new request of the attacker's client. By default it needs endorsements.</summary>
    public Batch NewBatch(ReadOnlyMemory<byte>? operation = null)
    {
        var session = SessionId.Create(Time.Now.Plus(TimeSpan.FromMinutes(2)), ++_sessions);
        return BatchEncoding.Encode(Time.Now, [Wire.SignRequest(Clients, session, 1, [operation ?? _call])]);
    }

    /// <summary>Sends a message of a Byzantine replica.</summary>
    public void Send(int to, IPeerMessage message) =>
        _cluster.Network.Send(message.Sender.Index, to, Wire.Sign(message));

    /// <inheritdoc cref="Send"/>
    public void Broadcast(IPeerMessage message)
    {
        foreach (var peer in Size.All.Without(message.Sender))
            Send(peer.Index, message);
    }

    public BehaviourContext ContextOf(int liar) => new(new(liar), Size, new WireSigner(Wire, new(liar)), Random.Fork());

    /// <summary>Has the primary resign, as before a planned restart.</summary>
    public void ChangeView() => Replicas[Size.PrimaryOf(View).Index].Resign();

    public void Pass(TimeSpan duration)
    {
        var end = Time.Now.Plus(duration);
        while (Time.RunNext(end)) { }
    }

    public override void OnEffect(SimulatedReplica replica, in Effect effect)
    {
        if (
            effect is { Kind: EffectKind.Report, Event: { Kind: ProtocolEventKind.Executed } executed }
            && executed.Sequence.Value > Executed.Count
        )
            Executed.Add((executed.Batch!, Time.Now));
        if (effect is { Kind: EffectKind.Report, Event: { Kind: ProtocolEventKind.Suspected } suspected })
            Suspicions.Add(suspected.SuspicionCause);
    }

    public override void OnSent(int from, ReplicaSet to, in Input message)
    {
        if (from < Size.Replicas && message.Kind is not (InputKind.Status or InputKind.Health))
            LastActivity = Time.Now;
    }

    public override void OnAccepted(SimulatedClient client, Request request, AcceptedReply accepted)
    {
        Require(OperationResults.TryRead(accepted.Reply.Results, out var results), "Results: a call was refused.");
        Answer(client.Number, isRead: false, results[0].Status);
    }

    public override void OnReadEnded(SimulatedClient client, Read read, AcceptedRead? accepted)
    {
        if (accepted is null) // the client has the read ordered
            CallbacksOf(client.Number, isRead: false).Enqueue(CallbacksOf(client.Number, isRead: true).Dequeue());
        else
            Answer(client.Number, isRead: true, ExecutionStatus.Done);
    }

    public void Dispose() => _cluster.Dispose();

    private void Answer(int client, bool isRead, ExecutionStatus status)
    {
        var onAnswered = CallbacksOf(client, isRead).Dequeue();
        Time.After(TimeSpan.Zero, () => onAnswered(status)); // not during the client's own callback
    }

    private Queue<Action<ExecutionStatus>> CallbacksOf(int client, bool isRead) =>
        _onAnswered.GetValueOrDefault((client, isRead)) ?? (_onAnswered[(client, isRead)] = []);

    private int NumberOf(ClientId client) => _cluster.AddressOf(client)!.Value - Size.Replicas;

    private sealed class EvenLinks(TimeSpan delay) : ILinks
    {
        public void Decide(int from, int to, ReadOnlyMemory<byte> envelope, List<Delivery> deliveries) =>
            deliveries.Add(new(delay, envelope));
    }
}
