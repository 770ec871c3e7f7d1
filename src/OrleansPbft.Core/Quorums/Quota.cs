namespace OrleansPbft.Core;

/// <summary>
/// How often each peer or client may have something of one kind from this replica in a status interval. Every kind has
/// its own quota: what clients make a correct peer ask for must not use up what it needs itself.
/// </summary>
internal sealed class Quota<TAsker>(ProtocolOptions options, int times)
    where TAsker : notnull
{
    private readonly Dictionary<TAsker, int> _used = [];
    private Instant _since = new(long.MinValue / 2);

    /// <summary>
    /// Counts <paramref name="cost"/> more times for <paramref name="asker"/>. Returns false when it has had enough for
    /// now.
    /// </summary>
    public bool TryUse(TAsker asker, Instant now, int cost = 1)
    {
        if (now >= _since.Plus(options.StatusInterval))
        {
            _since = now;
            _used.Clear();
        }

        var used = _used.GetValueOrDefault(asker);
        if (used + cost > times)
            return false;
        _used[asker] = used + cost;
        return true;
    }
}
