using System.Collections.Immutable;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>A client with one call at a time. It uses the real session, quorum read and <see cref="EpochFollower"/>.</summary>
[SuppressMessage(
    "Design",
    "CA1001:Types that own disposable fields should be disposable",
    Justification = "A simulated transport has nothing to close, and session keys last as long as the run."
)]
internal sealed class EpochClient : IEnvelopeSink
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMilliseconds(150);

    private readonly EpochRun _run;
    private readonly string _name;
    private readonly KeyPair _key;
    private readonly int _address;
    private readonly List<ClientEffect> _effects = [];
    private EpochFollower _follower = null!; // Connect sets this field and the next four
    private ClientSession _session = null!;
    private EpochRoute _route = null!;
    private ClientSigner _signer = null!;
    private EnvelopeVerifier _verifier = null!;
    private (ReadOnlyMemory<byte>[] Operations, Answered Done)? _call;
    private (Read Message, QuorumRead Machine, Action<OperationResult> Done)? _read;
    private SessionKeys? _sessions;
    private ReceiptPoll? _poll;
    private long _reads;
    private long _timer;

    public EpochClient(EpochRun run, string name)
    {
        (_run, _name, _key) = (run, name, run.Keys.Create());
        _address = run.Attach(Receive, _key.ClientId);
    }

    /// <param name="sequence">The batch that has executed the request.</param>
    public delegate void Answered(ImmutableArray<OperationResult> results, SequenceNumber sequence);

    public ClientId Id => _key.ClientId;

    public ClusterConfiguration Configuration => _route.Cluster.Configuration!;

    public bool IsBusy => _call is not null || _read is not null;

    /// <summary>False for a client with few calls, for which session keys cost more than signatures.</summary>
    public bool UsesMacs { get; init; }

    /// <summary>
    /// The client discards the replicas' replies to requests in all epochs up to this number; -1 for none.
    /// </summary>
    public long DeafUpTo { get; set; } = -1;

    /// <summary>
    /// True if the client stays in an old epoch: it asks only the <see cref="KeyThief"/> for later epochs, and abandons
    /// a read that would have to be ordered.
    /// </summary>
    public bool StaysBehind { get; set; }

    private Instant Now => _run.Time.Now;

    public void Connect(ClusterConfiguration known)
    {
        _session = new(
            _key.ClientId,
            new()
            {
                Cluster = known.Membership.Cluster,
                RetransmitAfter = Timeout,
                MaxRetransmitAfter = 4 * Timeout,
            },
            new SessionIdSource(known.Options.MaxSessionLifetime).Next(Now, random: 1)
        );
        _follower = new(
            new(known),
            (_, cluster) => new Transport(_run, _address, cluster.Configuration!),
            _run.Signatures,
            _run.Clock
        );
        _follower.Add(OnEpoch);
    }

    /// <summary>Moves to an epoch that its silo has verified.</summary>
    public void Enter(ClusterConfiguration configuration) => _follower.Enter(new(configuration));

    /// <summary>Asks the members that it knows for later epochs.</summary>
    public void Follow()
    {
        var known = Configuration;
        foreach (var source in _run.SourcesFor(known, isOnlyThief: StaysBehind))
        {
            _run.Ask(source, known.Epoch, page =>
            {
                var following = _follower.FollowAsync(
                    (from, _) => Task.FromResult(from == known.Epoch ? page : []),
                    CancellationToken.None
                );
                following.GetAwaiter().GetResult(); // does not block, because the page is already available
            });
        }
    }

    /// <param name="done">Receives the result. Null if the sender instead polls the state and retries.</param>
    public void Submit(ConfigurationCommand command, bool endsEpoch, Action<OperationResult>? done = null)
    {
        if (endsEpoch)
            _run.LastRequests.Add(new(_key.ClientId, _session.Id, _session.NextNumber));
        Begin([Address(IConfigurationService.ServiceName, command.Encode())], result =>
        {
            _run.Careless?.OnAnswered(command, result);
            done?.Invoke(result);
        });
    }

    /// <summary>Adds to the counter, in one request with other operations.</summary>
    public void Add(long amount, (string Service, byte[] Operation)[] others) =>
        Begin(
            [
                Address(nameof(Counter), Counter.Add(amount)),
                .. others.Select(call => Address(call.Service, call.Operation)),
            ],
            result => _run.Checker.Acknowledged(Configuration.Epoch, amount, ValueOf(result))
        );

    /// <summary>Sends operations of one service in one request.</summary>
    public void Call(string service, IEnumerable<byte[]> operations, Answered done) =>
        Begin([.. operations.Select(operation => Address(service, operation))], done);

    /// <summary>
    /// Asks each replica once for the receipt of a ledger entry, independently of any pending call. Abandons the
    /// previous request for a receipt.
    /// </summary>
    public void AskForReceipt(long index)
    {
        _poll = new(_run, _route.Cluster, _signer, ++_reads, index);
        _route.Transport.Send(_route.Cluster.Size.All, _poll.Message.Envelope, trace: default);
        _run.Thief?.ForgeEntry(Configuration, _poll.Message, index);
    }

    /// <summary>Reads the counter.</summary>
    public void Read()
    {
        var seenBefore = _run.Checker.Seen;
        Read(nameof(Counter), Counter.Add(0), result => _run.Checker.Read(seenBefore, ValueOf(result)));
    }

    public void Read(string service, byte[] operation, Action<OperationResult> done)
    {
        var message = _signer.SignRead(++_reads, [Address(service, operation)]);
        _read = (message, new(_route.Cluster.Size, _key.ClientId, _reads, Now, Timeout), done);
        if (_run.Checker.History.Current.Epoch >= Configuration.Epoch + 2)
            _run.Report.Count(EpochWitness.ReadsTwoEpochsBehind);
        Advance(ReadAction.Resend);
    }

    void IEnvelopeSink.ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
        _route.Transport.Send(ReplicaSet.Empty.With(to), envelope, trace);

    void IEnvelopeSink.ToClient(ClientId to, ReadOnlyMemory<byte> envelope)
    {
        // Clients send nothing to clients.
    }

    private static long ValueOf(OperationResult result) =>
        Counter.TryRead(result.Data.Span, out var value) ? value : -1;

    private ReadOnlyMemory<byte> Address(string service, byte[] operation) =>
        ServiceAddress.Add(operation, _route.Cluster.IndexOfService(service), _route.Cluster.Services.Count);

    private ImmutableArray<OperationResult> ResultsIn(ReadOnlyMemory<byte> bytes)
    {
        _run.Checker.Require(OperationResults.TryRead(bytes, out var results), $"Results: {_name} got none.");
        return results;
    }

    private void OnEpoch(EpochRoute route)
    {
        var (before, cluster) = (_route, route.Cluster);
        _run.Checker.RequireTrueHistory(_name, cluster.Configuration!);
        _route = route;
        _sessions?.Dispose();
        _sessions = UsesMacs
            ? SessionKeys.OfClient(cluster.Membership.Id, cluster.Size.Replicas, _key, time: _run.Clock)
            : null;
        _sessions?.Attach(this);
        _verifier = new(cluster.Membership, cluster.Options, _run.Signatures, sessions: _sessions);
        _signer = new(cluster.Membership.Id, _key, _verifier.Limits, sessions: _sessions);
        if (before is null)
            return;
        if (cluster.Epoch >= before.Cluster.Epoch + 2)
            _run.Report.Count(EpochWitness.ClientsTwoEpochsBehind);
        _session.OnEpoch(Now, cluster.Size, _effects);
        Perform();
        if (_read is not null)
            Advance(ReadAction.Order);
    }

    private void Begin(ReadOnlyMemory<byte>[] operations, Action<OperationResult> done) =>
        Begin(operations, (results, _) => done(results[0]));

    private void Begin(ReadOnlyMemory<byte>[] operations, Answered done)
    {
        _call = (operations, done);
        _session.Begin(Now, _effects);
        Perform();
    }

    private void Receive(int from, ReadOnlyMemory<byte> envelope)
    {
        List<Input> inputs = [];
        if (
            EnvelopeFrame.TryRead(envelope, _verifier.Limits, out var frame) != RejectReason.None
            || (!IsBusy && _poll is null && frame.Kind != MessageKind.SessionKey)
            || _verifier.TryVerify(envelope, inputs) != RejectReason.None
        )
            return;
        if (frame.TagType == TagType.Mac && Configuration.Epoch > 0)
            _run.Report.Count(EpochWitness.MacsOfRepliesVerified);
        var isOfFaulty = from == _run.ThiefAddress || _run.Faulty.Contains(Configuration.Epoch, _run.MemberAt(from)!);
        foreach (var input in inputs)
        {
            if (input.Kind == InputKind.ReadReply && input.ReadReply.Number == _poll?.Message.Number)
                _poll.OnReply(input.ReadReply, isOfFaulty);
            else if (input.Kind == InputKind.ReadReply && _read is { } read)
                Advance(read.Machine.OnReply(Now, input.ReadReply));
            else if (input.Kind == InputKind.Reply && (Configuration.Epoch > DeafUpTo || from == _run.ThiefAddress))
                _session.OnReply(Now, input.Reply, _effects);
            Perform();
        }
    }

    private void Perform()
    {
        var effects = _effects.ToArray();
        _effects.Clear();
        foreach (var effect in effects)
        {
            switch (effect.Kind)
            {
                case ClientEffectKind.Send when _call is { } call:
                    var request = _signer.SignRequest(_session.Id, effect.Number, call.Operations);
                    _route.Transport.Send(effect.To, request.Envelope, trace: default);
                    _run.Thief?.Answer(Configuration, request);
                    break;
                case ClientEffectKind.WakeAt:
                    WakeAt(effect.At);
                    break;
                case ClientEffectKind.Complete when _call is { } call:
                    _call = null;
                    var results = ResultsIn(effect.Accepted!.Reply.Results);
                    foreach (var (operation, result) in call.Operations.Zip(results))
                        _run.Ledger?.Acknowledged(Id, operation, result);
                    call.Done(results, effect.Accepted.Reply.Sequence);
                    break;
            }
        }
    }

    private void WakeAt(Instant instant)
    {
        var timer = ++_timer;
        _run.Time.At(instant, () =>
        {
            if (timer != _timer)
                return;
            _session.Tick(Now, _effects);
            Perform();
        });
    }

    private void Advance(ReadAction step)
    {
        var (message, machine, done) = _read!.Value;
        if (step is ReadAction.Accept or ReadAction.Order)
        {
            _read = null;
            if (machine.Accepted is { } accepted)
            {
                done(ResultsIn(accepted.Results)[0]);
                _run.Report.Count(EpochWitness.ReadsAccepted);
            }
            else if (!StaysBehind)
            {
                Begin([.. message.Operations], done);
            }

            return;
        }

        if (step == ReadAction.Resend)
        {
            _route.Transport.Send(_route.Cluster.Size.All, message.Envelope, trace: default);
            _run.Thief?.Answer(Configuration, message);
        }

        _run.Time.At(machine.Due, () =>
        {
            if (_read?.Machine == machine && machine.Due <= Now)
                Advance(machine.Tick(Now));
        });
    }

    /// <summary>Reaches the members of one epoch.</summary>
    private sealed class Transport(EpochRun run, int address, ClusterConfiguration epoch) : IClientTransport
    {
        public TransportState State => TransportState.Connected;

        public string? Problem => null;

        public bool Send(ReplicaSet to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
        {
            foreach (var replica in to)
                run.Send(address, run.MemberOf(epoch, replica).Address, envelope);
            return true;
        }

        public IDisposable Attach(ClientId client, IEnvelopeReceiver receiver) =>
            throw new NotSupportedException("The simulated network delivers replies itself.");
    }
}
