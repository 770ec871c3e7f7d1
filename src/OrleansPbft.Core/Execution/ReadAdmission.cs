namespace OrleansPbft.Core;

/// <summary>Limits how much a replica does for reads in a short period, in total and for each client.</summary>
/// <remarks>
/// A period is as long as a refused client is told to wait. A read is charged for its operations, and for its
/// <see cref="Work"/>. The first half of the budget is first come, first served. Of the other half, no client gets more
/// than an equal share. What a read costs is known only afterwards. So a client that spent k times half the budget is
/// refused for k - 1 more periods, at most 16.
/// </remarks>
internal sealed class ReadAdmission(ProtocolOptions options)
{
    /// <summary>The fixed cost of an operation: as much as this many bytes.</summary>
    public const int OperationCost = 1024;

    /// <summary>The budget is so many times as large while no write needs the replica's time.</summary>
    public const int IdleFactor = 3;

    private const int MaxBlockedPeriods = 16;

    private readonly Dictionary<ClientId, long> _byClient = [];
    private readonly Dictionary<ClientId, Instant> _blockedUntil = [];
    private Instant _until = new(long.MinValue);
    private long _budget;
    private long _spent;

    /// <summary>True if there have been no writes lately. It counts from the next period on.</summary>
    public bool HasNoWrites { get; set; }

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
            BlockOverspenders(now);
            _until = now.Plus(options.BusyRetryAfter);
            _byClient.Clear();
            (_budget, _spent) = ((long)options.MaxPendingRequests * OperationCost * (HasNoWrites ? IdleFactor : 1), 0);
        }

        if (_blockedUntil.ContainsKey(client))
            return false;
        var spent = _spent - charged;
        if (spent < _budget / 2)
            return true;
        if (spent >= _budget)
            return false;
        var isKnown = _byClient.TryGetValue(client, out var mine);
        return mine - charged < _budget / 2 / (isKnown ? _byClient.Count : _byClient.Count + 1);
    }

    /// <summary>Returns true when a client was charged in the current period.</summary>
    public bool HasCharged(ClientId client) => _byClient.ContainsKey(client);

    /// <summary>Charges a client for the work done for it.</summary>
    public void Charge(ClientId client, long cost)
    {
        _byClient[client] = _byClient.GetValueOrDefault(client) + cost;
        _spent += cost;
    }

    private void BlockOverspenders(Instant now)
    {
        foreach (var (client, cost) in _byClient)
        {
            var periods = Math.Min(
                MaxBlockedPeriods,
                (cost / Math.Max(_budget / 2, options.MaxResultBytes + Work.OfFailure)) - 1
            );
            if (periods > 0)
                _blockedUntil[client] = _until.Plus(periods * options.BusyRetryAfter);
        }

        foreach (var (client, until) in _blockedUntil)
        {
            if (until <= now)
                _blockedUntil.Remove(client);
        }
    }
}
