namespace OrleansPbft.Core;

/// <summary>Limits how much a replica does for reads in a short period, in total and for each client.</summary>
/// <remarks>
/// A period is as long as a refused client is told to wait. A read is charged for its operations, and for its
/// <see cref="Work"/>. The first half of the room is first come, first served. Of the other half, no client gets more
/// than an equal share. What a read costs is known only afterwards. So a client that took several times its half is
/// refused for as many more periods.
/// </remarks>
internal sealed class ReadAdmission(ProtocolOptions options)
{
    /// <summary>The fixed cost of an operation: as much as this many bytes.</summary>
    public const int OperationCost = 1024;

    private const int MaxDebtPeriods = 16;

    private readonly long _room = (long)options.MaxPendingRequests * OperationCost;
    private readonly Dictionary<ClientId, long> _byClient = [];
    private readonly Dictionary<ClientId, Instant> _inDebtUntil = [];
    private Instant _until = new(long.MinValue);
    private long _spent;

    /// <summary>The cost of a read before it is answered.</summary>
    public static long CostOf(Read read) => ((long)read.Operations.Length * OperationCost) + read.Envelope.Length;

    /// <summary>
    /// Returns true when <paramref name="client"/> may have a read answered now. What the same read was
    /// <paramref name="charged"/> before does not count.
    /// </summary>
    public bool HasRoom(ClientId client, Instant now, long charged = 0)
    {
        if (now >= _until)
        {
            NoteDebts(now);
            _until = now.Plus(options.BusyRetryAfter);
            _byClient.Clear();
            _spent = 0;
        }

        if (_inDebtUntil.ContainsKey(client))
            return false;
        var spent = _spent - charged;
        if (spent < _room / 2)
            return true;
        if (spent >= _room)
            return false;
        var isKnown = _byClient.TryGetValue(client, out var mine);
        return mine - charged < _room / 2 / (isKnown ? _byClient.Count : _byClient.Count + 1);
    }

    /// <summary>Returns true when a client was charged in the current period.</summary>
    public bool HasCharged(ClientId client) => _byClient.ContainsKey(client);

    /// <summary>Charges a client for the work done for it.</summary>
    public void Charge(ClientId client, long cost)
    {
        _byClient[client] = _byClient.GetValueOrDefault(client) + cost;
        _spent += cost;
    }

    private void NoteDebts(Instant now)
    {
        foreach (var (client, cost) in _byClient)
        {
            var periods = Math.Min(
                MaxDebtPeriods,
                (cost / Math.Max(_room / 2, options.MaxResultBytes + Work.OfFailure)) - 1
            );
            if (periods > 0)
                _inDebtUntil[client] = _until.Plus(periods * options.BusyRetryAfter);
        }

        foreach (var (client, until) in _inDebtUntil)
        {
            if (until <= now)
                _inDebtUntil.Remove(client);
        }
    }
}
