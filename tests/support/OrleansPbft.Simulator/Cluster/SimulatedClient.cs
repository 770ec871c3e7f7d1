using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>
/// A client that has a limited number of requests in flight. It uses the core's session over the simulated network.
/// </summary>
internal sealed class SimulatedClient
{
    private readonly SimulatedCluster _cluster;
    private readonly ClientSessionOptions _options;
    private readonly int _maxInFlight;
    private readonly LinkedList<ReadOnlyMemory<byte>[]> _waiting = [];
    private readonly Dictionary<long, Request> _requests = [];
    private readonly Dictionary<long, (Read Message, QuorumRead Machine)> _reads = [];
    private readonly List<ClientEffect> _effects = [];
    private readonly int _address;
    private readonly List<Input> _inputs = [];
    private readonly SessionIdSource _sessionIds;
    private readonly TimeSpan _clockError;
    private readonly ExecutorRotation _rotation;
    private ClientSession _session;
    private long _timer;
    private long _lastRead;
    private int _sessions;
    private ReplicaSet _lost;

    /// <summary>Makes a client.</summary>
    /// <param name="cluster">The cluster that it uses.</param>
    /// <param name="number">Its number among the clients, from 0.</param>
    /// <param name="options">The options of its session.</param>
    /// <param name="maxInFlight">The most requests in flight. It must not exceed the window.</param>
    /// <param name="clockError">How far its wall clock is ahead.</param>
    public SimulatedClient(
        SimulatedCluster cluster,
        int number,
        ClientSessionOptions options,
        int maxInFlight,
        TimeSpan clockError = default
    )
    {
        _cluster = cluster;
        _options = options;
        _maxInFlight = maxInFlight;
        Number = number;
        Id = cluster.Wire.ClientOf(number);
        _address = cluster.Options.Cluster.Replicas + number;
        _clockError = clockError;
        _rotation = new(cluster.Options.Cluster.All, cluster.Options.Cluster.WeakQuorum);
        _sessionIds = new(cluster.Options.MaxSessionLifetime);
        _session = NewSession(previous: null);
        cluster.Network.Attach(_address, Receive);
    }

    public int Number { get; }

    public ClientId Id { get; }

    public SessionId Session => _session.Id;

    /// <summary>True if every submitted request has its final answer.</summary>
    public bool IsDone => _waiting.Count == 0 && _requests.Count == 0 && _reads.Count == 0;

    /// <summary>How many requests have their final answer.</summary>
    public int Completed { get; private set; }

    public int Outstanding => _waiting.Count + _requests.Count + _reads.Count;

    /// <summary>Submits <paramref name="operations"/> as one request. It is sent as soon as its turn comes.</summary>
    public void Submit(params ReadOnlyMemory<byte>[] operations)
    {
        _waiting.AddLast(operations);
        Pump();
    }

    /// <summary>Tells the client which replicas refuse its connections.</summary>
    public void OnLost(ReplicaSet lost)
    {
        _session.OnLost(_cluster.Time.Now, _lost = lost, _effects);
        Perform();
    }

    private Instant WallTime => _cluster.Time.Now.Plus(_clockError);

    private bool NeedsNewSession => _session.IsLost || _sessionIds.IsAboutToExpire(_session.Id, WallTime);

    /// <summary>
    /// Reads by asking all replicas. If their answers are not acceptable, submits the operations as one request.
    /// </summary>
    public void Read(params ReadOnlyMemory<byte>[] operations)
    {
        var now = _cluster.Time.Now;
        var message = _cluster.Wire.SignRead(Number, ++_lastRead, operations);
        var all = _cluster.Options.Cluster.All;
        var rotation = operations.Length > 1 ? _rotation : null;
        var machine = new QuorumRead(
            _cluster.Options.Cluster,
            Id,
            message.Number,
            now,
            _options.RetransmitAfter,
            rotation
        );
        _reads.Add(message.Number, (message, machine));
        _cluster.Observer.OnReadBegun(this, message);
        Send(message, machine.Executors);
        if (machine.IsPartial)
            Send(_cluster.Wire.SignRead(Number, message.Number, []), all.Except(machine.Executors));
        WakeForRead(message.Number);
    }

    /// <summary>
    /// Sends waiting requests up to the in-flight limit. A lost or expiring session is replaced once it has no request
    /// in flight.
    /// </summary>
    private void Pump()
    {
        if (_waiting.Count > 0 && _requests.Count == 0 && NeedsNewSession)
            _session = NewSession(_session);
        if (
            _waiting.First is not { Value: var operations }
            || NeedsNewSession
            || !_session.CanBegin
            || _session.InFlight >= _maxInFlight
        )
            return;
        _waiting.RemoveFirst();
        var request = _cluster.Wire.SignRequest(Number, _session.Id, _session.NextNumber, operations);
        _requests.Add(request.Id.Number, request);
        _cluster.Observer.OnSubmitted(this, request);
        _session.Begin(_cluster.Time.Now, _effects);
        Perform();
    }

    private void Receive(int from, ReadOnlyMemory<byte> envelope)
    {
        _inputs.Clear();
        if (_cluster.Wire.TryVerifyAtClient(Number, envelope, _inputs) != RejectReason.None)
        {
            _cluster.Report.Count(Occurrence.EnvelopesRejected);
            return;
        }

        foreach (var input in _inputs)
            OnVerified(from, input);
    }

    private void OnVerified(int from, in Input input)
    {
        if (input.Kind is not (InputKind.Reply or InputKind.ReadReply))
        {
            _cluster.Report.Count(Occurrence.EnvelopesRejected);
            return;
        }

        _cluster.Observer.OnReceived(_address, from, input);
        if (input.Kind == InputKind.ReadReply)
        {
            OnReadReply(input.ReadReply);
            return;
        }

        _session.OnReply(_cluster.Time.Now, input.Reply, _effects);
        Perform();
    }

    private void Perform()
    {
        // Not a foreach, because completing a request may begin another, which adds effects at the end.
        for (var i = 0; i < _effects.Count; i++)
        {
            var effect = _effects[i];
            switch (effect.Kind)
            {
                case ClientEffectKind.Send:
                    if (effect.To.Count > 1)
                        _cluster.Report.Count(Occurrence.ClientRetransmissions);
                    if (!_requests.TryGetValue(effect.Number, out var request))
                        break;
                    _cluster.Observer.OnSent(_address, effect.To, Input.Of(request));
                    foreach (var replica in effect.To)
                        _cluster.Network.Send(_address, replica.Index, request.Envelope);
                    break;
                case ClientEffectKind.WakeAt:
                    WakeAt(effect.At);
                    break;
                case ClientEffectKind.Complete:
                    Complete(effect);
                    break;
            }
        }

        _effects.Clear();
        Pump();
    }

    private void Complete(in ClientEffect effect)
    {
        if (!_requests.Remove(effect.Number, out var request))
            return;
        _sessionIds.Learn(effect.Accepted!.Reply, WallTime);
        if (effect.Accepted.Reply.Status == ReplyStatus.SessionExpired)
            _waiting.AddFirst([.. request.Operations]);
        else
            Completed++;
        _cluster.Observer.OnAccepted(this, request, effect.Accepted);
    }

    private ClientSession NewSession(ClientSession? previous)
    {
        var session = new ClientSession(Id, _options, _sessionIds.Next(WallTime, ++_sessions), previous);
        session.OnLost(_cluster.Time.Now, _lost, _effects);
        return session;
    }

    private void WakeAt(Instant instant)
    {
        var timer = ++_timer;
        _cluster.Time.At(instant, () =>
        {
            if (timer != _timer)
                return;
            _session.Tick(_cluster.Time.Now, _effects);
            Perform();
        });
    }

    private void OnReadReply(ReadReply reply)
    {
        if (_reads.TryGetValue(reply.Number, out var read))
            Advance(read.Message, read.Machine, read.Machine.OnReply(_cluster.Time.Now, reply));
    }

    private void Advance(Read message, QuorumRead machine, ReadAction step)
    {
        if (step == ReadAction.Accept && machine.IsPartial)
            _cluster.Report.Count(Occurrence.PartialReadsAccepted);
        switch (step)
        {
            case ReadAction.Wait:
                WakeForRead(message.Number);
                break;
            case ReadAction.Resend:
                _cluster.Report.Count(Occurrence.ReadsAskedAgain);
                Send(message, _cluster.Options.Cluster.All);
                WakeForRead(message.Number);
                break;
            case ReadAction.Accept
                when !OperationResults.TryRead(machine.Accepted!.Results, out var results)
                    || !QuorumRead.NeedsOrdering(results):
                _reads.Remove(message.Number);
                Completed++;
                _cluster.Observer.OnReadEnded(this, message, machine.Accepted);
                break;
            default:
                _reads.Remove(message.Number);
                _cluster.Observer.OnReadEnded(this, message, null);
                Submit([.. message.Operations]);
                break;
        }
    }

    private void Send(Read message, ReplicaSet to)
    {
        _cluster.Observer.OnSent(_address, to, Input.Of(message));
        foreach (var replica in to)
            _cluster.Network.Send(_address, replica.Index, message.Envelope);
    }

    private void WakeForRead(long number)
    {
        var due = _reads[number].Machine.Due;
        _cluster.Time.At(due, () =>
        {
            if (!_reads.TryGetValue(number, out var read) || read.Machine.Due > _cluster.Time.Now)
                return;
            Advance(read.Message, read.Machine, read.Machine.Tick(_cluster.Time.Now));
        });
    }
}
