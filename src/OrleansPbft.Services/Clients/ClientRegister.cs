using System.Buffers;
using System.Collections.Concurrent;
using System.Text;
using System.Text.Json.Serialization;
using OrleansPbft.Core;

namespace OrleansPbft.Services;

/// <summary>A command to the list of clients.</summary>
[JsonDerivedType(typeof(AllowClient), "allow")]
[JsonDerivedType(typeof(RemoveClient), "remove")]
[JsonDerivedType(typeof(ListClients), "list")]
internal abstract record ClientCommand
{
    public byte[] Encode() => ServiceJson.Encode(this);
}

/// <summary>Allows a client to use the cluster.</summary>
/// <param name="Client">The client's id, in 32 hexadecimal digits.</param>
/// <param name="Name">Its name for people.</param>
internal sealed record AllowClient(string Client, string Name) : ClientCommand;

/// <summary>Takes a client off the list. The answer is the client, or nobody if it was not there.</summary>
/// <param name="Client">The client's id.</param>
internal sealed record RemoveClient(string Client) : ClientCommand;

/// <summary>Lists clients in the order of their ids. This is a query.</summary>
/// <param name="After">The id after which to begin; empty for all.</param>
internal sealed record ListClients(string After) : ClientCommand;

/// <summary>A client on the list.</summary>
/// <param name="Client">Its id, in 32 hexadecimal digits.</param>
/// <param name="Name">Its name for people.</param>
/// <param name="MayChange">
/// True if it may change the list, and always stays on it. These are the clients in the cluster file.
/// </param>
/// <param name="By">
/// The id of the client that allowed it, and that alone can remove it. Empty for the clients in the cluster file.
/// </param>
internal sealed record ListedEntry(string Client, string Name, bool MayChange = false, string By = "");

/// <summary>
/// The list of the clients that may use the cluster, as a replicated service. So a change takes effect at all replicas
/// at the same point of the order.
/// </summary>
internal sealed class ClientRegister : IStateMachine, IClientList
{
    /// <summary>The most clients on the list.</summary>
    public const int MaxClients = 65_536;

    private const int MaxListed = 300; // in one answer

    private readonly OrderedStore _store = new();

    // How many clients each of those in the cluster file has allowed.
    private readonly Dictionary<string, int> _places = new(StringComparer.Ordinal);

    // What the store has, for other threads: each client, and who allowed it.
    private volatile ConcurrentDictionary<ClientId, ClientId> _allowed = [];

    /// <summary>Starts with the clients in the cluster file, which must be the same at all replicas.</summary>
    public ClientRegister(IEnumerable<(ClientId Client, string Name)> first)
    {
        ArgumentNullException.ThrowIfNull(first);
        SetPermanent(first);
    }

    /// <inheritdoc/>
    public string Name => $"{IClientList.ServiceName}/1";

    /// <inheritdoc/>
    public StateTree State => _store.State;

    /// <summary>The list is bounded, and the members must be able to change while the state is full.</summary>
    bool IStateMachine.ChecksQuota => true;

    /// <inheritdoc/>
    public int PermanentClients => _places.Count;

    /// <inheritdoc/>
    public void SetPermanent(IEnumerable<(ClientId Client, string Name)> clients)
    {
        ListedEntry[] permanent =
        [
            .. clients.Select(static one => new ListedEntry($"{one.Client}", one.Name, MayChange: true)),
        ];
        var staying = permanent.Select(static one => one.Client).ToHashSet(StringComparer.Ordinal);
        foreach (
            var one in _store
                .From([])
                .Select(Read)
                .Where(one => !staying.Contains(one.MayChange ? one.Client : one.By))
                .ToArray()
        )
            _store.Delete(Encoding.UTF8.GetBytes(one.Client));
        foreach (var one in permanent.Where(one => Find(one.Client) != one))
            Put(one);
        ReadAllowed();
    }

    /// <inheritdoc/>
    public ClientId AllowedBy(ClientId client) => _allowed.GetValueOrDefault(client);

    /// <inheritdoc/>
    public bool Allows(ClientId client) => _allowed.ContainsKey(client);

    /// <inheritdoc/>
    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        var command = ServiceJson.DecodeOperation<ClientCommand>(operation);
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

    /// <inheritdoc/>
    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result)
    {
        if (ServiceJson.DecodeOperation<ClientCommand>(operation) is not ListClients { After: var after })
            throw new OperationRejectedException("Only listing is a query.");
        var entries = _store
            .From(Encoding.UTF8.GetBytes(after))
            .Select(Read)
            .Where(entry => entry.Client != after)
            .Take(MaxListed);
        WriteResult([.. entries], result);
    }

    /// <inheritdoc/>
    public bool Restore(StateTree state)
    {
        if (!_store.Restore(state))
            return false;
        ReadAllowed();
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
        var places = MaxClients / _places.Count;
        if (isNew && _places[client.By] >= places)
            throw new OperationRejectedException($"You have allowed {places} clients, which is the most.");
        WriteResult([client], result);
        Put(client);
        if (!isNew)
            return;
        _places[client.By]++;
        _allowed[id] = Parse(client.By);
    }

    private void Remove(string client, string by, IBufferWriter<byte> result)
    {
        var known = FindOwn(client, by);
        WriteResult(known is null ? [] : [known], result);
        if (known is null)
            return;
        _store.Delete(Encoding.UTF8.GetBytes(client));
        _places[by]--;
        _allowed.TryRemove(Parse(client), out _);
    }

    /// <summary>
    /// Finds a client that <paramref name="by"/> may change. Otherwise one organisation could lock out the clients of
    /// the others.
    /// </summary>
    private ListedEntry? FindOwn(string client, string by) =>
        Find(client) switch
        {
            { MayChange: true } first => throw new OperationRejectedException(
                $"{first.Name} is in the cluster file, and stays on the list."
            ),
            { } other when other.By != by => throw new OperationRejectedException(
                $"{other.Name} was allowed by {Find(other.By)?.Name}, and only that client can change this."
            ),
            var own => own,
        };

    private ListedEntry? Find(string client) =>
        _store.Find(Encoding.UTF8.GetBytes(client)) is { } entry ? Read(entry) : null;

    private void Put(ListedEntry entry) => _store.Put(Encoding.UTF8.GetBytes(entry.Client), ServiceJson.Encode(entry));

    private static ListedEntry Read(PageEntry entry) => ServiceJson.Decode<ListedEntry>(entry.Value.Span);

    private static void WriteResult(ListedEntry[] entries, IBufferWriter<byte> result) =>
        result.Write(ServiceJson.Encode(entries));

    private static ClientId Parse(string client) =>
        TryParse(client, out var id) ? id : throw new FormatException($"{client} is not the id of a client.");

    private static bool TryParse(string client, out ClientId id) =>
        ClientId.TryParse(client, out id) && $"{id}" == client; // one spelling, because it is a key

    private void ReadAllowed()
    {
        var all = _store.From([]).Select(Read).ToArray();
        _places.Clear();
        foreach (var first in all.Where(static one => one.MayChange))
            _places[first.Client] = all.Count(one => one.By == first.Client);
        _allowed = new(
            all.Select(static one => KeyValuePair.Create(Parse(one.Client), one.MayChange ? default : Parse(one.By)))
        );
    }
}
