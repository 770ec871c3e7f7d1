namespace OrleansPbft.Server;

/// <summary>
/// Knows who in this process listens for which client's replies. Thread-safe. The number of listeners is limited: a
/// listener that is forgotten registers again with its next request.
/// </summary>
internal sealed class ReplyRouter
{
    /// <summary>The most listeners that one client can have. One more replaces the oldest.</summary>
    public const int MaxSinks = 4;

    /// <summary>
    /// The most clients that are known, by default. One more replaces the client that was quiet longest.
    /// </summary>
    public const int MaxDefaultClients = 65_536;

    private const int Stripes = 16;

    private readonly Stripe[] _stripes = new Stripe[Stripes];

    /// <summary>Makes room for <paramref name="maxClients"/> clients.</summary>
    /// <param name="maxClients">At least 16.</param>
    public ReplyRouter(int maxClients = MaxDefaultClients)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(maxClients, Stripes);
        for (var i = 0; i < Stripes; i++)
            _stripes[i] = new(maxClients / Stripes);
    }

    /// <summary>Sees each envelope that a listener gets, before the listener does.</summary>
    public Action<ReadOnlyMemory<byte>>? Watch { get; init; }

    /// <summary>How many clients are known now.</summary>
    public int Count
    {
        get
        {
            var count = 0;
            foreach (var stripe in _stripes)
                count += stripe.Count;
            return count;
        }
    }

    /// <summary>Adds a listener for the client's replies. Cheap if it is already registered.</summary>
    public void Register(ClientId client, IReplySink sink)
    {
        ArgumentNullException.ThrowIfNull(sink);
        StripeOf(client).Register(client, sink);
    }

    /// <summary>Removes a listener for the client's replies.</summary>
    public void Unregister(ClientId client, IReplySink sink) => StripeOf(client).Unregister(client, sink);

    /// <summary>Gives a reply to all who listen for the client's replies. Returns false if nobody does.</summary>
    public bool Route(ClientId client, ReplicaId from, in Envelope envelope)
    {
        var sinks = StripeOf(client).Find(client);
        if (sinks.Length > 0)
            Watch?.Invoke(envelope.Bytes);
        foreach (var sink in sinks)
            sink.Send(from, envelope);
        return sinks.Length > 0;
    }

    // The client's id is part of a SHA-256 digest, so any of its bits will do.
    private Stripe StripeOf(ClientId client) => _stripes[(int)((ulong)client.Value & (Stripes - 1))];

    /// <summary>
    /// A share of the clients, under one lock. The array of a client's listeners is replaced, never changed.
    /// </summary>
    private sealed class Stripe(int maxClients)
    {
        private readonly Lock _gate = new();
        private readonly Dictionary<ClientId, LinkedListNode<(ClientId Client, IReplySink[] Sinks)>> _byClient = [];
        private readonly LinkedList<(ClientId Client, IReplySink[] Sinks)> _quietFirst = new();

        public int Count
        {
            get
            {
                lock (_gate)
                    return _byClient.Count;
            }
        }

        public void Register(ClientId client, IReplySink sink)
        {
            lock (_gate)
            {
                if (_byClient.TryGetValue(client, out var known))
                {
                    Touch(known);
                    if (Array.IndexOf(known.Value.Sinks, sink) < 0)
                        known.Value = (client, With(known.Value.Sinks, sink));
                    return;
                }

                if (_byClient.Count >= maxClients)
                {
                    _byClient.Remove(_quietFirst.First!.Value.Client); // full, so there is a first
                    _quietFirst.RemoveFirst();
                }

                _byClient.Add(client, _quietFirst.AddLast((client, [sink])));
            }
        }

        public void Unregister(ClientId client, IReplySink sink)
        {
            lock (_gate)
            {
                if (!_byClient.TryGetValue(client, out var known) || Array.IndexOf(known.Value.Sinks, sink) < 0)
                    return;
                var rest = Array.FindAll(known.Value.Sinks, other => !other.Equals(sink));
                known.Value = (client, rest);
                if (rest.Length > 0)
                    return;
                _byClient.Remove(client);
                _quietFirst.Remove(known);
            }
        }

        public IReplySink[] Find(ClientId client)
        {
            lock (_gate)
            {
                if (!_byClient.TryGetValue(client, out var known))
                    return [];
                Touch(known);
                return known.Value.Sinks;
            }
        }

        private static IReplySink[] With(IReplySink[] sinks, IReplySink sink) =>
            sinks.Length < MaxSinks ? [.. sinks, sink] : [.. sinks.AsSpan(1), sink];

        private void Touch(LinkedListNode<(ClientId Client, IReplySink[] Sinks)> client)
        {
            if (client.Next is null)
                return;
            _quietFirst.Remove(client);
            _quietFirst.AddLast(client);
        }
    }
}
