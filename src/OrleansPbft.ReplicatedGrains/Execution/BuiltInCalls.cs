using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Executes the built-in calls, which run no grain method. They read the keys, states and events of grains, and manage
/// the roles of clients.
/// </summary>
/// <param name="transaction">
/// The running transaction. If it has no caller, it acts for this replica's operator, who may read everything.
/// </param>
internal sealed class BuiltInCalls(GrainTransaction transaction, int maxResultBytes)
{
    private readonly RoleCalls _roles = new(transaction);

    /// <summary>
    /// Set if the call waits for new events. The replica then holds the reply back until one of these topics, which
    /// name event logs or keys in them, gets an event. Null if the reply can be sent at once.
    /// </summary>
    public string[]? Awaited { get; private set; }

    /// <exception cref="OperationRejectedException">There is no such call, or its arguments are wrong.</exception>
    /// <exception cref="UnauthorizedAccessException">The caller is not allowed to make this call.</exception>
    public byte[] Run(GrainCall call, bool mayWrite) =>
        call.Call switch
        {
            nameof(GrainCall.ListKeys) => Write(
                GrainRecord.ListKeys(
                    transaction.State,
                    RequireReadable(call, GrainData.Keys),
                    Argument<string?>(call, 1),
                    Argument<int>(call, 2)
                )
            ),
            nameof(GrainCall.FindKeys) => Write(
                IndexesOf(call)
                    .Find(
                        Required<string>(call, 1),
                        Required<RangeQuery>(call, 2),
                        Argument<string?>(call, 3),
                        Argument<int>(call, 4)
                    )
            ),
            nameof(GrainCall.ListIndexes) => Write(IndexesOf(call).List()),
            nameof(GrainCall.ListUnindexedKeys) => Write(
                IndexesOf(call)
                    .ListUnindexed(Required<string>(call, 1), Argument<string?>(call, 2), Argument<int>(call, 3))
            ),
            nameof(GrainCall.Exists) => Write(
                transaction.State.Contains(PathIn(call, RequireReadable(call, GrainData.Keys, hasKey: true)).ToString())
            ),
            nameof(GrainCall.GetState) => GetState(call, RequireReadable(call, GrainData.State, hasKey: true)),
            nameof(GrainCall.ReadEntries) => Write(ReadEntries(call)),
            nameof(GrainCall.ReadEvents) => Write(ReadEvents(call)),
            nameof(GrainCall.WaitForEvents) => WaitForEvents(call),
            nameof(GrainCall.LatestEvent) => Write(GetLatestEvent(call)),
            nameof(GrainCall.ReadHistory) => HistoryJson.Encode(ReadHistory(call)),
            nameof(GrainCall.ReadChanges) => AskFeed(call, feed => feed.ReadChanges(Argument<EventPosition?>(call, 2))),
            nameof(GrainCall.ScanValues) => AskFeed(call, feed => feed.Scan(Required<string>(call, 2))),
            nameof(GrainCall.ReadValue) => ReadValue(call),
            nameof(GrainCall.IsWaiting) => Write(
                new OutboxStore(transaction.State)
                    .Find(Argument<Guid>(call, 0))
                    ?.Waiting.Contains(Required<string>(call, 1)) == true
            ),
            nameof(GrainCall.Answer) when mayWrite => Write(
                new OutboxStore(transaction.State).Answer(
                    transaction,
                    Argument<Guid>(call, 0),
                    Required<MemberAnswer>(call, 1),
                    Required<byte[]>(call, 2)
                )
            ),
            nameof(GrainCall.WhoAmI) => Write(transaction.CallerInfo),
            nameof(GrainCall.CheckSigner) => Write(_roles.CheckSigner(Required<string>(call, 0))),
            nameof(GrainCall.ListClients) => Write(_roles.List(Required<string>(call, 0))),
            nameof(GrainCall.SetRoles) when mayWrite => Write(
                _roles.SetRoles(
                    Required<string>(call, 0),
                    Required<string>(call, 1),
                    Required<string[]>(call, 2),
                    isRelayed: call.Args.Length > 3 && Argument<bool>(call, 3)
                )
            ),
            nameof(GrainCall.AllowUsers) when mayWrite => Write(
                _roles.AllowUsers(Required<string>(call, 0), Argument<UserGrant?>(call, 1))
            ),
            nameof(GrainCall.RemoveRoles) when mayWrite => Write(_roles.RemoveRoles(Required<string>(call, 0))),
            _ => throw new OperationRejectedException(
                mayWrite ? "The call names no grain." : $"{call.Call} is not read-only."
            ),
        };

    private static byte[] Write<T>(T value) => ServiceJson.Encode(value);

    private static T? Argument<T>(GrainCall call, int index)
    {
        try
        {
            return index < call.Args.Length && call.Args[index].Name is null
                ? ServiceJson.Decode<T>(call.Args[index].Json.Span)
                : throw Malformed(call, index);
        }
        catch (Exception problem) when (problem is JsonException or InvalidOperationException)
        {
            throw Malformed(call, index); // the original message may differ between .NET versions
        }
    }

    private static T Required<T>(GrainCall call, int index) => Argument<T>(call, index) ?? throw Malformed(call, index);

    private static OperationRejectedException Malformed(GrainCall call, int index) =>
        new($"Argument {index + 1} of {call.Call} is missing or malformed.");

    private static GrainPath PathIn(GrainCall call, GrainClass grain) =>
        new(grain.Name, grain.Interface.Normalize(Required<string>(call, 1)));

    private IndexQuery IndexesOf(GrainCall call) =>
        new(transaction, transaction.Classes.Get(Required<string>(call, 0)), transaction.Caller);

    private GrainClass RequireReadable(GrainCall call, GrainData data, bool hasKey = false)
    {
        var grain = transaction.Classes.Get(Required<string>(call, 0));
        return RequireReadable(grain, data, hasKey ? PathIn(call, grain).Key : null);
    }

    private GrainClass RequireReadable(GrainClass grain, GrainData data, string? key) =>
        transaction.Caller is not { } caller || grain.AllowsRead(data, transaction.CallerInfo, key)
            ? grain
            : throw new UnauthorizedAccessException(
                grain.DescribeRefusal(data, key, transaction.DescribeReader(caller))
            );

    private byte[] AskFeed<T>(GrainCall call, Func<FeedQuery, T> read)
        where T : class => Write(OpenFeed(call).Answer(Argument<EventPosition?>(call, 1), read));

    private byte[] ReadValue(GrainCall call)
    {
        var (key, offset) = (Required<string>(call, 2), Argument<int>(call, 3));
        return Argument<string?>(call, 4) is { } digest
            ? Write(OpenFeed(call).ReadFurtherPart(key, offset, digest))
            : AskFeed(call, feed => feed.ReadPart(key, offset));
    }

    private EntryPageDocument ReadEntries(GrainCall call)
    {
        var grain = RequireReadable(call, GrainData.State, hasKey: true);
        var query = Required<EntryQuery>(call, 2);
        if (query.Collection == GrainFacet.Journal) // it tells more than the current state does
            RequireReadable(call, GrainData.Events, hasKey: true);
        return new CollectionReader(transaction, grain, PathIn(call, grain), query).Read();
    }

    private FeedQuery OpenFeed(GrainCall call)
    {
        // Without duplicates, the program limits the number of sources.
        var sources = Required<string[]>(call, 0)
            .Distinct()
            .Select(source => RequireSource(GrainPath.Parse(source ?? "") ?? throw Malformed(call, 0)));
        return new(transaction, [.. sources]);
    }

    private FeedSource RequireSource(GrainPath source)
    {
        var (name, member) = source;
        var grain = RequireReadable(transaction.Classes.Get(name), GrainData.Changes, key: null);
        var found = Array.Find(grain.Facets, facet => facet.Member == member);
        var hasFields = grain.Fields.Members.Members is not [];
        if (grain.Name == name && (found is not null || (member == GrainRecord.Fields && hasFields)))
            return new(grain, found);
        var existing = grain
            .Facets.Select(static facet => $"the {(facet.IsCollection ? "collection" : "state")} '{facet.Name}'")
            .Concat(hasFields ? ["its own fields, for MapFields"] : []);
        throw new OperationRejectedException(
            $"{name} has no {(member.EndsWith('/') ? "collection" : "state")} '{member.TrimEnd('/')}'. {grain.Name} has: {string.Join(", ", existing)}."
        );
    }

    /// <summary>
    /// Resolves the name of an event log, checks the caller's access, and returns the key by which to filter the
    /// events.
    /// </summary>
    /// <param name="isForPosition">True if the caller learns only the log's position, and none of its events.</param>
    private (EventLog Log, string? Key) LogOf(string name, string? key, bool isForPosition)
    {
        if (name == EventLog.Observers)
            key = transaction.User is null
                ? $"{transaction.Caller}"
                : throw new UnauthorizedAccessException(
                    "A user may not read the calls of the server's observers. Create the observer directly with the client that ForUser returns."
                );
        else if (name.StartsWith(EventLog.Streams, StringComparison.Ordinal))
            name = StreamPath.Parse($"{name[EventLog.Streams.Length..]}/{key ?? "*"}").Log;
        else if (name == EventLog.Changes && isForPosition)
            key = null;
        else
        {
            var grain = transaction.Classes.Get(name);
            key = key is null ? null : grain.Interface.Normalize(key);
            name = RequireReadable(grain, GrainData.Events, key).Name;
        }

        return (new(transaction.State, name), key);
    }

    private GrainHistoryPage ReadHistory(GrainCall call)
    {
        if (Required<string>(call, 0) == RoleCalls.HistorySubject)
            return _roles.ReadHistory(Required<string>(call, 1), Required<HistoryQuery>(call, 2));
        var grain = RequireReadable(call, GrainData.History, hasKey: true);
        return transaction.History.Read(grain, PathIn(call, grain), Required<HistoryQuery>(call, 2));
    }

    private EventPosition GetLatestEvent(GrainCall call)
    {
        var (log, key) = LogOf(Required<string>(call, 0), Argument<string?>(call, 1), isForPosition: true);
        return log.LatestOf(key);
    }

    private EventPage ReadEvents(GrainCall call)
    {
        var (log, key) = LogOf(Required<string>(call, 0), Argument<string?>(call, 1), isForPosition: false);
        var page = log.Read(key, Argument<EventPosition?>(call, 2), maxResultBytes);
        // Stop at the first stream item that the caller may not read. Skipping the item would leave an unnoticed gap.
        var readable = page
            .Events.TakeWhile(published =>
                published.Publisher is null
                || transaction.Caller is null
                || transaction
                    .Classes.Find(published.Publisher)
                    ?.AllowsRead(GrainData.Events, transaction.CallerInfo, key) == true
            )
            .ToArray();
        if (readable.Length == page.Events.Count)
            return page;
        if (readable is [.., var last])
            return new(readable, last.Position, HasMore: true, IsExpired: false);
        var token = StreamPath.TokenOf(page.Events[0].Position);
        throw new UnauthorizedAccessException(
            $"The next item is of {page.Events[0].Publisher}, whose events this client may not read. See [AllowRead]. To skip it, subscribe with the token ({token.SequenceNumber}, {token.EventIndex})."
        );
    }

    private byte[] WaitForEvents(GrainCall call)
    {
        var (log, key) = LogOf(Required<string>(call, 0), Argument<string?>(call, 1), isForPosition: true);
        if (log.IsAtEnd(key, Argument<EventPosition>(call, 2)))
            Awaited = log.TopicsOf(key);
        return Write<object?>(null);
    }

    /// <summary>
    /// Returns a grain's stored fields and states as JSON, with member names in place of numeric ids, and only the
    /// count of each collection. Returns a JSON null if the grain has neither a record nor waiting work.
    /// </summary>
    private byte[] GetState(GrainCall call, GrainClass grain)
    {
        var path = PathIn(call, grain);
        var stored = transaction.State.FindBytes(path.ToString());
        var work = new Reminders(transaction.State).FindWorkOf(path);
        if (stored is null && work is null)
            return Write<object?>(null);
        var state = new StateView(transaction, call.Call).ToJson(grain, path, stored);
        var reserved = transaction.Relay is null
            ? 0
            : SignedOutcome.Returned([]).Length + SignedOutcome.RepetitionBytes;
        return work?.AddTo(state, transaction.Caller is null ? int.MaxValue : maxResultBytes - reserved) ?? state;
    }
}
