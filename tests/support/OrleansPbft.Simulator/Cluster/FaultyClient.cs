using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>
/// A client with its own key that misbehaves. It sends different requests with the same number, requests to backups
/// only, garbage, floods, and requests in other clients' sessions. None of this may harm anybody else.
/// </summary>
internal sealed class FaultyClient
{
    private const int MaxActs = 200;

    private readonly SimulatedCluster _cluster;
    private readonly IReadOnlyList<SimulatedClient> _victims;
    private readonly Workload _workload;
    private readonly Prng _random;
    private readonly int _number;
    private readonly int _address;
    private readonly List<Request> _sent = [];
    private SessionId _session;
    private long _last;
    private int _acts;
    private bool _isStopped;

    /// <summary>Makes a client. It does nothing until <see cref="Start"/>.</summary>
    /// <param name="cluster">The cluster that it uses.</param>
    /// <param name="number">Its number among all clients.</param>
    /// <param name="victims">Correct clients, whose sessions it tries to use.</param>
    /// <param name="workload">Draws its operations.</param>
    /// <param name="random">Draws what it does.</param>
    public FaultyClient(
        SimulatedCluster cluster,
        int number,
        IReadOnlyList<SimulatedClient> victims,
        Workload workload,
        Prng random
    )
    {
        _cluster = cluster;
        _victims = victims;
        _workload = workload;
        _random = random;
        _number = number;
        _address = cluster.Options.Cluster.Replicas + number;
        cluster.Network.Attach(_address, static (_, _) => { });
    }

    public void Start()
    {
        ChangeSession();
        Plan();
    }

    public void Stop() => _isStopped = true;

    private void Plan() =>
        _cluster.Time.After(_random.Between(TimeSpan.FromMilliseconds(1), TimeSpan.FromMilliseconds(100)), Act);

    private void Act()
    {
        if (_isStopped || _acts++ == MaxActs)
            return;
        switch (_random.Between(0, 6))
        {
            case 0:
                Equivocate();
                break;
            case 1:
                AskBackupsOnly();
                break;
            case 2:
                SendGarbage();
                break;
            case 3:
                Flood();
                break;
            case 4:
                MisuseSession();
                break;
            case 5:
                ChangeSession();
                break;
            default:
                Send(Sign(_session, ++_last, _workload.Draw(2)), _cluster.Options.Cluster.All);
                break;
        }

        Plan();
    }

    /// <summary>
    /// Switches to a session with a random expiry, which may be in the past, imminent, or at or beyond the allowed
    /// lifetime.
    /// </summary>
    private void ChangeSession()
    {
        var lifetime = _cluster.Options.MaxSessionLifetime;
        var expiry = _cluster.Time.Now.Plus(
            _random.Pick(-lifetime, TimeSpan.FromSeconds(1), lifetime / 2, lifetime, lifetime + TimeSpan.FromSeconds(1))
        );
        (_session, _last) = (SessionId.Create(expiry, _acts), 0);
    }

    private void Equivocate()
    {
        _cluster.Report.Count(Occurrence.ClientEquivocated);
        var number = ++_last;
        Request[] requests = [Sign(_session, number, _workload.Draw(1)), Sign(_session, number, _workload.Draw(2))];
        for (var i = 0; i < _cluster.Options.Cluster.Replicas; i++)
            Send(_random.Pick<Request>(requests), ReplicaSet.Empty.With(new(i)));
    }

    private void AskBackupsOnly()
    {
        _cluster.Report.Count(Occurrence.ClientAskedBackupsOnly);
        var backup = new ReplicaId(_random.Between(0, _cluster.Options.Cluster.Replicas - 1));
        Send(Sign(_session, ++_last, _workload.Draw(2)), ReplicaSet.Empty.With(backup));
    }

    private void SendGarbage()
    {
        _cluster.Report.Count(Occurrence.ClientSentGarbage);
        Send(Sign(_session, ++_last, [_random.Pick<byte[]>([], [0xFF], [2], [1, 9, 0])]), _cluster.Options.Cluster.All);
        var noise = new byte[_random.Between(0, 200)];
        for (var i = 0; i < noise.Length; i++)
            noise[i] = (byte)_random.Between(0, 255);
        for (var i = 0; i < _cluster.Options.Cluster.Replicas; i++)
            _cluster.Network.Send(_address, i, noise);
    }

    private void Flood()
    {
        _cluster.Report.Count(Occurrence.ClientFlooded);
        var request =
            _sent.Count > 0 && _random.Chance(500)
                ? _random.Pick<Request>([.. _sent])
                : Sign(_session, ++_last, _workload.Draw(2));
        for (var i = _random.Between(5, 30); i > 0; i--)
            Send(request, _cluster.Options.Cluster.All);
    }

    private void MisuseSession()
    {
        _cluster.Report.Count(Occurrence.ClientMisusedSession);
        var session = _random.Between(0, 2) switch
        {
            0 => _victims[_random.Between(0, _victims.Count - 1)].Session,
            1 => new SessionId(_random.Between(1, 1000)),
            _ => _session,
        };
        var number = _random.Between(0, 2) switch
        {
            0 => _last + 1_000_000,
            1 => Math.Max(1, _last - 1000),
            _ => _last + 1,
        };
        Send(Sign(session, number, _workload.Draw(1)), _cluster.Options.Cluster.All);
    }

    private Request Sign(SessionId session, long number, ReadOnlyMemory<byte>[] operations)
    {
        var request = _cluster.Wire.SignRequest(_number, session, number, operations);
        if (_sent.Count < MaxActs)
            _sent.Add(request);
        _cluster.Observer.OnMadeUp(request);
        return request;
    }

    private void Send(Request request, ReplicaSet to)
    {
        var envelope = request.Envelope;
        if (SpoiledRequest.HasMacs(envelope.Span) && _random.Chance(600))
        {
            // The "big MAC attack": the MACs are good for some replicas and bad for others. Sometimes the signature is
            // bad, too.
            envelope = SpoiledRequest.Of(
                envelope.Span,
                _cluster.Options.Cluster.Replicas,
                _random.Next(),
                spoilSignature: _random.Chance(300)
            );
            _cluster.Report.Count(Occurrence.ClientSpoiledMacs);
        }

        _cluster.Observer.OnSent(_address, to, Input.Of(request));
        foreach (var replica in to)
            _cluster.Network.Send(_address, replica.Index, envelope);
    }
}
