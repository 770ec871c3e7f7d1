namespace OrleansPbft.Client;

/// <summary>
/// A call of a replicated grain in its wire format:
/// <c>{"grain":"Account","key":"alice","call":"Deposit","args":{"cents":100}}</c>. The call contains no .NET type
/// names, only names that the silo has registered.
/// </summary>
/// <param name="Grain">
/// The name of the grain's interface without the leading I, or the interface's alias. Empty for the built-in calls
/// below, which address the service and not a grain.
/// </param>
/// <param name="Call">The method's name or alias.</param>
/// <param name="Args">
/// As in JSON-RPC, an object keyed by parameter name, or an array. A grain reference sends names, because the replicas
/// may have another version of the method.
/// </param>
/// <param name="Id">
/// An optional idempotency key. A client that repeats a call with the same id before the id expires receives the first
/// result again.
/// </param>
/// <param name="User">
/// The signed-in user on whose behalf a client, such as a web server, calls; null if the client calls for itself.
/// </param>
[JsonConverter(typeof(GrainCallJson))]
internal sealed record GrainCall(
    string Grain,
    string Key,
    string Call,
    GrainArgument[] Args,
    string? Id = null,
    GrainUser? User = null
)
{
    /// <summary>The name of the service that runs replicated grains.</summary>
    public const string Service = PbftServices.Grains;

    public const int MaxIdChars = 200;

    /// <summary>
    /// The members that the caller's version of the arguments' types lacks, and for which the caller has received null.
    /// Only the replicas know whether the defaults of these members are null too. Null if there are none.
    /// </summary>
    public string[]? Skipped { get; init; }

    /// <summary>Explains why a text cannot be a call's id; null if it can.</summary>
    public static string? FindIdProblem(string id) =>
        id.Length is > 0 and <= MaxIdChars ? null : $"The id of a call has 1 to {MaxIdChars} characters.";

    /// <summary>
    /// Reads the target of a call, such as <c>Account/alice.Deposit</c>, from the first bytes of an operation. Returns
    /// null if the operation is not a grain call.
    /// </summary>
    public static string? NameIn(ReadOnlySpan<byte> operation, bool withKey = true)
    {
        if (operation is [>= 0x80, ..])
            operation = operation[1..]; // skips the byte that addresses the service
        if (FileOperation.Matches(operation))
            return "the transfer of a file";
        if (!operation.StartsWith("{\"grain\":\""u8))
            return null;
        var texts = new string?[3];
        var reader = new Utf8JsonReader(operation, isFinalBlock: false, default);
        try
        {
            reader.Read();
            for (var i = 0; i < texts.Length; i++)
            {
                if (!reader.Read() || !reader.Read() || reader.TokenType != JsonTokenType.String)
                    return null;
                texts[i] = reader.GetString();
            }
        }
        // Any client can send malformed JSON.
        catch (Exception problem) when (problem is JsonException or InvalidOperationException)
        {
            return null;
        }

        return texts[0]!.Length == 0 ? texts[2] : $"{texts[0]}{(withKey ? "/" + texts[1] : "")}.{texts[2]}";
    }

    /// <summary>
    /// Asks for the <see cref="GrainContract"/> of every grain type. The replicas answer this call only as an unordered
    /// read.
    /// </summary>
    public static GrainCall Describe { get; } = new("", "", nameof(Describe), []);

    /// <summary>
    /// Runs the next due item of scheduled work. The result is false if none was due. A poll is a request of such
    /// operations.
    /// </summary>
    public static GrainCall Remind { get; } = new("", "", nameof(Remind), []);

    /// <summary>
    /// Asks for the caller's own <see cref="ClientInfo"/>, which is null if <see cref="SetRoles"/> has not given the
    /// caller a name.
    /// </summary>
    public static GrainCall WhoAmI { get; } = new("", "", nameof(WhoAmI), []);

    /// <summary>Asks for one page of the keys of the existing grains of a type, as a <see cref="KeyPage"/>.</summary>
    public static GrainCall ListKeys(string grain, string? after, int limit) =>
        With(nameof(ListKeys), grain, after, limit);

    /// <summary>Asks for an <see cref="IndexPage"/> of the grains whose indexed values are in a range.</summary>
    public static GrainCall FindKeys(
        string grain,
        string index,
        RangeQuery range,
        string? after,
        int limit,
        bool allowsIncomplete = false
    ) =>
        allowsIncomplete
            ? With(nameof(FindKeys), grain, index, range, after, limit, true)
            : With(nameof(FindKeys), grain, index, range, after, limit);

    /// <summary>Asks for the <see cref="IndexStatus"/> of each index of a grain type that the caller may query.</summary>
    public static GrainCall ListIndexes(string grain) => With(nameof(ListIndexes), grain);

    /// <summary>Asks for a <see cref="KeyPage"/> of the grains that <see cref="IndexStatus.Unindexed"/> counts.</summary>
    public static GrainCall ListUnindexedKeys(string grain, string index, string? after, int limit) =>
        With(nameof(ListUnindexedKeys), grain, index, after, limit);

    /// <summary>Asks for the <see cref="MigrationStatus"/> of a grain type, with the failed grains after a key.</summary>
    public static GrainCall GetMigrationStatus(string grain, string? after) =>
        With(nameof(GetMigrationStatus), grain, after);

    /// <summary>Asks for the <see cref="CallIdOutcome"/> of a call.</summary>
    /// <param name="client">The id or the name of the key that has signed the call; null for the asker's.</param>
    /// <param name="user">The user for whom that key has called; null for none, or for the asker's own user.</param>
    public static GrainCall GetOutcome(string id, string? client = null, string? user = null) =>
        With(nameof(GetOutcome), id, client, user);

    /// <summary>
    /// Asks for the text of the <see cref="SchemaLine"/> of a grain type's code, with only its states or only one method.
    /// With a method, a question mark ends the type of each parameter and member that may be null, and each that may be
    /// left out has a default.
    /// </summary>
    public static GrainCall GetSchema(string grain, string? method = null) => With(nameof(GetSchema), grain, method);

    /// <summary>Asks whether anything is stored for a grain.</summary>
    public static GrainCall Exists(string grain, string key) => With(nameof(Exists), grain, key);

    /// <summary>Asks for an object with a grain's fields and states; null if it does not exist.</summary>
    public static GrainCall GetState(string grain, string key) => With(nameof(GetState), grain, key);

    /// <summary>Asks for the <see cref="ValuePart"/> that begins at an offset in the result of <see cref="GetState"/>.</summary>
    /// <param name="digest">Null for the first part, and for a further part the <see cref="ValuePart.Digest"/> of the first.</param>
    public static GrainCall ReadState(string grain, string key, int offset, string? digest) =>
        With(nameof(ReadState), grain, key, offset, digest);

    /// <summary>Like <see cref="ListKeys"/>, for a <see cref="StatePage"/>. A state that fits no page is null there.</summary>
    /// <remarks>Only the operator sets <paramref name="isOfCopy"/>, for records that were copied out of a replica.</remarks>
    public static GrainCall ListStates(string grain, string? after, int limit, bool isOfCopy = false) =>
        isOfCopy ? With(nameof(ListStates), grain, after, limit, true) : With(nameof(ListStates), grain, after, limit);

    /// <summary>Like <see cref="FindKeys"/>, for a page as in <see cref="ListStates"/>.</summary>
    public static GrainCall FindStates(
        string grain,
        string index,
        RangeQuery range,
        string? after,
        int limit,
        bool allowsIncomplete
    ) => With(nameof(FindStates), grain, index, range, after, limit, allowsIncomplete);

    /// <summary>Asks for a page of one of a grain's durable collections, as an <see cref="EntryPageDocument"/>.</summary>
    public static GrainCall ReadEntries(string grain, string key, EntryQuery query) =>
        With(nameof(ReadEntries), grain, key, query);

    /// <summary>
    /// Asks for the next page of published events, as an <see cref="EventPage"/>. A null key selects the events of all
    /// keys.
    /// </summary>
    /// <param name="log">The name of a grain type, or of another log of events.</param>
    public static GrainCall ReadEvents(string log, string? key, EventPosition? after) =>
        With(nameof(ReadEvents), log, key, after);

    /// <summary>
    /// A long poll that the replicas answer when the log may have events after the position. The result is always null,
    /// so the client then calls <see cref="ReadEvents"/>.
    /// </summary>
    public static GrainCall WaitForEvents(string log, string? key, EventPosition after) =>
        With(nameof(WaitForEvents), log, key, after);

    /// <summary>
    /// Asks for the <see cref="EventPosition"/> after which the future events of a key come. A null key selects the
    /// events of all keys.
    /// </summary>
    public static GrainCall LatestEvent(string log, string? key = null) => With(nameof(LatestEvent), log, key);

    /// <summary>Asks for a <see cref="GrainHistoryPage"/>.</summary>
    public static GrainCall ReadHistory(string grain, string key, HistoryQuery query) =>
        With(nameof(ReadHistory), grain, key, query);

    /// <summary>
    /// Asks for the stored grain data that has changed after a position in the change feed. The result is a
    /// <see cref="FeedAnswer{T}"/> with a <see cref="ChangePage"/>.
    /// </summary>
    /// <param name="sources">
    /// The data to read, without duplicates. Each source is a grain type, a slash, and the stored name of the grain's
    /// fields, of a state or of a collection.
    /// </param>
    /// <param name="seen">The <see cref="FeedAnswer{T}.Latest"/> of the previous call; null for none.</param>
    /// <param name="after">The position; null for an empty page at the end of the feed.</param>
    public static GrainCall ReadChanges(string[] sources, EventPosition? seen, EventPosition? after) =>
        With(nameof(ReadChanges), sources, seen, after);

    /// <summary>Asks for a <see cref="FeedAnswer{T}"/> with the next <see cref="ScanPage"/> of all stored data.</summary>
    /// <param name="after">The previous page's <see cref="ScanPage.Next"/>; empty for the first page.</param>
    /// <inheritdoc cref="ReadChanges"/>
    public static GrainCall ScanValues(string[] sources, EventPosition? seen, string after) =>
        With(nameof(ScanValues), sources, seen, after);

    /// <summary>Asks for the <see cref="ValuePart"/> that begins at an offset in one value.</summary>
    /// <param name="key">The key of the grain's record or of the collection entry in the replicated state.</param>
    /// <param name="digest">
    /// Null for the first part, which comes in a <see cref="FeedAnswer{T}"/>. For a further part, the
    /// <see cref="ValuePart.Digest"/> of the first. A further part comes alone, so that the replicas' answers are equal
    /// while other grains change.
    /// </param>
    /// <inheritdoc cref="ReadChanges"/>
    public static GrainCall ReadValue(string source, EventPosition? seen, string key, int offset, string? digest) =>
        With(nameof(ReadValue), new[] { source }, seen, key, offset, digest);

    /// <summary>Asks whether a request in the grains' outbox is still waiting for the answer of a member.</summary>
    public static GrainCall IsWaiting(Guid request, string member) => With(nameof(IsWaiting), request, member);

    /// <summary>
    /// Submits a member's signed answer to a request in the grains' outbox. The result is false if the request is no
    /// longer waiting for that member.
    /// </summary>
    /// <param name="answer">A <c>MemberAnswer</c>, which the project of the replicated grains declares.</param>
    public static GrainCall Answer(Guid request, object answer, byte[] signature) =>
        With(nameof(Answer), request, answer, signature);

    /// <summary>
    /// Submits a member's signed decision to retry or to discard failed work. The result is how many more members must
    /// discard the work, or null if there is no such work.
    /// </summary>
    /// <param name="decision">A <c>WorkDecision</c>, which the project of the replicated grains declares.</param>
    public static GrainCall DecideWork(object decision, byte[] signature) =>
        With(nameof(DecideWork), decision, signature);

    /// <summary>Asks for the page of <see cref="ClientInfo"/>s that follows a client id. An empty page ends the list.</summary>
    public static GrainCall ListClients(string after) => With(nameof(ListClients), after);

    /// <summary>Gives a client a name, or replaces its roles.</summary>
    /// <param name="client">The client's id. To get a name from a domain, its <see cref="KeyConsent"/> instead.</param>
    /// <param name="isRelayed">True to set <see cref="ClientInfo.IsRelayed"/>. Only removing the name clears that.</param>
    /// <param name="movesUser">True to give a name for which a server has acted.</param>
    public static GrainCall SetRoles(
        string client,
        string name,
        string[] roles,
        bool isRelayed = false,
        bool movesUser = false
    ) =>
        isRelayed || movesUser
            ? With(nameof(SetRoles), client, name, roles, isRelayed, movesUser)
            : With(nameof(SetRoles), client, name, roles);

    /// <summary>Asks why the caller may not relay the <see cref="SignedCall"/>s of a key. The result is null if it may.</summary>
    public static GrainCall CheckSigner(string signer) => With(nameof(CheckSigner), signer);

    /// <summary>Replaces the users for whom a client may call; null for none.</summary>
    public static GrainCall AllowUsers(string client, UserGrant? users) => With(nameof(AllowUsers), client, users);

    /// <summary>Asks for an array with a domain's <see cref="PublishedKey"/>, which is empty if there is none.</summary>
    public static GrainCall GetSealingKey(string domain) => With(nameof(GetSealingKey), domain);

    /// <summary>Replaces a domain's sealing key.</summary>
    public static GrainCall SetSealingKey(PublishedKey key) => With(nameof(SetSealingKey), key);

    /// <summary>Removes the name and all roles of a client.</summary>
    public static GrainCall RemoveRoles(string client) => With(nameof(RemoveRoles), client);

    /// <inheritdoc cref="ServiceJson.DecodeOperation"/>
    public static GrainCall Decode(ReadOnlySpan<byte> operation)
    {
        try
        {
            return GrainCallJson.Parse(operation);
        }
        catch (JsonException)
        {
            throw ServiceJson.Malformed();
        }
    }

    /// <summary>
    /// Hashes the user of a call from <see cref="Encode"/>, or the signer of a token, without decoding the rest. Null if
    /// there is none. The hash has a random seed, so that no user can choose to collide with another.
    /// </summary>
    public static int? HashUser(ReadOnlySpan<byte> operation)
    {
        if (operation is [>= 0x80, ..])
            operation = operation[1..]; // skips the byte that addresses the service
        if (FileOperation.Matches(operation))
            return nameof(FileOperation).GetHashCode(StringComparison.Ordinal); // transfers take turns with users
        if (SignedCall.IsToken(operation))
            return SignedCall.PeekSigner(operation) is { } signer
                ? signer.ToString().GetHashCode(StringComparison.Ordinal)
                : null;
        var start = operation.EndsWith("]}}"u8) ? operation.LastIndexOf(",\"user\":{"u8) : -1;
        if (start < 0)
            return null;
        HashCode hash = default;
        hash.AddBytes(operation[start..]);
        return hash.ToHashCode();
    }

    /// <summary>
    /// True if an encoded call has an <see cref="Id"/>, or asks for the outcome of one of its sender's ids. False for
    /// malformed JSON, which replicas refuse.
    /// </summary>
    public static bool UsesOwnId(ReadOnlyMemory<byte> operation)
    {
        try
        {
            return (operation.Span.IndexOf("\"id\""u8) >= 0 || operation.Span.IndexOf("\"GetOutcome\""u8) >= 0)
                && Decode(operation.Span)
                    is { Id: not null }
                        or { Grain: "", Call: nameof(GetOutcome), Args: [_, { Json.Span: [(byte)'n', ..] }, ..] };
        }
        catch (OperationRejectedException)
        {
            return false;
        }
    }

    /// <summary>
    /// Appends the flags without which a silo of 1.0.0 omits retired members and call ids from a page of events or of a
    /// history. A rolling restart from that release needs them, and later silos ignore them.
    /// </summary>
    public GrainCall InFull() => this with { Args = [.. Args, .. With(Call, true, true).Args] };

    /// <summary>Lets a query of the change feed accept <see cref="FeedAnswer{T}.Owners"/>. A silo of 1.0.0 ignores that.</summary>
    /// <param name="only">For a scan, the path of the only grain to read; null for all.</param>
    public GrainCall AsOwner(string? only = null) => this with { Args = [.. Args, .. With(Call, true, only).Args] };

    public byte[] Encode()
    {
        using var buffer = JsonBuffer.Rent();
        GrainCallJson.Write(buffer.Writer, this);
        return buffer.Written.ToArray();
    }

    private static GrainCall With(string call, params object?[] args) =>
        new(
            "",
            "",
            call,
            Array.ConvertAll(args, static argument => new GrainArgument(Name: null, ServiceJson.Encode(argument)))
        );
}
