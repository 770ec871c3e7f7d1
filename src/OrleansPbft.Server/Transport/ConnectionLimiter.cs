namespace OrleansPbft.Server;

/// <summary>
/// Shares a fixed number of connection slots, called <em>places</em>, fairly. When all places are taken, a new
/// connection evicts the least useful connection. Thread-safe.
/// </summary>
/// <remarks>
/// Places are counted by owner. The owner is the client's key if that key is on the cluster's list of admitted clients
/// (a listed client), and otherwise the IP address. So an owner that opens a thousand connections evicts only its own.
/// An authenticated (proven) connection that was used recently can be evicted only by the same owner, or by an owner
/// with fewer places. If that connection belongs to a listed client, the new connection must be authenticated too.
/// </remarks>
/// <param name="max">How many places there are.</param>
/// <param name="maxBytes">
/// How much memory all unfinished messages and unread replies may take together. Connections that have proven nothing
/// may take an eighth of it.
/// </param>
internal sealed class ConnectionLimiter(int max, long maxBytes, TimeProvider time)
{
    /// <summary>A connection counts as busy for this long after it was used.</summary>
    public static readonly TimeSpan BusyTime = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly LinkedList<Place> _taken = []; // guarded by _gate; the newest last
    private readonly Dictionary<object, Share> _shares = []; // guarded by _gate
    private long _bytes; // guarded by _gate

    private long Now => time.GetTimestamp();

    /// <summary>Reserves a place. False if none is free and no connection may be evicted for the new one.</summary>
    /// <param name="owner">A listed client's key, or an address.</param>
    /// <param name="isProven">True if the connection has proven who it is.</param>
    /// <param name="disconnect">Closes the connection when it is evicted. Receives the reason.</param>
    /// <param name="place">The place. Dispose of it to release it.</param>
    public bool TryTake(object owner, bool isProven, Action<string> disconnect, out Place place)
    {
        Place? displaced = null;
        lock (_gate)
        {
            if (!_shares.TryGetValue(owner, out var share))
                share = new(owner);
            place = new(this, share, disconnect) { IsProven = isProven, UsedAt = Now };
            if (_taken.Count >= max)
            {
                displaced = FindLeastUseful(place);
                if (displaced is null)
                    return false;
                Free(displaced);
            }

            _shares[owner] = share;
            share.Count++;
            place.Node = _taken.AddLast(place);
        }

        displaced?.Disconnect("All connection slots are in use, and this connection was the least useful one.");
        return true;
    }

    /// <summary>
    /// Finds the connection to evict. Prefers the owner with the most places, then unauthenticated connections, and
    /// then the least recently used connection.
    /// </summary>
    private Place? FindLeastUseful(Place newcomer)
    {
        Place? found = null;
        foreach (var place in _taken)
        {
            var isBusy = place.IsProven && time.GetElapsedTime(place.UsedAt) < BusyTime;
            // An unauthenticated newcomer may compete with a busy connection, unless that connection's owner is a
            // listed client.
            var isEqual = newcomer.IsProven || place.Share.Owner is IPAddress;
            var mayGo =
                !isBusy || (isEqual && (place.Share == newcomer.Share || place.Share.Count > newcomer.Share.Count + 1));
            if (mayGo && (found is null || IsLessUseful(place, found)))
                found = place;
        }

        return found;
    }

    private static bool IsLessUseful(Place place, Place other) =>
        place.Share.Count != other.Share.Count ? place.Share.Count > other.Share.Count
        : place.IsProven != other.IsProven ? other.IsProven
        : place.UsedAt < other.UsedAt;

    /// <summary>Notes how many bytes a connection holds. If all together hold too many, the owner
    /// that holds the most loses its largest connection. Unproven connections also have their own limit.</summary>
    private void Hold(Place holder, long bytes)
    {
        Place? displaced = null;
        lock (_gate)
        {
            if (holder.Node is null)
                return;
            Count(holder, bytes);
            var isFull = _bytes > maxBytes;
            if (
                isFull
                || (!holder.IsProven && _taken.Sum(static place => place.IsProven ? 0 : place.Bytes) > maxBytes / 8)
            )
            {
                displaced = _taken
                    .Where(place => isFull || !place.IsProven)
                    .MaxBy(static place => (place.Share.Bytes, place.Bytes))!;
                displaced.HeldTooMuch = true;
                Free(displaced);
            }
        }

        displaced?.Disconnect("The connections hold more memory than they may, and this one holds the most.");
    }

    private void Leave(Place place)
    {
        lock (_gate)
            Free(place);
    }

    private void Count(Place place, long bytes)
    {
        _bytes += bytes - place.Bytes;
        place.Share.Bytes += bytes - place.Bytes;
        place.Bytes = bytes;
    }

    private void Free(Place place)
    {
        if (place.Node is null)
            return;
        Count(place, 0);
        _taken.Remove(place.Node);
        place.Node = null;
        if (--place.Share.Count == 0)
            _shares.Remove(place.Share.Owner);
    }

    /// <summary>The places and the memory of one owner.</summary>
    internal sealed class Share(object owner)
    {
        public object Owner => owner;

        public int Count { get; set; }

        public long Bytes { get; set; }
    }

    internal sealed class Place(ConnectionLimiter places, Share share, Action<string> disconnect) : IDisposable
    {
        private long _usedAt;

        public Share Share => share;

        public LinkedListNode<Place>? Node { get; set; } // null once the place is given back

        /// <summary>True if the connection was closed because of the memory that it held.</summary>
        public bool HeldTooMuch { get; set; }

        public bool IsProven { get; set; }

        public long Bytes { get; set; }

        public long UsedAt
        {
            get => Volatile.Read(ref _usedAt);
            set => Volatile.Write(ref _usedAt, value);
        }

        public void Disconnect(string reason) => disconnect(reason);

        /// <summary>Records activity on the connection, which makes its eviction less likely.</summary>
        /// <param name="isProven">True if the activity also authenticated the caller.</param>
        public void Use(bool isProven)
        {
            UsedAt = places.Now;
            if (isProven)
                IsProven = true;
        }

        /// <summary>Notes how many bytes of memory the connection holds.</summary>
        public void Hold(long bytes) => places.Hold(this, bytes);

        public void Dispose() => places.Leave(this);
    }
}
