using System.Collections.Concurrent;

namespace OrleansPbft.Services;

[JsonDerivedType(typeof(AllowClient), "allow")]
[JsonDerivedType(typeof(RemoveClient), "remove")]
[JsonDerivedType(typeof(ListClients), "list")]
internal closed record ClientCommand
{
    public byte[] Encode() => ServiceJson.Encode(this);
}

/// <summary>Allows a client, named by its id of 32 hexadecimal digits, to use the cluster.</summary>
/// <param name="Consent">For a new entry, the client's <see cref="KeyConsent"/> to the sender's name on the list, or to a name in that domain.</param>
internal sealed record AllowClient(string Client, string Name, string? Consent = null) : ClientCommand;

/// <summary>Removes a client. The result has the removed entry, or is empty if the client was not on the list.</summary>
internal sealed record RemoveClient(string Client) : ClientCommand;

/// <summary>A query for the next page of clients, by id. An empty id asks for the first page.</summary>
/// <param name="Inherited">True to get the inherited keys, in place of the listed ones.</param>
internal sealed record ListClients(
    string After,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool Inherited = false
) : ClientCommand;

/// <summary>A client on the list, or an inherited key.</summary>
/// <param name="MayChange">
/// True for a permanent client. Such a client may change the list, and cannot be removed by a command.
/// </param>
/// <param name="By">
/// The id of the permanent client that added this entry, and that alone may remove the entry. Empty for permanent
/// clients. An inherited key has the value that it had in the earlier cluster.
/// </param>
internal sealed record ListedEntry(string Client, string Name, bool MayChange = false, string By = "");

/// <summary>
/// Keeps the access list. The list is a replicated service, so a change takes effect at the same sequence number at all
/// replicas.
/// </summary>
internal sealed class ClientRegister : IStateMachine, IClientList, ICountedService
{
    public const int MaxClients = 65_536;

    private const int PageSize = 300;

    // Precedes the id in the row of an inherited key. It sorts after the ids, which are the keys of all other rows.
    // Inherited keys are rows, because a configuration holds only about 2,000 ids, and an export has no configuration.
    private const string InheritedPrefix = "~inherited/";

    private readonly OrderedStore _store = new();

    // For each permanent client, how many other clients it has added to the list.
    private readonly Dictionary<string, int> _allowedCounts = new(StringComparer.Ordinal);

    // A thread-safe copy of the list. Maps each client to the permanent client that added it, or to the default id if
    // the client is permanent itself.
    private volatile ConcurrentDictionary<ClientId, ClientId> _allowed = [];

    // A thread-safe copy of the inherited keys. No key is in both copies.
    private volatile ConcurrentDictionary<ClientId, bool> _inherited = [];

    /// <summary>Starts with the permanent clients, which must be the same at all replicas.</summary>
    public ClientRegister(IEnumerable<(ClientId Client, string Name)> permanent) => SetPermanent(permanent);

    public static string OnlyPermanentClients => new BuiltInError("sender-not-permanent").ToString();

    public string Name => $"{IClientList.ServiceName}/1";

    public StateTable State => _store.State;

    public bool WasLastPrivileged { get; private set; }

    public int PermanentClients => _allowedCounts.Count;

    public int Steps { get; private set; }

    /// <summary>False only in tests whose client ids have no keys.</summary>
    public bool RequiresConsent { get; init; } = true;

    public static KeyRange ListedRows => new([], Encoding.UTF8.GetBytes(InheritedPrefix));

    /// <summary>Opens the table of a stored list, to read or change it outside a replica.</summary>
    public static ClientRegister Open(StateTable table)
    {
        var register = new ClientRegister([]);
        Invariant.Require(register.Restore(table), "the table is that of a list of clients");
        return register;
    }

    public void BeginRequest() => Steps = 0;

    /// <summary>Reads the listed clients, and then the inherited keys.</summary>
    public ListedEntry[] ReadAll() => [.. _store.Scan(KeyRange.All).Select(Read)];

    /// <summary>Replaces the permanent clients, and removes the clients that a departing permanent client had added.</summary>
    /// <remarks>This runs at every change of the cluster's configuration, so it writes only the entries that change.</remarks>
    public void SetPermanent(IEnumerable<(ClientId Client, string Name)> clients)
    {
        ListedEntry[] permanent =
        [
            .. clients.Select(static listed => new ListedEntry($"{listed.Client}", listed.Name, MayChange: true)),
        ];
        var staying = permanent.Select(static entry => Parse(entry.Client)).ToHashSet();
        var leaving = _allowed
            .Where(pair => !staying.Contains(pair.Key) && !staying.Contains(pair.Value))
            .Select(static pair => pair.Key)
            .OrderBy(static client => client.Value);
        foreach (var client in leaving.ToArray())
        {
            _store.Delete(Encoding.UTF8.GetBytes($"{client}"));
            _allowed.TryRemove(client, out _);
        }

        foreach (var entry in permanent.Where(entry => Find(entry.Client) != entry))
        {
            Put(entry);
            _allowed[Parse(entry.Client)] = default;
            RemoveInherited(Parse(entry.Client));
        }

        CountAllowed();
    }

    public ClientId AllowedBy(ClientId client) => _allowed.GetValueOrDefault(client);

    /// <summary>Gets the name of the permanent client that is this client or has allowed it; null if it is not listed.</summary>
    public string? OrganisationOf(ClientId client) =>
        _allowed.TryGetValue(client, out var by) ? Find($"{(by == default ? client : by)}")!.Name : null;

    public bool Allows(ClientId client) => _allowed.ContainsKey(client);

    public bool IsInherited(ClientId client) => _inherited.ContainsKey(client);

    /// <summary>Replaces the inherited keys. Only the founders of a cluster do that.</summary>
    public void SetInherited(IEnumerable<ListedEntry> entries)
    {
        foreach (var client in _inherited.Keys.Order())
            RemoveInherited(client);
        foreach (var entry in entries)
        {
            var client = Parse(entry.Client);
            Invariant.Require(!Allows(client), "a listed key is not inherited, or its removal would not revoke it");
            _store.Put(InheritedKeyOf(entry.Client), ServiceJson.Encode(entry with { MayChange = false }));
            _inherited[client] = true;
        }
    }

    public void RemoveInherited(ClientId client)
    {
        if (_inherited.TryRemove(client, out _))
            _store.Delete(InheritedKeyOf($"{client}"));
    }

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        var hasRoomForSignature = Steps < Work.OfCommandsInRequest;
        var command = Decode(operation);
        if (command is AllowClient { Consent: not null } && !hasRoomForSignature)
            throw new NotExecutedException();
        WasLastPrivileged = command is not ListClients;
        if (command is ListClients)
            Charge(operation); // the frozen price of an ordered list has its bytes twice
        var by = $"{context.Client}";
        Action apply = command switch
        {
            ListClients page => () => List(page, result),
            AllowClient allow => () => Allow(allow, by, result),
            RemoveClient former => () => Remove(former.Client, by, result),
        };
        apply();
    }

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) =>
        List(Decode(operation) as ListClients ?? throw BuiltInError.Reject("list-command-not-read-only"), result);

    public bool Restore(StateTable state)
    {
        if (!_store.Restore(state))
            return false;
        _allowed = new(
            _store
                .Scan(ListedRows)
                .Select(Read)
                .Select(static entry =>
                    KeyValuePair.Create(Parse(entry.Client), entry.MayChange ? default : Parse(entry.By))
                )
        );
        _inherited = new(
            _store.Scan(new(InheritedKeyOf(""), null)).Select(row => KeyValuePair.Create(Parse(Read(row).Client), true))
        );
        CountAllowed();
        return true;
    }

    private static byte[] InheritedKeyOf(string client) => Encoding.UTF8.GetBytes(InheritedPrefix + client);

    private static bool IsInherited(Row row) => row.KeySpan.StartsWith(InheritedKeyOf(""));

    private void List(ListClients page, IBufferWriter<byte> result)
    {
        var (after, isInherited) = page;
        var entries = _store
            .Scan(new(isInherited ? InheritedKeyOf(after) : Encoding.UTF8.GetBytes(after), null))
            .TakeWhile(row => IsInherited(row) == isInherited)
            .Select(Read)
            .Where(entry => entry.Client != after)
            .Take(PageSize);
        WriteResult([.. entries], result);
    }

    private ListedEntry RequireSender(string by) =>
        Find(by) is { MayChange: true } sender ? sender : throw BuiltInError.Reject("sender-not-permanent");

    // Allow and Remove write the result before they change the list. Writing the result may throw, and a failed
    // operation must leave the state unchanged.
    private void Allow(AllowClient command, string by, IBufferWriter<byte> result)
    {
        var sender = RequireSender(by);
        var client = new ListedEntry(command.Client, command.Name, By: sender.Client);
        if (!TryParse(client.Client, out var id))
            throw BuiltInError.Reject("client-id-malformed");
        if (!Domain.IsRole(client.Name))
            throw BuiltInError.Reject("listed-name-malformed");
        var isNew = FindOwn(client.Client, client.By) is null;
        var limit = MaxClients / _allowedCounts.Count;
        if (isNew && _allowedCounts[client.By] >= limit)
            throw BuiltInError.Reject("too-many-clients", limit);
        if (isNew && RequiresConsent)
        {
            Steps += Work.OfMemberSignature;
            KeyConsent.RequireForListing(command.Consent, id, sender.Name);
        }

        WriteResult([client], result);
        Put(client);
        if (!isNew)
            return;
        _allowedCounts[client.By]++;
        _allowed[id] = Parse(client.By);
        RemoveInherited(id); // so that removing the client also revokes its stored work
    }

    private void Remove(string client, string by, IBufferWriter<byte> result)
    {
        RequireSender(by);
        // Only an id may select a row, because the rows of inherited keys also name who had allowed them.
        var known = TryParse(client, out _) ? FindOwn(client, by) : null;
        WriteResult(known is null ? [] : [known], result);
        if (known is null)
            return;
        _store.Delete(Encoding.UTF8.GetBytes(client));
        _allowedCounts[by]--;
        _allowed.TryRemove(Parse(client), out _);
    }

    /// <summary>
    /// Finds a client's entry, and throws unless <paramref name="by"/> added that entry. Without this check, one
    /// organisation could lock out the clients of the others.
    /// </summary>
    private ListedEntry? FindOwn(string client, string by) =>
        Find(client) switch
        {
            { MayChange: true } permanent => throw BuiltInError.Reject("client-permanent", permanent.Name),
            { } other when other.By != by => throw BuiltInError.Reject(
                "client-of-other-owner",
                other.Name,
                Find(other.By)?.Name
            ),
            var own => own,
        };

    private ListedEntry? Find(string client) =>
        _store.Find(Encoding.UTF8.GetBytes(client)) is { } entry ? Read(entry) : null;

    private void Put(ListedEntry entry) => _store.Put(Encoding.UTF8.GetBytes(entry.Client), ServiceJson.Encode(entry));

    private ClientCommand Decode(ReadOnlySpan<byte> operation)
    {
        Charge(operation);
        return ServiceJson.DecodeOperation<ClientCommand>(operation);
    }

    private void Charge(ReadOnlySpan<byte> operation) => Steps += (2 * Work.OfClientEntry) + operation.Length; // as one look-up and one write

    private ListedEntry Read(Row entry)
    {
        Steps += Work.OfClientEntry;
        return ServiceJson.Decode<ListedEntry>(entry.Value.Span);
    }

    private static void WriteResult(ListedEntry[] entries, IBufferWriter<byte> result) =>
        ServiceJson.Encode(entries, result);

    private static ClientId Parse(string client) =>
        TryParse(client, out var id) ? id : throw new FormatException($"{client} is not the id of a client.");

    private static bool TryParse(string client, out ClientId id) =>
        ClientId.TryParse(client, out id) && $"{id}" == client; // the text is a store key, so it must be canonical

    private void CountAllowed()
    {
        var counts = _allowed.CountBy(static pair => pair.Value).ToDictionary();
        _allowedCounts.Clear();
        foreach (var (permanent, _) in _allowed.Where(static pair => pair.Value == default))
            _allowedCounts[$"{permanent}"] = counts.GetValueOrDefault(permanent);
    }
}
