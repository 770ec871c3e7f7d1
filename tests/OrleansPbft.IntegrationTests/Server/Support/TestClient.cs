using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;

namespace OrleansPbft.Server.Tests.Support;

/// <summary>A client that a test drives by hand. The test can look at its envelopes and send them again.</summary>
internal sealed class TestClient : IReplySink, IEnvelopeSink, IDisposable
{
    private readonly TestSilo _silo;
    private readonly KeyPair _keys = KeyPair.Create();
    private readonly SessionKeys _sessions;
    private readonly EnvelopeVerifier _verifier;
    private readonly ClientSigner _signer;
    private readonly ClientSession _session;
    private readonly HostClock _time = new(TimeProvider.System);
    private readonly Lock _gate = new();
    private readonly List<ClientEffect> _effects = [];
    private readonly Dictionary<long, TaskCompletionSource<AcceptedReply>> _answers = [];
    private readonly Dictionary<long, Request> _requests = [];
    private readonly List<Reply> _received = [];
    private readonly Timer _timer;

    public TestClient(TestSilo silo, TimeSpan retransmitAfter)
    {
        _silo = silo;
        _sessions = SessionKeys.OfClient(silo.Cluster.Id, silo.Replicas, _keys);
        _sessions.Attach(this);
        _verifier = new(silo.Cluster.Membership, silo.Cluster.Options, silo.Cluster.Signatures, sessions: _sessions);
        _signer = new(silo.Cluster.Id, _keys, _verifier.Limits, sessions: _sessions);
        _session = new(
            _signer.Client,
            new()
            {
                Cluster = silo.Cluster.Options.Cluster,
                Window = silo.Cluster.Options.SessionWindow,
                RetransmitAfter = retransmitAfter,
                MaxRetransmitAfter = TimeSpans.Max(retransmitAfter, TimeSpan.FromSeconds(8)),
            },
            SessionId.Create(_time.Now.Plus(TimeSpan.FromMinutes(9)), random: 1)
        );
        _timer = new(static client => ((TestClient)client!).OnTime(), this, Timeout.Infinite, Timeout.Infinite);
        silo.Replies.Register(_signer.Client, this);
    }

    public ClientId Id => _signer.Client;

    public SessionId Session => _session.Id;

    public ClientSigner Signer => _signer;

    /// <summary>The trace context of its requests.</summary>
    public ActivityContext Trace { get; set; }

    /// <summary>All replies so far that were authentic.</summary>
    public Reply[] Received
    {
        get
        {
            lock (_gate)
                return [.. _received];
        }
    }

    public Task<AcceptedReply> SubmitAsync(params byte[][] operations)
    {
        lock (_gate)
        {
            var bundle = operations.Select(static operation => new ReadOnlyMemory<byte>(operation)).ToArray();
            var answer = Expect(_session.NextNumber, _signer.SignRequest(_session.Id, _session.NextNumber, bundle));
            _session.Begin(_time.Now, _effects);
            Perform();
            // Fails the test instead of hanging.
            return answer.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);
        }
    }

    /// <summary>The authenticated request with this number in the session.</summary>
    public Request RequestOf(long number)
    {
        lock (_gate)
            return _requests[number];
    }

    public void SendTo(int replica, ReadOnlyMemory<byte> envelope) =>
        _ = _silo.Grains.GetGrain<IReplicaGrain>(replica).Deliver(new(envelope, Envelope.FromClients, Trace));

    public void Send(ReplicaId from, in Envelope envelope)
    {
        var inputs = new List<Input>();
        if (_verifier.TryVerify(envelope.Bytes, inputs) != RejectReason.None)
            return;
        lock (_gate)
        {
            foreach (var input in inputs)
            {
                _received.Add(input.Reply);
                _session.OnReply(_time.Now, input.Reply, _effects);
                Perform();
            }
        }
    }

    void IEnvelopeSink.ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
        SendTo(to.Index, envelope);

    void IEnvelopeSink.ToClient(ClientId to, ReadOnlyMemory<byte> envelope) =>
        throw new InvalidOperationException("A client says nothing to clients.");

    public void Dispose()
    {
        _silo.Replies.Unregister(Id, this);
        _timer.Dispose();
        _sessions.Dispose();
        _keys.Dispose();
    }

    private Task<AcceptedReply> Expect(long number, Request request)
    {
        _requests[number] = request;
        var answer = new TaskCompletionSource<AcceptedReply>(TaskCreationOptions.RunContinuationsAsynchronously);
        _answers[number] = answer;
        return answer.Task;
    }

    private void OnTime()
    {
        lock (_gate)
        {
            _session.Tick(_time.Now, _effects);
            Perform();
        }
    }

    private void Perform()
    {
        foreach (var effect in _effects)
        {
            switch (effect.Kind)
            {
                case ClientEffectKind.Send:
                    foreach (var replica in effect.To)
                        SendTo(replica.Index, _requests[effect.Number].Envelope);
                    break;
                case ClientEffectKind.Complete:
                    if (_answers.Remove(effect.Number, out var answer))
                        answer.SetResult(effect.Accepted!);
                    break;
                case ClientEffectKind.WakeAt:
                    _timer.Change(
                        TimeSpan.FromMilliseconds(Math.Max(1, effect.At.Since(_time.Now).TotalMilliseconds + 1)),
                        Timeout.InfiniteTimeSpan
                    );
                    break;
            }
        }

        _effects.Clear();
    }
}
