namespace OrleansPbft.Core;

/// <summary>The organisations that share the quota of a federation. A further client in the cluster file counts as a member.</summary>
/// <param name="OfPermanentClients">The member of each client that may add others to the access list.</param>
internal sealed record QuotaMembers(
    ImmutableSortedSet<string> Names,
    ImmutableDictionary<ClientId, string> OfPermanentClients
);

/// <summary>
/// Each member's usage and quota of the state, as of the start of a batch
/// (docs/internals/fairness.md#shares-of-the-quota). The state counts as full only for a member that has reached its
/// quota. Thread-safe.
/// </summary>
internal sealed class MemberQuota
{
    private readonly QuotaMembers _members;
    private readonly IClientList? _clients;

    public MemberQuota(
        QuotaMembers members,
        IClientList? clients,
        ImmutableSortedDictionary<string, long> growth,
        long size,
        ProtocolOptions options
    )
    {
        (_members, _clients, Growth) = (members, clients, growth);
        // What no current member has added, such as an import, is taken from all shares alike.
        var common = size - members.Names.Sum(growth.GetValueOrDefault);
        Limit =
            options.MaxMemberMiB > 0
                ? (long)options.MaxMemberMiB << 20
                : Math.Max(0, options.MaxStateBytes - Math.Max(0, common)) / members.Names.Count;
    }

    /// <summary>The net growth in bytes by member, also of former members. A member without growth may be missing.</summary>
    public ImmutableSortedDictionary<string, long> Growth { get; }

    public long Limit { get; }

    public IEnumerable<string> Members => _members.Names;

    public bool IsAtLimit(string? member) => member is not null && Growth.GetValueOrDefault(member) >= Limit;

    public bool IsNearLimit(string? member) =>
        member is not null && Growth.GetValueOrDefault(member) >= StateQuota.NearLimit(Limit);

    /// <summary>Returns the member that has listed a client, or whose key that is; null for a stranger.</summary>
    public string? MemberOf(ClientId client) =>
        _members.OfPermanentClients.GetValueOrDefault(
            _clients?.AllowedBy(client) is { } by && by != default ? by : client
        );
}

/// <summary>Collects what one batch adds to the state for each member, so that the counters are written once.</summary>
internal sealed class GrowthCounters
{
    private readonly Dictionary<string, long> _bytes = [];

    /// <param name="member">Null for growth that is charged to no member.</param>
    /// <param name="bytes">Negative for a credit.</param>
    public void Add(string? member, long bytes)
    {
        if (member is not null && bytes != 0)
            _bytes[member] = _bytes.GetValueOrDefault(member) + bytes;
    }

    public void Clear() => _bytes.Clear();

    public void MoveTo(GrowthCounters total)
    {
        foreach (var (member, bytes) in _bytes)
            total.Add(member, bytes);
        Clear();
    }

    /// <summary>Returns the counters after the batch.</summary>
    /// <remarks>
    /// No counter falls below zero, so nobody earns quota by deleting the data of others. Those others would then stay
    /// charged for data that is gone, so all counters shrink alike when their sum exceeds what exists.
    /// </remarks>
    /// <param name="size">The size of the services whose growth counts.</param>
    public ImmutableSortedDictionary<string, long> AddTo(ImmutableSortedDictionary<string, long> counters, long size)
    {
        foreach (var (member, bytes) in _bytes)
            counters = counters.GetValueOrDefault(member) + bytes is > 0 and var sum
                ? counters.SetItem(member, sum)
                : counters.Remove(member);
        var total = counters.Values.Sum();
        return total <= size
            ? counters
            : counters.SetItems(
                counters.Select(counter =>
                    KeyValuePair.Create(counter.Key, (long)((Int128)counter.Value * size / total))
                )
            );
    }
}
