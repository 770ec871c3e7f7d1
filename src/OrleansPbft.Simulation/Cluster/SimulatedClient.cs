using OrleansPbft.Core;

namespace OrleansPbft.Simulation.Cluster;

/// <summary>A client that has a limited number of requests in flight. It uses the core's session over the simulated network.</summary>
internal sealed partial class SimulatedClient
{
    private readonly SimulatedCluster _cluster;
    private readonly ClientSessionOptions _options;
    private readonly int _inFlightMax;
    private readonly Queue<ReadOnlyMemory<byte>[]> _waiting = [];
    private readonly Dictionary<long, Request> _requests = [];
    private readonly List<ClientEffect> _effects = [];
    private readonly int _address;
    private readonly List<Input> _inputs = [];
    private ClientSession _session;
    private long _timer;
    private bool _isRetired;
    private int _sessions;
    private TimeSpan _ahead; // how much earlier than now it draws its nonces

    /// <summary>Makes a client. It does nothing until <see cref="Open"/>.</summary>
    /// <param name="cluster">The cluster that it uses.</param>
    /// <param name="number">Its number among the clients, from 0.</param>
    /// <param name="options">The options of its session.</param>
    /// <param name="inFlightMax">The most requests in flight. It must not exceed the window.</param>
    public SimulatedClient(SimulatedCluster cluster, int number, ClientSessionOptions options, int inFlightMax)
    {
        _cluster = cluster;
        _options = options;
        _inFlightMax = inFlightMax;
        Number = number;
        Id = cluster.Wire.ClientOf(number);
        _address = cluster.Options.Cluster.Replicas + number;
        _ahead = TimeSpan.FromHours((number % 4) switch { 1 => 1, 3 => -1, _ => 0 }); // some clocks are wrong, until the cluster says so
        _session = NewSession();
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

    /// <summary>Opens the session. Requests follow once it is open.</summary>
    public void Open()
    {
        Begin(_cluster.Wire.SealRequest(Number, SessionId.None, _session.Nonce, []));
        _session.Open(_cluster.Time.Now, _effects);
        Perform();
    }

    /// <summary>Submits <paramref name="operations"/> as one request. It is sent as soon as its turn comes.</summary>
    public void Submit(params ReadOnlyMemory<byte>[] operations)
    {
        _waiting.Enqueue(operations);
        Pump();
    }

    /// <summary>Stops the client. It sends nothing more and waits for nothing.</summary>
    public void Retire()
    {
        _isRetired = true;
        _waiting.Clear();
        _requests.Clear();
        _reads.Clear();
    }

    /// <summary>Tells the client which replicas refuse its connections.</summary>
    public void OnLost(ReplicaSet lost)
    {
        if (_isRetired) return;
        _session.OnLost(_cluster.Time.Now, lost, _effects);
        Perform();
    }

    private void Pump()
    {
        while (_waiting.Count > 0 && _session.CanBegin && _session.InFlight < _inFlightMax)
        {
            Begin(_cluster.Wire.SealRequest(Number, _session.Id, _session.NextNumber, _waiting.Dequeue()));
            _session.Begin(_cluster.Time.Now, _effects);
            Perform();
        }
    }

    private void Begin(Request request)
    {
        _requests.Add(request.Id.Number, request);
        _cluster.Observer.OnSubmitted(this, request);
    }

    private void Receive(int from, ReadOnlyMemory<byte> envelope)
    {
        if (_isRetired) return;
        _inputs.Clear();
        if (_cluster.Wire.TryOpenAtClient(Number, envelope, _inputs) != RejectReason.None)
        {
            _cluster.Report.Count(Occurrence.EnvelopesRejected);
            return;
        }

        foreach (var input in _inputs) OnOpened(from, input);
    }

    private void OnOpened(int from, in Input input)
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
                    if (effect.To.Count > 1) _cluster.Report.Count(Occurrence.ClientRetransmissions);
                    if (!_requests.TryGetValue(effect.Number, out var request)) break;
                    _cluster.Observer.OnSent(_address, effect.To, Input.Of(request));
                    foreach (var replica in effect.To) _cluster.Network.Send(_address, replica.Index, request.Envelope);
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
        if (_session.IsLost) OpenAnother();
        else if (_waiting.Count > 0 && _session.CanBegin && _session.InFlight < _inFlightMax) Pump();
    }

    private void Complete(in ClientEffect effect)
    {
        if (!_requests.Remove(effect.Number, out var request)) return;
        if (!request.OpensSession) Completed++;
        _cluster.Observer.OnAccepted(this, request, effect.Accepted!);
    }

    /// <summary>Opens a new session, because the old one was evicted. For the requests in flight that is the
    /// final answer, whether they were executed or not.</summary>
    private void OpenAnother()
    {
        Completed += _requests.Count;
        _requests.Clear();
        if (_session.AgreedTime is { } agreed) _ahead = _cluster.Time.Now.Since(agreed);
        _session = NewSession();
        Open();
    }

    private ClientSession NewSession() => new(Id, _options, SessionNonce.Draw(_cluster.Time.Now.Plus(-_ahead), ++_sessions));

    private void WakeAt(Instant instant)
    {
        var timer = ++_timer;
        _cluster.Time.At(instant, () =>
        {
            if (timer != _timer || _isRetired) return;
            _session.Tick(_cluster.Time.Now, _effects);
            Perform();
        });
    }
}
