namespace OrleansPbft.Core;

/// <summary>Whether the request with a given number in a <see cref="Session"/> was executed.</summary>
internal enum RequestState
{
    /// <summary>Not executed yet.</summary>
    New,

    /// <summary>Executed; the reply is kept.</summary>
    Executed,

    /// <summary>The number is older than the session's window. The request was executed long ago, or never will be.</summary>
    BelowWindow,
}

/// <summary>The result of an executed request.</summary>
/// <param name="Results">Its encoded results; null when they were dropped to save space.</param>
internal sealed record CachedReply(long Number, SequenceNumber Sequence, Digest Request, ReadOnlyMemory<byte>? Results);

/// <summary>
/// A numbered series of one client's requests with an expiry, as part of the replicated state. The session remembers
/// which numbers in its window were executed, and their results, so that no request executes twice. The <em>session
/// window</em> is the range of recent request numbers that the replicas accept.
/// </summary>
/// <remarks>
/// <para>The replies are stored only in <paramref name="table"/>, so a session takes the same memory however many
/// replies it keeps. A method that reads replies throws <see cref="DamagedStateException"/> if a row is damaged.</para>
/// <para>Each reply is a row. Key: session (i64) ‖ client ‖ request number modulo the window (u16), all big-endian.
/// Version: the request number. Value: <see cref="AllowedBy"/> ‖ sequence number (i64) ‖ request's digest ‖ has results
/// (u8) ‖ results.</para>
/// </remarks>
internal sealed class Session(StateTable table, SessionId id, ClientId client, int window, ClientId allowedBy = default)
{
    private const int KeyBytes = sizeof(long) + ClientId.Bytes + sizeof(ushort);
    private const int ValueHeadBytes = ClientId.Bytes + sizeof(long) + Digest.Bytes + sizeof(byte);

    public SessionId Id => id;

    public ClientId Client => client;

    /// <summary>
    /// The client that had put this session's client on the access list when the session began
    /// (<see cref="IClientList.AllowedBy"/>). The session stores it because the list may change.
    /// </summary>
    public ClientId AllowedBy => allowedBy;

    /// <summary>
    /// The highest executed request number, at which the session's window ends. One request can raise it by at most the
    /// size of the window.
    /// </summary>
    public long Highest { get; private set; }

    public int ResultBytes { get; private set; }

    /// <summary>
    /// The total cost of removing this session's replies and dropping their results, in units that every replica counts
    /// alike (<see cref="Work"/>).
    /// </summary>
    public long WorkDone { get; private set; }

    private long Lowest => Math.Max(1, Highest - window + 1);

    public RequestState StateOf(long number)
    {
        if (number <= Highest - window)
            return RequestState.BelowWindow;
        return Find(number) is null ? RequestState.New : RequestState.Executed;
    }

    public CachedReply ReplyOf(long number) =>
        Find(number) is { } row && TryDecode(row, out _, out var reply)
            ? reply
            : throw new DamagedStateException("It is a session's reply.");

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
            // Delete the replies that leave the window now, not later. The replies are part of the state's digest, so
            // all replicas that have executed the same requests must keep the same replies.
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
            var (key, number) = (row.Key, row.Version);
            if (key.Span.SequenceEqual(SessionTable.GrowthKey))
                continue;
            if (
                key.Length != KeyBytes
                || number < 1
                || BinaryPrimitives.ReadUInt16BigEndian(key.Span[^2..]) != number % window
                || !TryDecode(row, out var allowedBy, out _)
            )
                return null;
            var id = new SessionId(BinaryPrimitives.ReadInt64BigEndian(key.Span));
            var client = new ClientId(BinaryPrimitives.ReadUInt128BigEndian(key.Span[sizeof(long)..]));
            if (sessions is not [.., var last] || (last.Id, last.Client) != (id, client))
                sessions.Add(last = new(table, id, client, window, allowedBy));
            last.Highest = Math.Max(last.Highest, number);
            last.ResultBytes += ResultBytesOf(row);
        }

        return sessions;
    }

    /// <summary>
    /// Drops results until at most <paramref name="maxBytes"/> remain. The order is that of the request numbers, not of
    /// execution, so a client can rely on the results of its highest numbers being kept.
    /// </summary>
    public void DropResults(int maxBytes)
    {
        for (var number = Lowest; ResultBytes > maxBytes && number <= Highest; number++)
        {
            if (ResultBytesOf(Find(number)) > 0)
                Keep(number, ReplyOf(number) with { Results = null });
        }

        if (ResultBytes > maxBytes)
            throw new DamagedStateException("A session's reply is missing.");
    }

    /// <summary>Removes all rows of this session from the table.</summary>
    public void Clear()
    {
        for (var number = Lowest; number <= Highest; number++)
            Keep(number, null);
    }

    private static int ResultBytesOf(Row? row) => row?.Value.Length - ValueHeadBytes ?? 0;

    private static bool TryDecode(Row row, out ClientId allowedBy, [NotNullWhen(true)] out CachedReply? reply)
    {
        (allowedBy, reply) = (default, null);
        var reader = new WireReader(row.Value);
        if (
            !reader.TryReadIdentifier(out var identifier)
            || !reader.TryReadInt64(out var sequence)
            || !reader.TryReadDigest(out var request)
            || !reader.TryReadByte(out var hasResults)
        )
            return false;
        allowedBy = new(identifier);
        reply = new(
            row.Version,
            new(sequence),
            request,
            hasResults == 0 ? default(ReadOnlyMemory<byte>?) : row.Value[ValueHeadBytes..]
        );
        return true;
    }

    /// <summary>
    /// Finds the row of an executed request. In the usual case, the number is above <see cref="Highest"/>, and no row
    /// is read.
    /// </summary>
    private Row? Find(long number) =>
        number <= Highest && table.Get(KeyOf(number)) is { } row && row.Version == number ? row : null;

    /// <summary>Stores a reply in the row for a request number, or removes that row if the reply is null.</summary>
    private void Keep(long number, CachedReply? reply)
    {
        var key = KeyOf(number);
        var replaced = table.Apply(reply is null ? Row.Removal(key) : new(key, number, Encode(reply)));
        ResultBytes += (reply?.Results?.Length ?? 0) - ResultBytesOf(replaced);
        if (reply?.Results is null)
            WorkDone += Work.OfScannedRow + (ResultBytesOf(replaced) / Work.RowBytesPerUnit);
    }

    private byte[] KeyOf(long number)
    {
        var key = new byte[KeyBytes];
        BinaryPrimitives.WriteInt64BigEndian(key, id.Value);
        BinaryPrimitives.WriteUInt128BigEndian(key.AsSpan(sizeof(long)), client.Value);
        BinaryPrimitives.WriteUInt16BigEndian(key.AsSpan(^2), (ushort)(number % window));
        return key;
    }

    private byte[] Encode(CachedReply reply)
    {
        var value = new byte[ValueHeadBytes + (reply.Results?.Length ?? 0)];
        var writer = new WireWriter(value);
        writer.WriteIdentifier(allowedBy.Value);
        writer.WriteInt64(reply.Sequence.Value);
        writer.WriteDigest(reply.Request);
        writer.WriteByte(reply.Results is null ? (byte)0 : (byte)1);
        writer.WriteBytes(reply.Results.GetValueOrDefault().Span);
        return value;
    }
}
