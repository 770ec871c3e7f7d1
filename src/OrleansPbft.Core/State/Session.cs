namespace OrleansPbft.Core;

/// <summary>What a session knows of a request number.</summary>
internal enum RequestState
{
    /// <summary>Not executed yet.</summary>
    New,

    /// <summary>Executed; the reply is kept.</summary>
    Executed,

    /// <summary>Below the window. It was executed long ago, or never will be.</summary>
    BelowWindow,

    /// <summary>Beyond the window.</summary>
    AboveWindow,
}

/// <summary>The result of an executed request. It never changes, so images of its session can share it.</summary>
/// <param name="number">Its number in the session.</param>
/// <param name="sequence">Where it was executed.</param>
/// <param name="request">The digest of the request.</param>
/// <param name="results">Its encoded results; null when they were dropped to save room.</param>
internal sealed class KeptReply(long number, SequenceNumber sequence, Digest request, byte[]? results)
{
    private Digest? _digest;

    public long Number => number;

    public SequenceNumber Sequence => sequence;

    public Digest Request => request;

    public byte[]? Results => results;

    /// <summary>The digest of the results, cached when first used; zero if the results were dropped.</summary>
    public Digest Digest => _digest ??= results is null ? Digest.Zero : Digest.Of(results);

    /// <summary>The same without results.</summary>
    public KeptReply WithoutResults() => new(number, sequence, request, results: null);

    /// <summary>The same without the cached digest.</summary>
    public KeptReply WithoutDigest() => new(number, sequence, request, results);
}

/// <summary>One session: its owner, its window of executed requests, and their results. Part of the replicated state (rules C-2, C-3).</summary>
internal sealed class Session
{
    private readonly KeptReply?[] _kept;
    private int _keptBytes;

    public Session(SessionId id, ClientId client, long nonce, SequenceNumber openedAt, int window)
    {
        Id = id;
        Client = client;
        Nonce = nonce;
        OpenedAt = openedAt;
        _kept = new KeptReply[window];
        PlaceOfAll = new(this);
        PlaceOfClient = new(this);
    }

    public SessionId Id { get; }

    public ClientId Client { get; }

    /// <summary>The number of the request that opened it. The same request, executed again, gets this session and opens no other.</summary>
    public long Nonce { get; }

    public SequenceNumber OpenedAt { get; }

    /// <summary>The highest number executed. The window is the W numbers up to it. One request can move it up by at most W.</summary>
    public long Highest { get; private set; }

    /// <summary>True when it changed since its digest was last taken.</summary>
    public bool IsDirty { get; set; } = true;

    /// <summary>True when something was executed in it.</summary>
    public bool IsUsed => Highest > 0;

    /// <summary>Its place among all sessions, in the order of their last use.</summary>
    public LinkedListNode<Session> PlaceOfAll { get; }

    /// <summary>Its place among its client's sessions, in the same order.</summary>
    public LinkedListNode<Session> PlaceOfClient { get; }

    /// <summary>The running number of its last use among the uses of all sessions. It decides which session ends when there is no room.</summary>
    public long LastUse { get; set; }

    public RequestState StateOf(long number)
    {
        // Subtract, do not add: a number near the largest must not wrap round into the window.
        if (number <= Highest - _kept.Length) return RequestState.BelowWindow;
        if (number > Highest) return number - Highest > _kept.Length ? RequestState.AboveWindow : RequestState.New;
        return _kept[number % _kept.Length]?.Number == number ? RequestState.Executed : RequestState.New;
    }

    /// <summary>The reply kept for an executed number.</summary>
    public KeptReply ReplyOf(long number) => _kept[number % _kept.Length]!;

    /// <summary>Notes that <paramref name="number"/> was executed, and keeps its results. Drops the oldest results beyond <paramref name="bytesMax"/>.</summary>
    public void Keep(long number, SequenceNumber sequence, Digest request, byte[] results, int bytesMax)
    {
        if (number > Highest)
        {
            // Forget the numbers that leave the window at once: what is kept must depend only on what was executed.
            var from = Math.Max(Highest + 1, number - _kept.Length + 1);
            for (var skipped = from; skipped <= number; skipped++) Forget(skipped % _kept.Length);
            Highest = number;
        }

        _kept[number % _kept.Length] = new(number, sequence, request, results);
        _keptBytes += results.Length;
        DropOldest(bytesMax);
        IsDirty = true;
    }

    /// <summary>Returns the session as it is now, digested, in a form that never changes.</summary>
    /// <remarks>Results are digested here, not when they are kept, because many are replaced before anyone needs their digest.</remarks>
    public SessionImage ToImage()
    {
        var count = 0;
        foreach (var reply in _kept) count += reply is null ? 0 : 1;
        var kept = new KeptReply[count];
        for (var number = Highest; count > 0; number--)
        {
            if (_kept[number % _kept.Length] is { } reply) kept[--count] = reply; // every kept reply is in the window, see Keep
        }

        return new(Id, Client, Nonce, OpenedAt, Highest, LastUse, kept);
    }

    /// <summary>Restores the session from its image.</summary>
    public static Session From(SessionImage image, int window)
    {
        var session = new Session(image.Id, image.Client, image.Nonce, image.OpenedAt, window) { Highest = image.Highest, IsDirty = false };
        foreach (var reply in image.Kept)
        {
            session._kept[reply.Number % window] = reply;
            session._keptBytes += reply.Results?.Length ?? 0;
        }

        return session;
    }

    /// <summary>Forgets the cached digests, so that the next image is digested from the results as they are now (rule K-3).</summary>
    public void ForgetDigests()
    {
        foreach (ref var reply in _kept.AsSpan()) reply = reply?.WithoutDigest();
    }

    private void Forget(long index)
    {
        _keptBytes -= _kept[index]?.Results?.Length ?? 0;
        _kept[index] = null;
    }

    /// <summary>Drops results from the lowest number on, also that of a request that was executed late. So a client can rely on the newest being kept (C-10).</summary>
    private void DropOldest(int bytesMax)
    {
        for (var number = Math.Max(1, Highest - _kept.Length + 1); _keptBytes > bytesMax && number <= Highest; number++)
        {
            ref var kept = ref _kept[number % _kept.Length];
            if (kept?.Number != number || kept.Results is not { } results) continue;
            _keptBytes -= results.Length;
            kept = kept.WithoutResults();
        }
    }
}
