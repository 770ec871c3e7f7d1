using System.Buffers;
using System.Collections.Concurrent;
using System.Text;
using System.Text.Json.Serialization;
using OrleansPbft.Core;

namespace OrleansPbft.Services;

[JsonDerivedType(typeof(AllowClient), "allow")]
[JsonDerivedType(typeof(RemoveClient), "remove")]
[JsonDerivedType(typeof(ListClients), "list")]
internal abstract record ClientCommand
{
    public byte[] Encode() => ServiceJson.Encode(this);
}

/// <summary>Allows a client, named by its id of 32 hexadecimal digits, to use the cluster.</summary>
internal sealed record AllowClient(string Client, string Name) : ClientCommand;

/// <summary>Removes a client. The result lists it, or is empty if it was not on the list.</summary>
internal sealed record RemoveClient(string Client) : ClientCommand;

/// <summary>A query for the next page of clients, by id. An empty id asks for the first page.</summary>
internal sealed record ListClients(string After) : ClientCommand;

/// <summary>A client on the list.</summary>
/// <param name="MayChange">
/// True for a client of the cluster file. It may change the list, and cannot be removed.
/// </param>
/// <param name="By">
/// The id of the client that allowed it, and that alone can remove it. Empty for the clients in the cluster file.
/// </param>
internal sealed record ListedEntry(string Client, string Name, bool MayChange = false, string By = "");

/// <summary>
/// The list of the clients that may use the cluster, as a replicated service. So a change takes effect at all replicas
/// at the same point of the order.
/// </summary>
internal sealed class ClientRegister : IStateMachine, IClientList, ICountedService
{
    public const int MaxClients = 65_536;

    private const int PageSize = 300;

    /// <summary>The <see cref="Work"/> of reading or writing an entry. The size of the results limits how many a request has.</summary>
    private const int StepsOfEntry = 128;

    private readonly OrderedStore _store = new();

    // For each client of the cluster file, how many others it has allowed.
    private readonly Dictionary<string, int> _allowedCounts = new(StringComparer.Ordinal);

    // A copy of the store for other threads: each client, and who allowed it.
    private volatile ConcurrentDictionary<ClientId, ClientId> _allowed = [];

    /// <summary>Starts with the clients in the cluster file, which must be the same at all replicas.</summary>
    public ClientRegister(IEnumerable<(ClientId Client, string Name)> permanent) => SetPermanent(permanent);

    public string Name => $"{IClientList.ServiceName}/1";

    public StateTable State => _store.State;

    /// <summary>The list is bounded, and the members must be able to change while the state is full.</summary>
    bool IStateMachine.ChecksQuota => true;

    public bool WasLastPrivileged { get; private set; }

    public int PermanentClients => _allowedCounts.Count;

    public int Steps { get; private set; }

    public void BeginRequest() => Steps = 0;

    /// <remarks>Every epoch ends with this, so it touches only the rows that change.</remarks>
    public void SetPermanent(IEnumerable<(ClientId Client, string Name)> clients)
    {
        ListedEntry[] permanent =
        [
            .. clients.Select(static one => new ListedEntry($"{one.Client}", one.Name, MayChange: true)),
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
        }

        CountAllowed();
    }

    public ClientId AllowedBy(ClientId client) => _allowed.GetValueOrDefault(client);

    public bool Allows(ClientId client) => _allowed.ContainsKey(client);

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        var command = Decode(operation);
        WasLastPrivileged = command is not ListClients;
        if (command is ListClients)
        {
            Query(operation, result);
            return;
        }

        var by = $"{context.Client}";
        if (Find(by) is not { MayChange: true })
            throw new OperationRejectedException("Only the clients in the cluster file may change the list.");
        if (command is AllowClient { Client: var id, Name: var name })
            Allow(new(id, name, By: by), result);
        else if (command is RemoveClient former)
            Remove(former.Client, by, result);
    }

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result)
    {
        if (Decode(operation) is not ListClients { After: var after })
            throw new OperationRejectedException("Only listing is a query.");
        var entries = _store
            .Scan(new(Encoding.UTF8.GetBytes(after), null))
            .Select(Read)
            .Where(entry => entry.Client != after)
            .Take(PageSize);
        WriteResult([.. entries], result);
    }

    public bool Restore(StateTable state)
    {
        if (!_store.Restore(state))
            return false;
        _allowed = new(
            _store
                .Scan(KeyRange.All)
                .Select(Read)
                .Select(static entry =>
                    KeyValuePair.Create(Parse(entry.Client), entry.MayChange ? default : Parse(entry.By))
                )
        );
        CountAllowed();
        return true;
    }

    // Both write the result first, because that may throw.
    private void Allow(ListedEntry client, IBufferWriter<byte> result)
    {
        if (!TryParse(client.Client, out var id))
            throw new OperationRejectedException("A client's id has 32 hexadecimal digits, in lower case.");
        if (!IClientList.IsName(client.Name))
            throw new OperationRejectedException($"A client's name has {IClientList.NameRule}.");
        var isNew = FindOwn(client.Client, client.By) is null;
        var limit = MaxClients / _allowedCounts.Count;
        if (isNew && _allowedCounts[client.By] >= limit)
            throw new OperationRejectedException($"You have allowed {limit} clients, which is the limit.");
        WriteResult([client], result);
        Put(client);
        if (!isNew)
            return;
        _allowedCounts[client.By]++;
        _allowed[id] = Parse(client.By);
    }

    private void Remove(string client, string by, IBufferWriter<byte> result)
    {
        var known = FindOwn(client, by);
        WriteResult(known is null ? [] : [known], result);
        if (known is null)
            return;
        _store.Delete(Encoding.UTF8.GetBytes(client));
        _allowedCounts[by]--;
        _allowed.TryRemove(Parse(client), out _);
    }

    /// <summary>
    /// Finds a client that <paramref name="by"/> may change. Otherwise one organisation could lock out the clients of
    /// the others.
    /// </summary>
    private ListedEntry? FindOwn(string client, string by) =>
        Find(client) switch
        {
            { MayChange: true } permanent => throw new OperationRejectedException(
                $"{permanent.Name} is in the cluster file, and stays on the list."
            ),
            { } other when other.By != by => throw new OperationRejectedException(
                $"{other.Name} was allowed by {Find(other.By)?.Name}, and only that client can change this."
            ),
            var own => own,
        };

    private ListedEntry? Find(string client) =>
        _store.Find(Encoding.UTF8.GetBytes(client)) is { } entry ? Read(entry) : null;

    private void Put(ListedEntry entry) => _store.Put(Encoding.UTF8.GetBytes(entry.Client), ServiceJson.Encode(entry));

    private ClientCommand Decode(ReadOnlySpan<byte> operation)
    {
        Steps += (2 * StepsOfEntry) + operation.Length; // a command searches, and may write
        return ServiceJson.DecodeOperation<ClientCommand>(operation);
    }

    private ListedEntry Read(Row entry)
    {
        Steps += StepsOfEntry;
        return ServiceJson.Decode<ListedEntry>(entry.Value.Span);
    }

    private static void WriteResult(ListedEntry[] entries, IBufferWriter<byte> result) =>
        ServiceJson.Encode(entries, result);

    private static ClientId Parse(string client) =>
        TryParse(client, out var id) ? id : throw new FormatException($"{client} is not the id of a client.");

    private static bool TryParse(string client, out ClientId id) =>
        ClientId.TryParse(client, out id) && $"{id}" == client; // only the canonical form, because it is a key

    private void CountAllowed()
    {
        var counts = _allowed.CountBy(static pair => pair.Value).ToDictionary();
        _allowedCounts.Clear();
        foreach (var (permanent, _) in _allowed.Where(static pair => pair.Value == default))
            _allowedCounts[$"{permanent}"] = counts.GetValueOrDefault(permanent);
    }
}
