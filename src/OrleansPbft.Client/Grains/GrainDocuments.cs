namespace OrleansPbft;

/// <summary>One page of the keys of the existing grains of one type, sorted by their UTF-8 bytes.</summary>
public sealed record KeyPage
{
    [JsonConstructor]
    internal KeyPage(IReadOnlyList<string> keys, string? next)
    {
        Keys = keys;
        Next = next;
    }

    /// <summary>The keys. If the keys are long, a page may have fewer keys than requested.</summary>
    public IReadOnlyList<string> Keys { get; internal init; }

    /// <summary>The value to pass as <c>after</c> for the next page; null if this is the last one.</summary>
    public string? Next { get; internal init; }
}

/// <summary>
/// The name and the roles of a client. They are assigned by a <em>role authority</em>: a client that the cluster's
/// configuration allows to do so.
/// </summary>
public sealed record ClientInfo
{
    [JsonConstructor]
    internal ClientInfo(ClientId id, string name, IReadOnlyList<string> roles)
    {
        Id = id;
        Name = name;
        Roles = roles;
    }

    // The stored form takes the fields that an earlier release did not write from this constructor.
    private ClientInfo()
        : this(default, "", []) { }

    /// <summary>The client's id.</summary>
    public ClientId Id { get; internal init; }

    /// <summary>The client's name, which is unique in the cluster.</summary>
    public string Name { get; internal init; }

    /// <summary>The client's roles, in ordinal order.</summary>
    public IReadOnlyList<string> Roles { get; internal init; }

    /// <summary>The users on whose behalf the client may call grains. Null if the client may call only for itself.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull), JsonInclude]
    public UserGrant? Users { get; internal init; }

    /// <summary>
    /// The organisation that vouches for the name: the part after the <c>@</c>, or, for a name without an <c>@</c>, the
    /// domain that an import assigned. Null for other names.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull), JsonInclude]
    public string? Domain { get; internal init; }

    /// <summary>True for a user's key, whose signed calls any named client of its domain may relay.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault), JsonInclude]
    public bool IsRelayed { get; internal init; }

    /// <summary>
    /// True if a server made calls for this name before the name was assigned to a key. Anything that the server set up
    /// in grains, such as an allowance, remains in force.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault), JsonInclude]
    public bool IsMovedFromServer { get; internal init; }
}

/// <summary>Allows a client, such as a web server, to call grains on behalf of the users of one domain.</summary>
public sealed record UserGrant
{
    /// <summary>Creates a grant. The replicas validate it when a role authority assigns it.</summary>
    public UserGrant(string domain, IReadOnlyList<string> roles)
    {
        Domain = domain;
        Roles = roles;
    }

    /// <summary>
    /// The part of the users' names after the <c>@</c>: 1 to 64 lowercase letters, digits, dots, dashes and
    /// underscores.
    /// </summary>
    public string Domain { get; }

    /// <summary>The roles that the client may claim for its users, at most 32.</summary>
    public IReadOnlyList<string> Roles { get; }
}

/// <summary>The user on whose behalf a client claims to call.</summary>
/// <param name="Name">The user's name with its domain, such as <c>ada@bank-a</c>.</param>
/// <param name="Roles">The claimed roles. Roles that are not in the client's <see cref="UserGrant"/> are ignored.</param>
internal sealed record GrainUser(string Name, string[] Roles)
{
    /// <summary>Puts a login into a domain. Its own @ is escaped, so that it cannot name another domain.</summary>
    public static GrainUser Of(string login, string domain, IEnumerable<string> roles) =>
        new(
            $"{login.Replace("%", "%25", StringComparison.Ordinal).Replace("@", "%40", StringComparison.Ordinal)}@{domain}",
            [.. roles.Distinct().Order(StringComparer.Ordinal)]
        );
}

/// <summary>Pending scheduled work, or a pending outbox request.</summary>
/// <param name="Name">Describes the work for an operator.</param>
/// <param name="Since">When the work was first due, in microseconds of agreed time. That may be in the future.</param>
internal sealed record WaitingWork(string Name, long Since);

/// <param name="Kept">The one-way calls and stream items that have failed, and wait for a member's decision.</param>
/// <param name="Gaps">The subscriptions that have missed items.</param>
internal sealed record FailedWorkCount(long Kept, long Gaps);

/// <summary>Reports the backlog of a service's scheduled work and of its outbox.</summary>
internal interface IBacklogSource
{
    /// <summary>The oldest reminder, one-way call, stream item or callback; null for none. Thread-safe.</summary>
    WaitingWork? OldestWork { get; }

    /// <summary>Old work that cannot run yet, with its cause in its name; null if no work is held. Thread-safe.</summary>
    WaitingWork? OldestHeld { get; }

    /// <summary>Thread-safe.</summary>
    FailedWorkCount FailedWork { get; }

    /// <summary>Names some work that has failed and is tried again, with its error; null for none. Thread-safe.</summary>
    string? RetriedWork { get; }

    /// <summary>The oldest unanswered request of the outbox; null for none. Thread-safe.</summary>
    WaitingWork? OldestRequest { get; }

    /// <summary>The sum of <see cref="IndexStatus.Unindexed"/> over all indexes. Thread-safe.</summary>
    long UnindexedGrains { get; }

    /// <summary>The sum of <see cref="MigrationStatus.Failed"/> over all grain types. Thread-safe.</summary>
    long UnmigratedGrains { get; }

    /// <summary>The call ids that wait for their expiry. Thread-safe.</summary>
    CallIdUsage CallIds { get; }

    /// <summary>The number of unanswered requests by member name, without the members that have none. Thread-safe.</summary>
    IReadOnlyDictionary<string, int> Waiting { get; }
}

/// <summary>The response to a projection's query.</summary>
/// <param name="Latest">The end of the change feed. The values in the answer are those at this position.</param>
/// <param name="Content">
/// Null if the caller's earlier answers come from another sequence of batches, such as the one before a restore.
/// </param>
internal sealed record FeedAnswer<T>(EventPosition Latest, T? Content)
    where T : class
{
    /// <summary>For each source, the owners to whose grains the answer is limited, or else null. Null if none is limited.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string?[]? Owners { get; init; }
}

/// <summary>
/// A part of a grain's fields, of a state or of a collection entry, as the grain's class reads that value now. The
/// bytes are in the stored form, with the names of all members.
/// </summary>
/// <param name="Bytes">The part; null if the value does not exist, cannot be read, or has another digest.</param>
/// <param name="Length">The length of the whole value, in bytes.</param>
/// <param name="Digest">The SHA-256 of the whole value. Set only if the value has several parts.</param>
/// <param name="Problem">Why the value cannot be read; otherwise null.</param>
internal sealed record ValuePart(byte[]? Bytes, int Length, string? Digest, string? Problem);

/// <summary>The current contents of the values that changed up to a position in the change feed.</summary>
/// <param name="Values">
/// A sequence of MessagePack items. Each key of the replicated state (a string) is followed by a pair for each source
/// that includes the key: the source's index, and the value. A value is binary, nil if it does not exist, a string with
/// the reason if it cannot be read, or true if it must be fetched as <see cref="ValuePart"/>s. A handover of a grain is a
/// key without pairs.
/// </param>
/// <param name="Position">The position after which the next page starts.</param>
/// <param name="IsExpired">True if the requested changes are no longer kept.</param>
internal sealed record ChangePage(byte[] Values, EventPosition Position, bool IsExpired);

/// <summary>One page of all existing values, in the order of their keys.</summary>
/// <param name="Values">The values, in the format of <see cref="ChangePage.Values"/>.</param>
/// <param name="Next">The key after which the next page starts; null if this is the last page.</param>
internal sealed record ScanPage(byte[] Values, string? Next);

/// <summary>An event that a grain has published.</summary>
/// <param name="Namespace">The namespace in the alias of the event's class, or else of that class; null for none.</param>
internal sealed record GrainEventDocument(
    EventPosition Position,
    DateTimeOffset Time,
    string Key,
    string Name,
    JsonElement Data,
    string? Namespace = null
)
{
    private const int FixedJsonBytes = 172; // the names of the members, and the longest position and time
    private const int EscapeBytes = 6;

    private static readonly SearchValues<char> Unescaped = SearchValues.Create(
        " -./:@_0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
    );

    /// <summary>For an event of a stream, the type of the publishing grain.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Publisher { get; init; }

    /// <summary>
    /// The data in the stored form, if that has the ids of members beside their names. With the ids, a class can read
    /// an event although its members have been renamed.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public byte[]? Stored { get; init; }

    /// <summary>The members that the event's classes have retired, such as <c>Paid.note</c>; null for none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string[]? Retired { get; init; }

    /// <summary>Bounds the size of the event in a page, so that a replica encodes the event only once.</summary>
    public int GetMaxJsonBytes()
    {
        var data = JsonMarshal.GetRawUtf8Value(Data); // StoredForm has escaped all but some plus signs
        var texts = BytesOf(Key) + BytesOf(Name) + BytesOf(Namespace) + BytesOf(Publisher);
        return FixedJsonBytes
            + texts
            + (Retired?.Sum(static name => BytesOf($""","retired":["{name}"]""")) ?? 0)
            + data.Length
            + (EscapeBytes * data.Count((byte)'+'))
            + Base64.GetMaxEncodedToUtf8Length(Stored?.Length ?? 0);

        static int BytesOf(ReadOnlySpan<char> text) =>
            text.Length + (EscapeBytes * (text.Length - text.CountAny(Unescaped)));
    }
}

/// <summary>The next events for a subscriber.</summary>
/// <param name="Position">The position after which the next page starts.</param>
/// <param name="HasMore">True if there are events after that position.</param>
/// <param name="IsExpired">
/// True if the subscriber's position is refused. The page's position is then where the subscriber can resume.
/// </param>
/// <param name="IsForeign">
/// True if the position is rejected because the log never contained it, not because it is too old.
/// </param>
internal sealed record EventPage(
    IReadOnlyList<GrainEventDocument> Events,
    EventPosition Position,
    bool HasMore,
    bool IsExpired,
    bool IsForeign = false
);

/// <summary>The type and the fields of an exception that a grain threw. The message is sent separately.</summary>
/// <param name="Type">The full name of the exception's class, a comma, and the name of the assembly.</param>
/// <param name="Fields">An object with the fields that the application declared.</param>
internal sealed record ExceptionDetails(string Type, JsonElement Fields)
{
    /// <summary>The <see cref="ArgumentException.ParamName"/>; null if it has none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Parameter { get; init; }

    /// <summary>The full name of the exception's class, without the assembly.</summary>
    [JsonIgnore]
    public string ClassName => Type.Split(',')[0];
}

/// <summary>The grain calls that one replica executed for one ordered operation.</summary>
/// <param name="Time">The agreed time of the operation's batch.</param>
/// <param name="Client">The id of the client that signed the operation.</param>
/// <param name="Calls">The operation's first hundred calls, in the order in which they began.</param>
internal sealed record GrainOperationTrace(
    long Sequence,
    int Position,
    DateTimeOffset Time,
    string Client,
    IReadOnlyList<GrainCallTrace> Calls
)
{
    /// <summary>
    /// The name of the user, or else the current name or the id of the client whose rights the calls had. Null for work
    /// without a caller, such as a reminder.
    /// </summary>
    public string? Caller { get; init; }

    /// <summary>The id that the caller has given the call; null for none.</summary>
    public string? CallId { get; init; }

    /// <summary>True for a read that was ordered, as each signed read is.</summary>
    public bool IsReadOnly => Calls is [{ IsReadOnly: true }, ..];
}

/// <summary>One call of a grain.</summary>
/// <param name="Method">The name of the method or reminder.</param>
/// <param name="Depth">How many calls it is nested in.</param>
internal sealed record GrainCallTrace(string Grain, string Key, string Method, int Depth)
{
    /// <summary>The work that the call did, including nested calls, in steps.</summary>
    public int Steps { get; set; }

    /// <summary>The message of the exception that the call threw, or null if the call succeeded.</summary>
    public string? Error { get; set; }

    /// <summary>The client whose rights the call had; null for none. A client that only polls for work is no caller.</summary>
    [JsonIgnore]
    public ClientId? Client { get; set; }

    /// <summary>The name of the user for whom that client called; null for none.</summary>
    [JsonIgnore]
    public string? User { get; set; }

    /// <inheritdoc cref="GrainOperationTrace.CallId"/>
    [JsonIgnore]
    public string? CallId { get; set; }

    [JsonIgnore]
    public bool IsReadOnly { get; set; }

    /// <summary>When the call began, as a <see cref="Stopwatch"/> timestamp.</summary>
    [JsonIgnore]
    public long Began { get; set; }

    /// <summary>When the call ended, as a <see cref="Stopwatch"/> timestamp.</summary>
    [JsonIgnore]
    public long Ended { get; set; }

    public override string ToString() => $"{Grain}/{Key}.{Method}";
}

/// <summary>A service that records its grain calls, so that a trace can show them under the batch's execution span.</summary>
internal interface ICallRecorder
{
    /// <summary>The first calls of a batch that was just executed, in the order in which they began.</summary>
    IEnumerable<GrainCallTrace> CallsIn(long sequence);
}
