namespace OrleansPbft.Core.Tests;

/// <summary>
/// Clients that each keep one request in flight through a real <see cref="ClientSession"/>, so they follow hints and
/// retransmit.
/// </summary>
/// <remarks>
/// Requests and replies each take the cluster's latency, which must be above zero. It is also the step of time.
/// </remarks>
internal sealed class ClosedLoopClients
{
    private static readonly ReadOnlyMemory<byte> Operation = Make.Bytes(RecordingService.Ping);

    private readonly ClusterUnderTest _cluster;
    private readonly Client[] _clients;
    private readonly List<ClientEffect> _effects = [];
    private readonly List<Reply> _arriving = [];
    private int _answered;

    public ClosedLoopClients(ClusterUnderTest cluster, int count)
    {
        _cluster = cluster;
        _clients =
        [
            .. Enumerable
                .Range(1, count)
                .Select(number => new Client(
                    number,
                    new(Make.Client(number), new() { Cluster = cluster[0].Options.Cluster }, Make.Session())
                )),
        ];
    }

    /// <summary>The longest that a request has waited, answered or not.</summary>
    public TimeSpan LongestWait { get; private set; }

    /// <summary>How often a request was sent to all replicas.</summary>
    public int Broadcasts { get; private set; }

    /// <summary>What the replicas have reported about their views.</summary>
    public List<(int Of, ProtocolEvent Event)> ViewEvents { get; } = [];

    /// <summary>Sends a client a reply that no correct replica would.</summary>
    public void Inject(Reply reply) => _arriving.Add(reply);

    /// <summary>Lets time pass, and returns how many requests were answered in a second.</summary>
    public double Run(double seconds)
    {
        var before = _answered;
        for (var end = _cluster.Now.Plus(TimeSpan.FromSeconds(seconds)); _cluster.Now < end; )
            Step();
        return (_answered - before) / seconds;
    }

    private void Step()
    {
        foreach (var client in _clients)
        {
            if (client.Session.InFlight == 0)
                (client.Began, _) = (_cluster.Now, client.Session.Begin(_cluster.Now, _effects));
            if (client.WakeAt <= _cluster.Now)
            {
                client.WakeAt = Instant.Never;
                client.Session.Tick(_cluster.Now, _effects);
            }

            Perform(client);
            if (_cluster.Now.Since(client.Began) > LongestWait)
                LongestWait = _cluster.Now.Since(client.Began);
        }

        Reply[] replies = [.. _arriving];
        _arriving.Clear();
        _cluster.ForgetAll();
        _cluster.Pass(_cluster.Latency, step: _cluster.Latency);
        foreach (var (of, effect) in _cluster.Log)
        {
            if (effect.Kind == EffectKind.Reply && !_cluster.Cut.Contains(of))
                _arriving.Add(effect.ReplyMessage);
            if (
                effect is
                { Kind: EffectKind.Report, Event.Kind: ProtocolEventKind.Suspected or ProtocolEventKind.ViewEntered }
            )
                ViewEvents.Add((of, effect.Event));
        }

        foreach (var reply in replies)
        {
            var client = _clients[(int)reply.Request.Client.Value - 1];
            client.Session.OnReply(_cluster.Now, reply, _effects);
            Perform(client);
        }
    }

    private void Perform(Client client)
    {
        foreach (var effect in _effects)
        {
            switch (effect.Kind)
            {
                case ClientEffectKind.Send:
                    var request = new Request(
                        Make.Id(effect.Number, client: client.Number),
                        [Operation],
                        BitConverter.GetBytes((effect.Number << 16) + client.Number)
                    );
                    foreach (var to in effect.To)
                        _cluster.Submit(request, to.Index);
                    if (effect.To.Count > 1)
                        Broadcasts++;
                    break;
                case ClientEffectKind.Complete:
                    Assert.Equal(ReplyStatus.Executed, effect.Accepted!.Reply.Status);
                    _answered++;
                    break;
                case ClientEffectKind.WakeAt:
                    client.WakeAt = effect.At;
                    break;
            }
        }

        _effects.Clear();
    }

    private sealed record Client(int Number, ClientSession Session)
    {
        public Instant Began { get; set; }

        public Instant WakeAt { get; set; } = Instant.Never;
    }
}
