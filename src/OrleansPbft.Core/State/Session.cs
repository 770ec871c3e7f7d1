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
}

/// <summary>The result of an executed request. It never changes, so images of its session can share it.</summary>
/// <param name="number">Its number in the session.</param>
/// <param name="sequence">Where it was executed.</param>
/// <param name="request">The digest of the request.</param>
/// <param name="results">Its encoded results; null when they were dropped to save room.</param>
internal sealed class CachedReply(long number, SequenceNumber sequence, Digest request, byte[]? results)
{
    private Digest? _digest;

    public long Number => number;

    public SequenceNumber Sequence => sequence;

    public Digest Request => request;

    public byte[]? Results => results;

    /// <summary>The digest of the results, cached when first used; zero if the results were dropped.</summary>
    public Digest Digest => _digest ??= results is null ? Digest.Zero : Digest.Of(results);

    /// <summary>The same without results.</summary>
    public CachedReply WithoutResults() => new(number, sequence, request, results: null);

    /// <summary>The same without the cached digest.</summary>
    public CachedReply WithoutDigest() => new(number, sequence, request, results);
}

/// <summary>One session: its window of executed requests, and their results. Part of the replicated state.</summary>
internal sealed class Session(SessionId id, ClientId client, int window, ClientId allowedBy = default)
{
    // By number modulo W. It grows with the numbers, because many sessions have only one request.
    private CachedReply?[] _replies = [];

    public SessionId Id => id;

    public ClientId Client => client;

    /// <summary>
    /// <see cref="IClientList.AllowedBy"/> when the session began. It is kept here because the list may change.
    /// </summary>
    public ClientId AllowedBy => allowedBy;

    /// <summary>
    /// The highest number executed. The window is the W numbers up to it. One request can move it up by at most W.
    /// </summary>
    public long Highest { get; private set; }

    /// <summary>The size of the results that it keeps.</summary>
    public int ResultBytes { get; private set; }

    public RequestState StateOf(long number)
    {
        if (number <= Highest - window)
            return RequestState.BelowWindow;
        return Find(number)?.Number == number ? RequestState.Executed : RequestState.New;
    }

    /// <summary>The reply kept for an executed number.</summary>
    public CachedReply ReplyOf(long number) => Find(number)!;

    /// <summary>
    /// Notes that a request was executed, and keeps its results. Drops the oldest results beyond
    /// <paramref name="maxBytes"/>.
    /// </summary>
    public void Record(CachedReply reply, int maxBytes)
    {
        var number = reply.Number;
        if (number > Highest)
        {
            // Forget the numbers that leave the window at once: what is kept must depend only on what was executed.
            var from = Math.Max(Highest + 1, number - window + 1);
            for (var skipped = from; skipped <= number; skipped++)
                Forget(skipped);
            Highest = number;
        }

        SlotOf(number) = reply;
        ResultBytes += reply.Results!.Length;
        DropResults(maxBytes);
    }

    /// <summary>Returns the session as it is now, digested, in a form that never changes.</summary>
    /// <remarks>
    /// Results are digested here, not when they are kept, because many are replaced before anyone needs their digest.
    /// </remarks>
    public SessionImage ToImage()
    {
        var count = 0;
        foreach (var reply in _replies)
            count += reply is null ? 0 : 1;
        var kept = new CachedReply[count];
        for (var number = Highest; count > 0; number--)
        {
            // Every kept reply is in the window, see Record.
            if (Find(number) is { } reply)
                kept[--count] = reply;
        }

        return new(Id, Client, AllowedBy, Highest, kept);
    }

    /// <summary>Restores the session from its image.</summary>
    public static Session From(SessionImage image, int window)
    {
        var session = new Session(image.Id, image.Client, window, image.AllowedBy) { Highest = image.Highest };
        foreach (var reply in image.Kept)
        {
            session.SlotOf(reply.Number) = reply;
            session.ResultBytes += reply.Results?.Length ?? 0;
        }

        return session;
    }

    /// <summary>
    /// Forgets the cached digests, so that the next image is digested from the results as they are now.
    /// </summary>
    public void ForgetDigests()
    {
        foreach (ref var reply in _replies.AsSpan())
            reply = reply?.WithoutDigest();
    }

    private CachedReply? Find(long number) => number % window < _replies.Length ? _replies[number % window] : null;

    private ref CachedReply? SlotOf(long number)
    {
        var index = (int)(number % window);
        if (index >= _replies.Length)
            Array.Resize(ref _replies, Math.Min(window, 2 * (index + 1)));
        return ref _replies[index];
    }

    private void Forget(long number)
    {
        ref var slot = ref SlotOf(number);
        ResultBytes -= slot?.Results?.Length ?? 0;
        slot = null;
    }

    /// <summary>
    /// Drops results from the lowest number on, also that of a request that was executed late. So a client can rely on
    /// the newest being kept.
    /// </summary>
    public void DropResults(int maxBytes)
    {
        for (var number = Math.Max(1, Highest - window + 1); ResultBytes > maxBytes && number <= Highest; number++)
        {
            ref var kept = ref SlotOf(number);
            if (kept?.Number != number || kept.Results is not { } results)
                continue;
            ResultBytes -= results.Length;
            kept = kept.WithoutResults();
        }
    }
}
