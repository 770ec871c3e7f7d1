using System.Buffers.Binary;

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

/// <summary>The result of an executed request.</summary>
/// <param name="Results">Its encoded results; null when they were dropped to save room.</param>
internal sealed record CachedReply(long Number, SequenceNumber Sequence, Digest Request, byte[]? Results);

/// <summary>One session: its window of executed requests, and their results. Part of the replicated state.</summary>
/// <remarks>
/// Each kept reply is also an entry of <paramref name="table"/>. Key: session (i64) ‖ client ‖ number modulo W (u16),
/// all big-endian. Version: the number. Value: allowed by ‖ n (i64) ‖ request's digest ‖ has results (u8) ‖ results.
/// </remarks>
internal sealed class Session(StateTable table, SessionId id, ClientId client, int window, ClientId allowedBy = default)
{
    private const int KeyBytes = sizeof(long) + ClientId.Bytes + sizeof(ushort);
    private const int ValueHeadBytes = ClientId.Bytes + sizeof(long) + Digest.Bytes + sizeof(byte);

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

    /// <summary>Grows by the <see cref="Work"/> of each row from which a reply or its results are removed.</summary>
    public long WorkDone { get; private set; }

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
        Invariant.Require(StateOf(number) == RequestState.New, "a request is executed at most once");
        if (number > Highest)
        {
            // Forget the numbers that leave the window at once: what is kept must depend only on what was executed.
            var from = Math.Max(Highest + 1, number - window + 1);
            for (var skipped = from; skipped <= number; skipped++)
                Keep(skipped, skipped == number ? reply : null);
            Highest = number;
        }
        else
        {
            Keep(number, reply);
        }

        DropResults(maxBytes);
    }

    /// <summary>Reads all sessions of a table. Null if an entry is invalid, or of another window size.</summary>
    public static List<Session>? ReadAll(StateTable table, int window)
    {
        List<Session> sessions = [];
        foreach (var row in table.Scan(KeyRange.All))
        {
            var (key, number, value) = (row.Key, row.Version, row.Value);
            var reader = new WireReader(value);
            if (
                key.Length != KeyBytes
                || number < 1
                || BinaryPrimitives.ReadUInt16BigEndian(key.Span[^2..]) != number % window
                || !reader.TryReadIdentifier(out var allowedBy)
                || !reader.TryReadInt64(out var sequence)
                || !reader.TryReadDigest(out var request)
                || !reader.TryReadByte(out var hasResults)
            )
                return null;
            var id = new SessionId(BinaryPrimitives.ReadInt64BigEndian(key.Span));
            var client = new ClientId(BinaryPrimitives.ReadUInt128BigEndian(key.Span[sizeof(long)..]));
            if (sessions is not [.., var last] || (last.Id, last.Client) != (id, client))
                sessions.Add(last = new(table, id, client, window, new(allowedBy)));
            last.Highest = Math.Max(last.Highest, number);
            last.Put(
                number,
                new(number, new(sequence), request, hasResults == 0 ? null : value[ValueHeadBytes..].ToArray())
            );
        }

        return sessions;
    }

    /// <summary>
    /// Drops results from the lowest number on, also that of a request that was executed late. So a client can rely on
    /// the newest being kept.
    /// </summary>
    public void DropResults(int maxBytes)
    {
        for (var number = Math.Max(1, Highest - window + 1); ResultBytes > maxBytes && number <= Highest; number++)
        {
            if (Find(number) is { Results: not null } kept && kept.Number == number)
                Keep(number, kept with { Results = null });
        }
    }

    /// <summary>Removes all its entries from the table.</summary>
    public void Clear()
    {
        for (var slot = 0; slot < _replies.Length; slot++)
            Keep(slot, null);
    }

    private CachedReply? Find(long number) => number % window < _replies.Length ? _replies[number % window] : null;

    /// <summary>Sets or empties the place of a number, here and in the table.</summary>
    private void Keep(long number, CachedReply? reply)
    {
        if (reply is null && Find(number) is null)
            return;
        if (reply?.Results is null)
            WorkDone += Work.OfScannedRow + ((Find(number)?.Results?.Length ?? 0) / Work.RowBytesPerUnit);
        Put(number, reply);
        var key = new byte[KeyBytes];
        BinaryPrimitives.WriteInt64BigEndian(key, id.Value);
        BinaryPrimitives.WriteUInt128BigEndian(key.AsSpan(sizeof(long)), client.Value);
        BinaryPrimitives.WriteUInt16BigEndian(key.AsSpan(^2), (ushort)(number % window));
        table.Make(reply is null ? Row.Removal(key) : new(key, number, Encode(reply)));
    }

    private void Put(long number, CachedReply? reply)
    {
        var index = (int)(number % window);
        if (index >= _replies.Length)
            Array.Resize(ref _replies, Math.Min(window, 2 * (index + 1)));
        ResultBytes += (reply?.Results?.Length ?? 0) - (_replies[index]?.Results?.Length ?? 0);
        _replies[index] = reply;
    }

    private byte[] Encode(CachedReply reply)
    {
        var value = new byte[ValueHeadBytes + (reply.Results?.Length ?? 0)];
        var writer = new WireWriter(value);
        writer.WriteIdentifier(allowedBy.Value);
        writer.WriteInt64(reply.Sequence.Value);
        writer.WriteDigest(reply.Request);
        writer.WriteByte(reply.Results is null ? (byte)0 : (byte)1);
        writer.WriteBytes(reply.Results);
        return value;
    }
}
